#!/usr/bin/env python3
"""changing.py - gives a user a right and removes it, again and again, while clients of this user send requests.

changing.py PORT [SECONDS]

If a request begins and ends between two changes, its reply must match the rights at that time, on every worker."""
import random
import sys
import threading
import time

from compare import connect

CLIENTS = 8


class Rights:
    """Counts the changes. The number is odd during a change. Otherwise GET is either allowed or not."""
    changes = 0

    def settled(self):
        return self.changes if self.changes % 2 == 0 else None


def use(port, rights, ends, seed, found):
    dice = random.Random(seed)
    client = connect(port, "web", "pw")
    while time.monotonic() < ends:
        before = rights.settled()
        answer = client("GET", f"k{dice.randrange(100)}")
        if before is None or before != rights.changes:
            continue
        allowed = before % 4 == 0
        found.append("right" if allowed != answer.startswith("-NOPERM") else f"change {before}: {answer}")


def play(port, seconds):
    admin, rights, found = connect(port), Rights(), []
    assert admin("ACL", "SETUSER", "web", "on", ">pw", "allkeys", "+get") == "+OK"
    ends = time.monotonic() + seconds
    clients = [threading.Thread(target=use, args=(port, rights, ends, seed, found)) for seed in range(CLIENTS)]
    for client in clients:
        client.start()
    while time.monotonic() < ends:
        rights.changes += 1
        assert admin("ACL", "SETUSER", "web", "-get" if rights.changes % 4 == 1 else "+get") == "+OK"
        rights.changes += 1
        time.sleep(0.01)  # lets the clients use these rights for some time
    for client in clients:
        client.join()
    wrong = [answer for answer in found if answer != "right"]
    print(f"{rights.changes // 2} changes, {len(found)} answers, {len(wrong)} wrong")
    if wrong:
        sys.exit(wrong[0])


if __name__ == "__main__":
    play(int(sys.argv[1]), float((sys.argv[2:] or ["2"])[0]))
