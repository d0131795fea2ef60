#!/usr/bin/env python3
"""unblock.py ROUNDS PORT OTHER_PORT - sends CLIENT UNBLOCK to a client of PORT at the moment at which an element
arrives through OTHER_PORT. The client must get the element, or the element must stay in the list."""
import sys
import time

from play import PATIENCE, Player

ROUNDS, PORT, OTHER = (int(word) for word in sys.argv[1:])


def until_it_waits(client, operator):
    end = time.monotonic() + PATIENCE
    while "flags=b" not in operator("CLIENT", "LIST", "ID", client.id):
        assert time.monotonic() < end, "it does not wait"


def main():
    waiter, operator, producer = Player(PORT), Player(PORT), Player(OTHER)
    taken = 0

    for n in range(ROUNDS):
        queue, other = "{%d}queue" % n, "{%d}other" % n
        producer("DEL", queue)
        waiter.send(["BLPOP", queue, "0"] if n % 2 else ["BLPOP", other, queue, "0"])
        until_it_waits(waiter, operator)
        first, then = (operator, producer) if n % 4 < 2 else (producer, operator)
        for client in (first, then):
            client.send(["CLIENT", "UNBLOCK", waiter.id, "ERROR"] if client is operator else ["RPUSH", queue, "job"])
        said = waiter.read()
        assert producer.read() == ":1"
        operator.read()
        left = producer("LRANGE", queue, "0", "-1")
        if isinstance(said, list):
            assert said == [queue, "job"] and left == [], (n, said, left)
            taken += 1
        else:
            assert said.startswith("-UNBLOCKED") and left == ["job"], (n, said, left)
    print("%d of %d taken" % (taken, ROUNDS))


main()
