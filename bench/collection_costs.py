#!/usr/bin/env python3
"""collection_costs.py - measures the memory and CPU time of hashes, sets, sorted sets, lists and streams, and the CPU
time of scripts, compared with redis-server.

    bench/collection_costs.py [KIND...]    prints a table: bytes per member, and CPU of the server per command at
                                      pipeline 16. KIND is hash, set, sorted, list, stream, script, numbers: a list of ids,
                                      or other: INFO and HyperLogLog

    BENCH_CORRALD  the server to measure   (bin/corrald)
    BENCH_PORT     the lowest port to use  (20000)
    BENCH_ROUNDS   number of rounds; the result is their median  (5)
    BENCH_SIZES    members of a collection, for example "5 5000"  (several)

Rules:
(1) Both servers have one thread. They share one core with the load generator, and do not interrupt it. So they
    find the commands of many connections when they look, like a busy server.
(2) The servers are measured in turn, so other load on the machine affects both.
(3) Each of the 50 connections sends 16 commands before the program reads any reply.
(4) The script only ends processes that it has started.
"""
import glob
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.client import Client  # noqa: E402
from lib.resp import encode as request  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
PORT = int(os.environ.get("BENCH_PORT", "20000"))
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "5"))
PIPELINE, CONNECTIONS, TURNS = 16, 50, 15
MEMBERS = {"hash": 400000, "times": 400000, "set": 400000, "sorted": 400000, "list": 2000000, "numbers": 2000000,
           "stream": 1000000}  # enough that a server's own MB is little
SIZES = {"hash": [5, 50, 5000, 400000], "set": [5, 50, 5000, 400000], "sorted": [5, 50, 5000, 400000],
         "stream": [100, 1000000]}


def sizes(kind: str) -> list[int]:
    return [int(size) for size in os.environ.get("BENCH_SIZES", "").split()] or SIZES.get(kind, [5, 50, 5000])


class Server:
    def __init__(self, name: str, words: list[str], port: int, directory: str) -> None:
        self.name = name
        log = open(os.path.join(directory, name), "wb")
        pin = ["chrt", "-b", "0", "taskset", "-c", "0"]
        self.process = subprocess.Popen(pin + words, stdout=log, stderr=log)
        for _ in range(100):
            try:
                self.links = [socket.create_connection(("127.0.0.1", port)) for _ in range(CONNECTIONS)]
                break
            except OSError:
                time.sleep(0.1)
        else:
            sys.exit(name + " does not start")
        self.client = Client(port)

    def ask(self, *batches: bytes) -> None:
        """Sends each batch on its own connection, with a PING at the end, and reads until the reply to this PING."""
        for link, batch in zip(self.links, batches):
            link.sendall(batch + request("PING", "the-end"))
        for link, _ in zip(self.links, batches):
            tail = b""
            while not tail.endswith(b"$7\r\nthe-end\r\n"):
                some = link.recv(1 << 20)
                if not some:
                    sys.exit(self.name + " hung up")
                tail = (tail + some)[-13:]

    def cpu_ns(self) -> int:
        return sum(int(open(task).read().split()[0])
                   for task in glob.glob("/proc/%d/task/*/schedstat" % self.process.pid))

    def used(self) -> int:
        return int(self.client.info("memory")["used_memory"])


VERBS = {"hash": "HSET", "times": "HSET", "set": "SADD", "sorted": "ZADD", "list": "RPUSH", "numbers": "RPUSH", "stream": "XADD"}


def member(kind: str, number: int) -> str:
    return str(1000000000 + number * 7919) if kind == "numbers" else "field:%d" % number


def additions(kind: str, key: int, first: int, end: int) -> bytes:
    """Returns the requests that add these members to a collection."""
    name = "%s:%d" % (kind, key)
    if kind == "stream":
        return request("XADD", name, "*", "myfield", "data") * (end - first)
    words: list[int | str] = []
    for i in range(first, end):
        if kind == "sorted":
            words.append(i * 7919 % 1000003)
        words.append(member(kind, i))
        if kind == "hash":
            words.append("%016d" % (i * 7919))
        elif kind == "times":
            words.append(1700000000000 + i * 7919)
    return request(VERBS[kind], name, *words)


