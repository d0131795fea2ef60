"""Takes backups of a cluster while clients move jobs between keys of different nodes, and checks each backup.

usage: moving_jobs.py ROUNDS CORRAL FILE SPARE_PORT PORT...

Each backup is restored to the spare node, which must then have each job exactly once, and all keys that never change."""
import random
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

rounds, corral, file, spare_port, *ports = sys.argv[1:]
JOBS, STILL = 20, 600
stop = threading.Event()
moves, errors = {}, []


def connect(port):
    client = Client(port, text=True)
    client("SELECT", 1)
    return client


# Each way moves one job to a key that is new, so keys go to the joint node all the time, and return a second later.
def by_lmove(client, old, new):
    client("LMOVE", old, new, "LEFT", "RIGHT")


def by_script(client, old, new):
    client("EVAL", "redis.call('RPUSH', ARGV[1], redis.call('LPOP', KEYS[1]))", 1, old, new)


def by_transaction(client, old, new):
    client.transaction(["LPOP", old], ["RPUSH", new, client("LINDEX", old, 0)])


def by_split_transaction(client, old, new):
    client.transaction(["DEL", old], ["SET", new, client("GET", old)])


def by_two_requests(client, old, new):
    """The job is in both keys for a moment, but never in none."""
    client("RPUSH", new, client("LINDEX", old, 0))
    client("DEL", old)


WAYS = [by_split_transaction, by_two_requests]
if connect(ports[0])("CONFIG", "GET", "joined-keys-max")[1] != "0":
    WAYS += [by_lmove, by_script, by_transaction]


def work(way, port):
    client, steps = connect(port), [0] * JOBS
    try:
        while not stop.wait(0.001):
            job = random.randrange(JOBS)
            way(client, f"{way.__name__}:{job}:{steps[job]}", f"{way.__name__}:{job}:{steps[job] + 1}")
            steps[job] += 1
            moves[way] = sum(steps)
    except Exception as error:
        errors.append(f"{way.__name__}: {error!r}")


def check(spare):
    keys = spare("KEYS", "*")
    for way in WAYS:
        reads = [["GET", key] if way is by_split_transaction else ["LINDEX", key, 0]
                 for key in keys if key.startswith(way.__name__ + ":")]
        jobs = sorted(map(int, spare.pipeline(reads)))
        if way is by_two_requests:
            assert len(jobs) <= JOBS + 1, (way.__name__, jobs)
            jobs = sorted(set(jobs))
        assert jobs == list(range(JOBS)), (way.__name__, jobs)
    assert spare("MGET", *(f"still:{i}" for i in range(STILL))) == [f"value {i}" * 20 for i in range(STILL)]


first, spare = connect(ports[0]), connect(spare_port)
first.pipeline([["SET", f"still:{i}", f"value {i}" * 20] for i in range(STILL)])
for way in WAYS:
    for job in range(JOBS):
        first("SET" if way is by_split_transaction else "RPUSH", f"{way.__name__}:{job}:0", job)
threads = [threading.Thread(target=work, args=(way, ports[i % len(ports)])) for i, way in enumerate(WAYS)]
for thread in threads:
    thread.start()
try:
    for i in range(int(rounds)):
        subprocess.run([corral, "-p", ports[i % len(ports)], "backup", file], check=True)
        spare("FLUSHALL")
        restored = subprocess.run([corral, "-p", spare_port, "restore", file], capture_output=True, text=True)
        assert (restored.returncode, restored.stderr) == (0, ""), restored  # a key that is there twice would be named
        check(spare)
finally:
    stop.set()
    for thread in threads:
        thread.join()
assert not errors, errors
assert all(moves.get(way, 0) >= int(rounds) for way in WAYS), moves
print("moves:", sum(moves.values()))
