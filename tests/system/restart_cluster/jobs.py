#!/usr/bin/env python3
"""Puts jobs into queues, and takes them out as reliable workers do, until its input ends. Connects to another node
when one closes the connection. Ends with 1 if a confirmed job is lost, or if one was done twice.

    jobs.py PORT...
"""
import random
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

QUEUES = [f"queue{i}" for i in range(8)]
HANDS = 2  # number of clients that put jobs into the queues, and of those that do them

over = threading.Event()
put, done = set(), []


def put_jobs(connection, me):
    job = f"{me}:{random.getrandbits(60)}"
    connection("RPUSH", random.choice(QUEUES), job)
    put.add(job)
    over.wait(0.002)


def do_jobs(connection, me):
    job = connection("BLMOVE", random.choice(QUEUES), f"in-work{me}", "LEFT", "RIGHT", "0.2")
    if job is not None:
        done.append(job)
        connection("LREM", f"in-work{me}", "1", job)


def work(task, me, ports):
    while not over.is_set():
        try:
            with Client(random.choice(ports), text=True) as connection:
                while not over.is_set():
                    task(connection, me)
        except OSError:
            over.wait(0.02)


ports = [int(port) for port in sys.argv[1:]]
threads = [threading.Thread(target=work, args=(task, me, ports)) for task in (put_jobs, do_jobs) for me in range(HANDS)]
for thread in threads:
    thread.start()
sys.stdin.read()
over.set()
for thread in threads:
    thread.join()
with Client(ports[0], text=True) as connection:
    waiting = {job for name in QUEUES + [f"in-work{me}" for me in range(HANDS)] for job in connection("LRANGE", name, "0", "-1")}
lost, twice = put - set(done) - waiting, len(done) - len(set(done))
print(f"{len(put)} jobs, {len(done)} done, {len(waiting)} wait, {len(lost)} lost, {twice} done twice")
sys.exit(1 if lost or twice or not done else 0)