def fill(server: Server, kind: str, size: int) -> float:
    """Stores this number of members in collections of this size. Returns the memory per member."""
    before = server.used()
    batch = b""
    for key in range(MEMBERS[kind] // size):
        for first in range(0, size, 500):
            batch += additions(kind, key, first, min(first + 500, size))
            if len(batch) > 100000:
                server.ask(batch)
                batch = b""
    server.ask(batch)
    return (server.used() - before) / (MEMBERS[kind] // size * size)


def commands(kind: str, size: int, dice: random.Random) -> dict[str, Callable[[], bytes]]:
    if kind == "other":
        def count(keys: int) -> bytes:
            key = "seen:%d:%d" % (keys, dice.randrange(keys))
            return request("PFADD", key, dice.random()) + request("PFCOUNT", key)
        return {"PFADD, PFCOUNT, sparse": lambda: count(200), "PFADD, PFCOUNT, dense": lambda: count(1),
                "INFO": lambda: request("INFO")}
    if kind == "script":
        get, text = "return redis.call('GET', KEYS[1])", "text:%d"

        def store() -> bytes:
            return request("SET", text % dice.randrange(1000), "x" * 20)
        return {"SET": store,
                "EVAL of a GET": lambda: request("EVAL", get, 1, text % dice.randrange(1000)),
                "MULTI, two SET, EXEC": lambda: request("MULTI") + store() + store() + request("EXEC")}

    def key() -> str:
        return "%s:%d" % (kind, dice.randrange(MEMBERS[kind] // size))

    def field() -> str:
        return "field:%d" % dice.randrange(size)

    if kind == "times":
        return {}  # only their memory differs from a hash's
    if kind in ("list", "numbers"):
        one = member(kind, size)
        made = {"RPUSH, LPOP": lambda: request("RPUSH", k := key(), one) + request("LPOP", k),
                "LPUSH, RPOP": lambda: request("LPUSH", k := key(), one) + request("RPOP", k),
                "LINDEX": lambda: request("LINDEX", key(), dice.randrange(size)),
                "LRANGE of 10": lambda: request("LRANGE", key(), first := dice.randrange(size), first + 9)}
        if size <= 50:
            made["LRANGE"] = lambda: request("LRANGE", key(), 0, -1)
        return made
    if kind == "stream":
        entry = ("*", "myfield", "data")
        return {"XADD": lambda: request("XADD", key(), *entry),
                "XADD, MAXLEN ~ 100": lambda: request("XADD", "short:%d" % dice.randrange(100), "MAXLEN", "~", 100, *entry),
                "XRANGE of 10": lambda: request("XRANGE", key(), "-", "+", "COUNT", 10),
                "XREVRANGE of 10": lambda: request("XREVRANGE", key(), "+", "-", "COUNT", 10)}
    if kind == "set":
        return {"SISMEMBER": lambda: request("SISMEMBER", key(), field()),
                "SADD, known": lambda: request("SADD", key(), field()),
                "SREM, SADD": lambda: request("SREM", k := key(), f := field()) + request("SADD", k, f)}
    if kind == "sorted":
        return {"ZSCORE": lambda: request("ZSCORE", key(), field()),
                "ZADD, other score": lambda: request("ZADD", key(), dice.randrange(1000003), field()),
                "ZINCRBY": lambda: request("ZINCRBY", key(), 1, field()),
                "ZRANGE of 10": lambda: request("ZRANGE", key(), first := dice.randrange(size), first + 9)}
    made = {"HGET": lambda: request("HGET", key(), field()),
            "HSET, same length": lambda: request("HSET", key(), field(), "%016d" % dice.randrange(10 ** 15)),
            "HSET, other length": lambda: request("HSET", key(), field(), "x" * dice.randrange(8, 24)),
            "HINCRBY": lambda: request("HINCRBY", key(), "count", 1)}
    if size <= 50:
        made["HGETALL"] = lambda: request("HGETALL", key())
    return made


def cost(server: Server, turns: list[list[bytes]]) -> float:
    before = server.cpu_ns()
    for batches in turns:
        server.ask(*batches)
    return (server.cpu_ns() - before) / (TURNS * CONNECTIONS * PIPELINE)


def main() -> None:
    os.sched_setaffinity(0, {0})
    print("| | members | Corral | redis | Corral / redis |\n|---|---|---|---|---|")
    for kind in sys.argv[1:] or [*VERBS, "script", "other"]:
        for size in sizes(kind) if kind in VERBS else [1]:
            with tempfile.TemporaryDirectory() as directory:
                servers = start(directory)
                try:
                    measure(servers, kind, size)
                finally:
                    for server in servers:
                        server.process.terminate()
                        server.process.wait()


def start(directory: str) -> list[Server]:
    corrald = os.environ.get("BENCH_CORRALD", "bin/corrald")
    return [Server("corral", [corrald, "--port", str(PORT), "--memcache-port", "0", "--threads", "1"], PORT, directory),
            Server("redis", ["redis-server", "--port", str(PORT + 1), "--save", "", "--appendonly", "no",
                             "--dir", directory], PORT + 1, directory)]


def row(what: str, size: int, pairs: list[list[float]], unit: str) -> None:
    """Calculates the ratio within each round, because other load affects both servers then, and uses the median."""
    ours, theirs = [statistics.median(pair[i] for pair in pairs) for i in range(2)]
    ratio = statistics.median(pair[0] / pair[1] for pair in pairs)
    print("| %s | %d | %.0f %s | %.0f %s | %.2f |" % (what, size, ours, unit, theirs, unit, ratio), flush=True)


def measure(servers: list[Server], kind: str, size: int) -> None:
    if kind in VERBS:
        name = {"numbers": "list of numbers", "times": "hash of times", "sorted": "sorted set"}.get(kind, kind)
        what = "an entry of a stream" if kind == "stream" else "a member of a " + name
        row("memory of " + what, size, [[fill(server, kind, size) for server in servers]], "bytes")
    for name, make in commands(kind, size, random.Random(1)).items():
        rounds = []
        for _ in range(ROUNDS):
            turns = [[b"".join(make() for _ in range(PIPELINE)) for _ in range(CONNECTIONS)] for _ in range(TURNS)]
            rounds.append([cost(server, turns) for server in servers])
        row(name, size, rounds, "ns")


if __name__ == "__main__":
    main()
