#!/usr/bin/env python3
"""recording.py - what it costs to record the changes of kept keys, and to write a backup.

    bench/journal/recording.py [records] [instructions] [backup] [files]   prints these tables, by default all, in five minutes

    BENCH_CORRALD       the server to measure                                           (bin/corrald)
    BENCH_BEFORE        a corrald without the journal, for the instructions             (none)
    BENCH_EARLIER       an earlier corrald with the journal, for the files              (none)
    BENCH_REDIS         the folder with redis-server                                    (that of PATH)
    BENCH_DIR           a folder on the disk to measure                                 (obj)
    BENCH_PORT          the first of four ports                                         (free ones)
    BENCH_MB            megabytes of values in the backup                               (1000)

records:      bytes and CPU time of a command on a collection of 100,000 members, in pipelines of 100. The servers take
              turns in a random order, and the table has the medians. With a file, this includes its thread.
instructions: of requests for keys that are not kept, in pipelines of 16. Needs valgrind. The node's background
              work is counted, too, so two runs differ by up to 1 %.
backup:       how long single GET and SET requests take before BGSAVE and during it.
files:        their sizes, for sessions of 1 KB of JSON that all differ, and what overwriting a session costs, in pipelines
              of 100. The instructions are those of the worker alone, and need valgrind."""
import contextlib
import json
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.client import Client  # noqa: E402
from lib.resp import encode  # noqa: E402
from lib.servers import Server  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
MEGABYTES = int(os.environ.get("BENCH_MB", "1000"))
OPTIONS = ["--threads", "1", "--memcache-port", "0", "--keep", "k:*", "--pack", "no"]
CORRAL = [os.path.abspath(os.environ.get("BENCH_CORRALD", "bin/corrald")), *OPTIONS]
REDIS = [os.path.join(os.environ.get("BENCH_REDIS", ""), "redis-server"), "--save", ""]
WITH_FILE = ["--appendonly", "yes", "--appendfsync", "everysec", "--auto-aof-rewrite-percentage", "0"]
MEMBERS, JOB = 100000, "j" * 100
rng = random.Random(1)


class Target(Server):
    """A server with the one connection over which it is measured."""

    def __init__(self, command: list[str], prefix: Iterable[str] = ()) -> None:
        super().__init__(*command, prefix=prefix, parent=os.environ.get("BENCH_DIR", "obj"))

    def __enter__(self) -> "Target":
        super().__enter__()
        self.client = Client(self.port, timeout=None)
        return self

    def send(self, requests: list[bytes], at_once: int = 100) -> None:
        """The replies are not parsed, so that this program needs little time. PING ends each pipeline."""
        for i in range(0, len(requests), at_once):
            got = self.client.exchange(b"".join(requests[i:i + at_once]) + b"PING\r\n", b"+PONG\r\n")
            if got.startswith(b"-"):
                sys.exit("the server has answered %r" % got[:200])

    def persistence(self, name: str) -> str:
        return self.client.info("persistence")[name]


def print_table(heads: list[str], rows: Iterable[list[str]]) -> None:
    print("| %s |\n%s|" % (" | ".join(heads), "|---" * len(heads)))
    for row in rows:
        print("| %s |" % " | ".join(row), flush=True)
    print()


# ---- records ----

