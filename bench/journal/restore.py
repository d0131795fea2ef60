#!/usr/bin/env python3
"""restore.py - the memory and the CPU time that `corral restore` needs for about 1 GB of keys.

    bench/journal/restore.py [CASE]...   prints a row for each case, by default for all. It needs 3 GB and some minutes

    BENCH_BIN           the folder with corrald and corral           (bin)
    BENCH_DIR           a folder for the files                       (obj)
    BENCH_PORT          the port to use                              (a free one)
    BENCH_MB            the size of the keys                         (1000)
    REDIS               the program that loads the same keys         (redis-server)

The file is a backup, except for `changed`. That is a journal in which each key has a second record, as if all keys
had changed during a backup. `queue` has 30% of the bytes in one list.
The memory is the peak RSS of the tool. The ratio compares the CPU time of tool and node with Redis's for its RDB file."""
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.servers import Corral, Redis  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
BIN = os.path.abspath(os.environ.get("BENCH_BIN", "bin"))
BYTES = int(os.environ.get("BENCH_MB", "1000")) * 10 ** 6
PART = b'{"product": 4711, "name": "a thing in the cart", "price": "12.90", "currency": "EUR", "count": 1}, '


def document() -> bytes:
    """Returns 1,000 bytes of JSON."""
    return b'{"token": "%s", "cart": [%s{}]}' % (os.urandom(42).hex().encode(), PART * 9)


def sessions(count: int) -> Iterator[bytes]:
    return (b"SET session:%d '%s'" % (i, document()) for i in range(count))


def requests(case: str) -> Iterator[bytes]:
    count = BYTES // 1000
    if case == "small":
        yield from (b"SET session:%d %084d" % (i, i) for i in range(count * 10))
        return
    jobs = count * 3 // 10 * (case == "queue")
    yield from (b"LPUSH queue '%s'" % document() for _ in range(jobs))
    yield from sessions(count - jobs)
    if case == "changed":
        yield from (b"EXPIRE session:%d 86400" % i for i in range(count))


def send(node: Corral | Redis, lines: Iterable[bytes]) -> None:
    with subprocess.Popen(["redis-cli", "-p", str(node.port), "--pipe", "--pipe-timeout", "0"], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL) as pipe:
        assert pipe.stdin is not None
        pipe.stdin.writelines(line + b"\r\n" for line in lines)
    if pipe.returncode != 0:
        sys.exit("the node has refused a request")


def new_node(home: Path, *options: str) -> Corral:
    return Corral("--memcache-port", 0, "--maxmemory", "4gb", "--keep", "*", "--pack", "no", *options,
                  program=BIN + "/corrald", home=home)


def redis_seconds(case: str, home: Path) -> float:
    with Redis("--enable-debug-command", "yes", program=os.environ.get("REDIS", "redis-server"), home=home) as redis:
        send(redis, requests(case))
        send(redis, [b"SAVE", b"FLUSHALL SYNC"])
        before = redis.cpu_ns()
        send(redis, [b"DEBUG RELOAD NOSAVE"])
        return (redis.cpu_ns() - before) / 1e9


def measure(case: str) -> None:
    journal = ["--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0"] * (case == "changed")
    with tempfile.TemporaryDirectory(dir=os.path.abspath(os.environ.get("BENCH_DIR", "obj"))) as folder:
        with new_node(Path(folder, "old"), *journal) as source:
            send(source, requests(case))
            send(source, [b"PING" if journal else b"SAVE"])
            source.stop()
        with new_node(Path(folder, "new")) as node:
            # GNU time starts the tool, because a child of this process would inherit its peak RSS.
            done = subprocess.run(["time", "-f", "%M %U %S", BIN + "/corral", "-p", str(node.port), "restore",
                                   source.directory / ("journal.corral" if journal else "backup.corral")],
                                  capture_output=True, text=True, check=True)
            at_node = node.cpu_ns() / 1e9
        at_redis = redis_seconds(case, Path(folder, "redis"))
    peak_kb, user, system = map(float, done.stderr.split()[-3:])
    print(f"| {case} | {int(done.stdout.split()[0]):,} | {peak_kb / 1024:.0f} MB | {user + system:.1f} s "
          f"| {at_node:.1f} s | {(user + system + at_node) / at_redis:.1f} |", flush=True)


print("| Case | Keys | Memory | CPU time | At the node | Ratio to Redis |\n|---|---|---|---|---|---|")
for name in sys.argv[1:] or ["sessions", "small", "changed", "queue"]:
    measure(name)
