#!/usr/bin/env python3
"""queues.py - workers wait for jobs while others add them. Each job must be done exactly once.

queues.py JOBS PORT...    clients connect to the nodes at PORT... in turn

Prints `half` when half of the jobs are done. BLMOVE moves each job to a second list, from which BLPOP takes it."""
import sys
import threading

from play import Player

PRODUCERS, QUEUES = 4, 5
JOBS, PORTS = int(sys.argv[1]), [int(port) for port in sys.argv[2:]]
done, errors, lock = [], [], threading.Lock()


class Follower:
    """Follows MOVED to other nodes, as a redis cluster client does."""

    def __init__(self, port):
        self.client = Player(port)

    def ask(self, *words):
        while isinstance(said := self.client(*words), str) and said.startswith("-MOVED"):
            self.client = Player(int(said.rsplit(":", 1)[1]))
        return said


def note(job):
    with lock:
        done.append(job)
        if len(done) == JOBS // 2:
            print("half", flush=True)


def work(number):
    """Workers with even numbers move jobs to the second list, and the others take them from there."""
    client = Follower(PORTS[number % len(PORTS)])
    queue = number // 2 % QUEUES
    while True:
        if number % 2 == 0:
            got = client.ask("BLMOVE", "{%d}in" % queue, "{%d}out" % queue, "LEFT", "RIGHT", "0")
        else:
            got = client.ask("BLPOP", "{%d}none" % queue, "{%d}out" % queue, "0")
        if isinstance(got, str) and got.startswith("-"):
            errors.append(got)
        elif "end" in got:
            return
        elif number % 2 == 1:
            note(int(got[1]))


def produce(number):
    client = Follower(PORTS[number % len(PORTS)])
    for job in range(number, JOBS, PRODUCERS):
        said = client.ask("RPUSH", "{%d}in" % (job % QUEUES), str(job))
        if not said.startswith(":"):
            errors.append(said)


def main():
    workers = [threading.Thread(target=work, args=(n,), daemon=True) for n in range(2 * QUEUES)]
    producers = [threading.Thread(target=produce, args=(n,)) for n in range(PRODUCERS)]
    for thread in workers + producers:
        thread.start()
    for thread in producers:
        thread.join()
    client = Follower(PORTS[0])
    for queue in range(QUEUES):
        client.ask("RPUSH", "{%d}in" % queue, "end")
    for thread in workers:
        thread.join(300)
    twice = len(done) - len(set(done))
    print("done %d twice %d errors %s" % (len(done), twice, errors[:3]))
    sys.exit(len(done) != JOBS or twice > 0 or len(errors) > 0 or any(thread.is_alive() for thread in workers))


main()