CHANGES: dict[str, Callable[[], bytes]] = {
    "LPUSH": lambda: encode("LPUSH", "k:l", JOB),
    "BRPOP": lambda: encode("BRPOP", "k:l", 1),
    "LMOVE": lambda: encode("LMOVE", "k:l", "k:m", "RIGHT", "LEFT"),
    "HSET": lambda: encode("HSET", "k:h", "m%d" % rng.randrange(2 * MEMBERS), JOB),
    "ZADD": lambda: encode("ZADD", "k:z", rng.random(), "m%d" % rng.randrange(2 * MEMBERS)),
    "XADD": lambda: encode("XADD", "k:x", "*", "f", JOB),
    "XREADGROUP": lambda: encode("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "k:x", ">"),
    "SET with EX": lambda: encode("SET", "k:%d" % rng.randrange(MEMBERS), JOB, "EX", 999),
}


def collections() -> list[bytes]:
    requests = [encode("XGROUP", "CREATE", "k:x", "g", 0, "MKSTREAM"), *[CHANGES["XADD"]()] * MEMBERS]
    for first in range(0, MEMBERS, 100):
        names = ["m%d" % i for i in range(first, first + 100)]
        requests += [encode("RPUSH", key, *[JOB] * 100) for key in ("k:l", "k:m")]
        requests += [encode("HSET", "k:h", *[word for name in names for word in (name, JOB)]),
                     encode("ZADD", "k:z", *[word for name in names for word in (rng.random(), name)])]
    return requests


def measure_change(name: str, servers: list[Target]) -> list[str]:
    rounds, each = 25, 2000
    sizes = [(servers[1], "journal_bytes"), (servers[3], "aof_current_size")]
    before = [int(server.persistence(field)) for server, field in sizes]
    times: dict[Target, list[float]] = {server: [] for server in servers}
    for _ in range(rounds):
        requests = [CHANGES[name]() for _ in range(each)]
        for server in rng.sample(servers, len(servers)):
            began = server.cpu_ns()
            server.send(requests)
            times[server].append((server.cpu_ns() - began) / each)
    grown = [(int(server.persistence(field)) - size) / rounds / each for (server, field), size in zip(sizes, before)]
    return ["`%s`" % name, *["%.0f" % figure for figure in grown + [statistics.median(ns) for ns in times.values()]]]


def records() -> None:
    with contextlib.ExitStack() as stack:
        commands = [CORRAL, CORRAL + WITH_FILE, REDIS, REDIS + WITH_FILE]
        servers = [stack.enter_context(Target(command)) for command in commands]
        filling = collections()
        for server in servers:
            server.send(filling)
        print_table(["Command", "Bytes: Corral", "redis", "CPU time, ns: Corral", "with its file", "redis", "with its file"],
                    (measure_change(name, servers) for name in CHANGES))


# ---- instructions ----

def count_instructions(command: list[str]) -> list[float]:
    count = 16000
    with Target(command, ["valgrind", "--tool=callgrind", "--callgrind-out-file=counts"]) as server:
        def counted(*words: str) -> float:
            requests = [encode(*[word.replace("#", str(i)) for word in words]) for i in range(count)]
            if words[0] in ("SET", "INCR", "HSET"):
                server.send(requests)
            subprocess.run(["callgrind_control", "-z", str(server.pid)], capture_output=True, check=True)
            server.send(requests, 16)
            subprocess.run(["callgrind_control", "-d", str(server.pid)], capture_output=True, check=True)
            dump = max(server.directory.glob("counts.*"), key=os.path.getmtime)
            return next(int(line.split()[1]) for line in open(dump) if line.startswith("summary:")) / count

        return [counted(*words.replace("JOB", JOB).split()) for words in OF_CACHE]


OF_CACHE = ["SET page:# JOB", "GET page:#", "GET none:#", "INCR count:#", "HSET hash:# field JOB", "DEL none:#"]


def instructions() -> None:
    quiet = ["--hz", "1", "--slowlog-log-slower-than", "-1", "--io-uring", "no"]
    commands = {"Journal off": CORRAL, "Journal on": CORRAL + WITH_FILE}
    if "BENCH_BEFORE" in os.environ:
        commands = {"Without a journal": [os.environ["BENCH_BEFORE"], *OPTIONS], **commands}
    counts = [count_instructions(command + quiet) for command in commands.values()]
    print_table(["Request", *commands],
                (["`%s`" % words, "%.0f" % first, *["%.0f (%+.1f %%)" % (n, 100 * n / first - 100) for n in others]]
                 for words, first, *others in zip(OF_CACHE, *counts)))


# ---- backup ----

def latencies(server: Target, keys: int, value: bytes, goes_on: Callable[[], bool]) -> list[str]:
    """Also times the request behind `goes_on`, so that no delay can hide."""
    took: list[float] = []
    more = True
    while more:
        for _ in range(500):
            key = "k:%d" % rng.randrange(keys)
            began = time.perf_counter()
            server.client(*(("SET", key, value) if len(took) % 2 else ("GET", key)))
            took.append(time.perf_counter() - began)
        began = time.perf_counter()
        more = goes_on()
        took.append(time.perf_counter() - began)
    took.sort()
    return ["%.2f" % (took[int(part * (len(took) - 1))] * 1000) for part in (0.5, 0.999, 1)]


def measure_backup(name: str, command: list[str]) -> Iterator[list[str]]:
    value = rng.randbytes(1000)
    keys = MEGABYTES * 1000
    with Target(command) as server:
        for first in range(0, keys, 1000):
            server.send([encode("SET", "k:%d" % i, value) for i in range(first, first + 1000)])
        end = time.monotonic() + 2
        yield [name, "", "", *latencies(server, keys, value, lambda: time.monotonic() < end)]
        began, is_running = time.monotonic(), [False]

        def goes_on() -> bool:
            if not is_running[0]:
                is_running[0] = bool(server.client("BGSAVE"))
            return server.persistence("rdb_bgsave_in_progress") == "1"

        figures = latencies(server, keys, value, goes_on)
        if server.persistence("rdb_last_bgsave_status") != "ok":
            sys.exit("the backup of %s has failed" % name)
        megabytes = sum(map(os.path.getsize, server.directory.glob("*"))) / 1e6
        yield [name + ", `BGSAVE`", "%.1f" % (time.monotonic() - began), "%.0f" % megabytes, *figures]


def backup() -> None:
    memory = ["--maxmemory", "%dmb" % (2 * MEGABYTES + 100)]
    print_table(["Server", "Seconds", "File, MB", "Median, ms", "p99.9", "Longest"],
                [*measure_backup("Corral", CORRAL + memory + ["--keep-memory", "90%"]), *measure_backup("redis", REDIS)])


# ---- files ----

def session(number: int) -> bytes:
    cart = [{"article": rng.randrange(10 ** 5), "quantity": rng.randint(1, 3), "price": rng.randrange(9999),
             "currency": "EUR", "state": rng.choice(["in stock", "ordered", "sold out"])} for _ in range(10)]
    value = {"user": rng.randrange(10 ** 7), "csrf": "%032x" % rng.getrandbits(128), "cart": cart}
    return encode("SET", "k:%d" % number, json.dumps(value), "EX", 9999)


def field(server: Target, name: str) -> int:
    return int(server.client.info("all")[name])


def fill(server: Target, requests: list[bytes], packs: bool) -> None:
    server.send(requests)
    while packs and field(server, "packed_items") < len(requests):
        time.sleep(0.1)


def sizes(server: Target, requests: list[bytes]) -> list[str]:
    """Returns the memory, and compares these with it: the appended bytes, a compacted journal, a backup and a save-file."""
    memory, before = field(server, "kept_bytes"), field(server, "aof_current_size")
    server.send(requests[:1000], 1)
    found = [(field(server, "aof_current_size") - before) * len(requests) // 1000]
    server.client("BGREWRITEAOF")
    while field(server, "aof_rewrite_in_progress"):
        time.sleep(0.02)
    found.append(field(server, "aof_current_size"))
    server.client("SAVE")
    server.client("CONFIG", "SET", "appendonly", "no")
    while os.path.exists(server.directory / "journal.corral"):
        time.sleep(0.02)
    server.stop()
    found += [os.path.getsize(server.directory / name) for name in ("backup.corral", "items")]
    return ["%.1f" % (memory / 1e6), *["%.2f" % (size / memory) for size in found]]


def worker_instructions(command: list[str], requests: list[bytes]) -> str:
    valgrind = ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--callgrind-out-file=counts"]
    with Target([*command, "--hz", "1", "--io-uring", "no", "--maxmemory", "64mb"], valgrind) as server:
        server.send(requests)
        subprocess.run(["callgrind_control", "-z", str(server.pid)], capture_output=True, check=True)
        server.send(requests)
        subprocess.run(["callgrind_control", "-d", str(server.pid)], capture_output=True, check=True)
        with open(server.directory / "counts.1-01") as dump:
            return "%.0f" % (next(int(line.split()[1]) for line in dump if line.startswith("summary:")) / len(requests))


def file_rows(packs: bool, requests: list[bytes]) -> Iterator[list[str]]:
    programs = {"now": CORRAL[0], **({"earlier": os.environ["BENCH_EARLIER"]} if "BENCH_EARLIER" in os.environ else {})}
    commands = [[program, *OPTIONS, *WITH_FILE, "--pack", "yes" if packs else "no", "--save-file", "items"]
                for program in programs.values()]
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Target(command)) for command in commands]
        times: dict[Target, list[float]] = {server: [] for server in servers}
        for server in servers:
            fill(server, requests, packs)
        for first in range(0, len(requests), 2000):
            for server in rng.sample(servers, len(servers)):
                began = server.cpu_ns()
                server.send(requests[first:first + 2000])
                while packs and field(server, "packed_items") < len(requests):
                    time.sleep(0.02)
                times[server].append((server.cpu_ns() - began) / 2000 / 1000)
        rows = [[name, "yes" if packs else "no", *sizes(server, requests), "%.1f" % statistics.median(times[server])]
                for name, server in zip(programs, servers)]
    for row, command in zip(rows, commands):
        yield [*row, "" if packs else worker_instructions(command, requests[:6000])]  # packing depends on spare time


def files() -> None:
    requests = [session(number) for number in range(40000)]
    print_table(["Build", "Packed", "Memory, MB", "Single appends", "Compacted journal", "Backup", "Save-file",
                 "CPU time, us", "Instructions"], (row for packs in (False, True) for row in file_rows(packs, requests)))


for table in records, instructions, backup, files:
    if table.__name__ in sys.argv or len(sys.argv) == 1:
        table()
