#!/usr/bin/env python3
"""durable.py - what appendonly costs, in Corral and in redis.

    bench/journal/durable.py [requests] [load]   prints these tables, by default both, within two minutes

    BENCH_CORRALD       the server to measure                        (bin/corrald)
    BENCH_REDIS         the folder with redis-server and redis-benchmark   (that of PATH)
    BENCH_DIR           a folder on the disk to measure              (obj)
    BENCH_PORT          the port to use                              (20000)
    BENCH_ROUNDS        each figure is the median of so many rounds  (3)

The requests are LPUSH with 100 bytes, without pipelines. The time to load ends with the first reply after kill -9. The
file then has a million changes of lists, hashes, sorted sets and strings, or has just been compacted."""
import contextlib
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
PORT, ROUNDS = os.environ.get("BENCH_PORT", "20000"), int(os.environ.get("BENCH_ROUNDS", "3"))
REDIS = os.environ.get("BENCH_REDIS", "")
COMMANDS = {"Corral": [os.path.abspath(os.environ.get("BENCH_CORRALD", "bin/corrald")), "--keep", "*", "--keep-memory", "100%",
                       "--threads", "1", "--memcache-port", "0"],
            "redis": [os.path.join(REDIS, "redis-server"), "--save", ""]}
VALUE, KEY = os.urandom(50).hex(), "__rand_int__"
CHANGES = [["LPUSH", "list", VALUE], ["HSET", "hash", KEY, VALUE], ["ZADD", "sorted", KEY, KEY], ["SET", KEY, VALUE]]


class Server:
    def __init__(self, name: str, folder: str, appendfsync: str) -> None:
        self.folder = folder
        self.command = [*COMMANDS[name], "--bind", "127.0.0.1", "--port", PORT, "--dir", folder,
                        "--auto-aof-rewrite-percentage", "0",
                        *(["--appendonly", "yes", "--appendfsync", appendfsync] if appendfsync else [])]
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.until(lambda: self.ask("PING") == "+PONG\r\n")

    def ask(self, request: str) -> str:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", int(PORT))) as connection:
            connection.sendall(request.encode() + b"\r\n")
            return connection.recv(1 << 16).decode()
        return ""

    def until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            if self.process.poll() is not None:
                sys.exit("%s has ended" % self.command[0])
            time.sleep(0.005)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def cpu_seconds(self) -> float:
        tasks = "/proc/%d/task" % self.process.pid
        return sum(int(open(os.path.join(tasks, task, "schedstat")).read().split()[0]) for task in os.listdir(tasks)) / 1e9

    def megabytes(self) -> float:
        return sum(os.path.getsize(os.path.join(path, name)) for path, _, names in os.walk(self.folder) for name in names) / 1e6

    def seconds_to_load(self) -> float:
        self.kill()
        begin = time.monotonic()
        self.start()
        return time.monotonic() - begin


@contextlib.contextmanager
def running(name: str, appendfsync: str) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(dir=os.path.abspath(os.environ.get("BENCH_DIR", "obj"))) as folder:
        server = Server(name, folder, appendfsync)
        try:
            yield server
        finally:
            server.kill()


def send(count: int, clients: int, *words: str) -> tuple[float, float]:
    """Returns the requests a second, and the median latency in microseconds."""
    done = subprocess.run([os.path.join(REDIS, "redis-benchmark"), "-h", "127.0.0.1", "-p", PORT, "--csv", "-n", str(count),
                           "-c", str(clients), *words], capture_output=True, text=True, check=True)
    row = done.stdout.splitlines()[-1].strip('"').split('","')
    return float(row[1]), float(row[4]) * 1000


def measure_requests(name: str, appendfsync: str) -> list[float]:
    count = 50000
    with running(name, appendfsync) as server:
        _, latency = send(2000, 1, *CHANGES[0])
        before = server.cpu_seconds()
        rate, _ = send(count, 50, *CHANGES[0])
        return [latency, (server.cpu_seconds() - before) * 1e6 / count, rate]


def measure_load(name: str) -> list[float]:
    with running(name, "everysec") as server:
        for words in CHANGES:
            send(250000, 1, "-P", "500", "-r", "100000", *words)
        figures = [server.megabytes(), server.seconds_to_load()]
        server.ask("BGREWRITEAOF")
        server.until(lambda: "aof_rewrite_in_progress:0" in server.ask("INFO persistence"))
        return figures + [server.megabytes(), server.seconds_to_load()]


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
