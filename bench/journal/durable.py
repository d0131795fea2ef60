#!/usr/bin/env python3
"""durable.py - what appendonly costs, in Corral and in redis.

    bench/journal/durable.py [requests] [load]   prints these tables, by default both, within two minutes

    BENCH_CORRALD       the server to measure                        (bin/corrald)
    BENCH_REDIS         the folder with redis-server and redis-benchmark   (that of PATH)
    BENCH_DIR           a folder on the disk to measure              (obj)
    BENCH_PORT          the port to use                              (a free one)
    BENCH_ROUNDS        each figure is the median of so many rounds  (3)

The requests are LPUSH with 100 bytes, without pipelines. The time to load ends with the first reply after kill -9. The
file then has a million changes of lists, hashes, sorted sets and strings, or has just been compacted."""
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.servers import Server  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "3"))
REDIS = os.environ.get("BENCH_REDIS", "")
COMMANDS = {"Corral": [os.path.abspath(os.environ.get("BENCH_CORRALD", "bin/corrald")), "--keep", "*", "--keep-memory", "100%",
                       "--threads", "1", "--memcache-port", "0"],
            "redis": [os.path.join(REDIS, "redis-server"), "--save", ""]}
VALUE, KEY = os.urandom(50).hex(), "__rand_int__"
CHANGES = [["LPUSH", "list", VALUE], ["HSET", "hash", KEY, VALUE], ["ZADD", "sorted", KEY, KEY], ["SET", KEY, VALUE]]


def running(name: str, appendfsync: str) -> Server:
    journal = ["--appendonly", "yes", "--appendfsync", appendfsync] if appendfsync else []
    return Server(*COMMANDS[name], "--auto-aof-rewrite-percentage", "0", *journal, parent=os.environ.get("BENCH_DIR", "obj"))


def megabytes(server: Server) -> float:
    return sum(path.stat().st_size for path in server.directory.rglob("*") if path.is_file()) / 1e6


def seconds_to_load(server: Server) -> float:
    server.kill()
    begin = time.monotonic()
    server.start()
    return time.monotonic() - begin


def send(server: Server, count: int, clients: int, *words: str) -> tuple[float, float]:
    """Returns the requests a second, and the median latency in microseconds."""
    done = subprocess.run([os.path.join(REDIS, "redis-benchmark"), "-h", "127.0.0.1", "-p", str(server.port), "--csv",
                           "-n", str(count), "-c", str(clients), *words], capture_output=True, text=True, check=True)
    row = done.stdout.splitlines()[-1].strip('"').split('","')
    return float(row[1]), float(row[4]) * 1000


def measure_requests(name: str, appendfsync: str) -> list[float]:
    count = 50000
    with running(name, appendfsync) as server:
        _, latency = send(server, 2000, 1, *CHANGES[0])
        before = server.cpu_ns()
        rate, _ = send(server, count, 50, *CHANGES[0])
        return [latency, (server.cpu_ns() - before) / 1000 / count, rate]


def measure_load(name: str) -> list[float]:
    with running(name, "everysec") as server:
        for words in CHANGES:
            send(server, 250000, 1, "-P", "500", "-r", "100000", *words)
        figures = [megabytes(server), seconds_to_load(server)]
        server.ask("BGREWRITEAOF")
        server.until("the file is compacted", lambda: server.info("persistence")["aof_rewrite_in_progress"] == "0")
        return figures + [megabytes(server), seconds_to_load(server)]


def print_rows(title: str, row: str, measure: Callable[[str], list[float]]) -> None:
    rounds = [{name: measure(name) for name in COMMANDS} for _ in range(ROUNDS)]
    for name in COMMANDS:
        print(title + row % (name, *map(statistics.median, zip(*(figures[name] for figures in rounds)))), flush=True)


def requests() -> None:
    print("| `appendfsync` | Server | Median latency of 1 client, µs | CPU time with 50 clients, µs | Requests a second |")
    print("|---" * 5 + "|")
    for appendfsync in "", "everysec", "always":
        print_rows("| %s " % (appendfsync or "no file"), "| %s | %.0f | %.1f | %.0f |",
                   lambda name: measure_requests(name, appendfsync))


def load() -> None:
    print("| Server | File, MB | Time to load, s | Compacted, MB | Time to load, s |")
    print("|---" * 5 + "|")
    print_rows("", "| %s | %.0f | %.2f | %.0f | %.2f |", measure_load)


for table in requests, load:
    if table.__name__ in sys.argv or len(sys.argv) == 1:
        table()
        print()
