#!/usr/bin/env python3
"""workloads.py - counts the misses of synthetic applications with Corral, Redis and memcached.

    bench/eviction/workloads.py [WORKLOAD...]    prints a table. Needs obj/fast_clock.so (make bench-workloads)

    BENCH_POLICIES      Corral's policies       (adaptive s3fifo)
    BENCH_CORRALD       the server to measure   (bin/corrald)
    REDIS               the program of Redis    (redis-server)

A trace cannot describe these workloads, because some of their misses are not followed by a store. Each server first runs
a part of the workload, which shows how far its resident memory is from 64 MiB. The measured run has a corrected limit."""
import contextlib
import os
import random
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.client import Client, Connection, MemcachedClient  # noqa: E402
from lib.process import Process  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
RESIDENT_MIB, VALUE = 64, 4000
FITS = 13000  # about so many values of this size fit into each server
NOISE = random.Random(1).randbytes(1 << 18)


class Cache:
    """A connection that speaks RESP or memcached's text protocol."""

    def __init__(self, path: Path, is_memcached: bool) -> None:
        self.client: Client | MemcachedClient = MemcachedClient(path) if is_memcached else Client(path, raises=False)
        self.is_memcached = is_memcached

    def send(self, command: str, keys: Iterable[str]) -> list[bytes]:
        return self.client.pipeline([[f"{command} {key}"] if self.is_memcached else [command, key] for key in keys])

    def missing(self, keys: Iterable[str]) -> list[str]:
        distinct = list(dict.fromkeys(keys))
        return [key for key, reply in zip(distinct, self.send("get", distinct)) if not reply or reply.startswith(b"END")]

    def store(self, keys: Iterable[str], size_of: Callable[[str], int] = lambda _: VALUE) -> None:
        def request(key: str, size: int) -> list[str | bytes]:
            return [f"set {key} 0 0 {size}", NOISE[:size]] if self.is_memcached else ["SET", key, NOISE[:size]]

        self.client.pipeline([request(key, size_of(key)) for key in keys])

    def delete(self, keys: Iterable[str]) -> None:
        self.send("delete" if self.is_memcached else "del", keys)

    def load(self, keys: Iterable[str], size_of: Callable[[str], int] = lambda _: VALUE) -> int:
        """Reads the keys, stores the missing ones, and returns their number."""
        missed = self.missing(keys)
        self.store(missed, size_of)
        return len(missed)


# A workload yields the name and the misses of each of its phases.
Phases = Iterator[tuple[str, int]]


def rows(rng: random.Random) -> list[str]:
    """Returns keys whose popularity follows Zipf's law."""
    return [f"row:{int((6 * FITS) ** rng.random())}" for _ in range(200)]


def deploy(cache: Cache, rng: random.Random) -> Phases:
    """Each release has a new prefix, and its keys fill more than half of the cache."""
    for release in range(4):
        misses = sum(cache.load(f"v{release}:{int(.55 * FITS * rng.random() ** 3)}" for _ in range(200)) for _ in range(250))
        if release >= 2:
            yield "first deploy in a full cache" if release == 2 else "next deploy", misses


def results(cache: Cache, rng: random.Random) -> Phases:
    """Beside ordinary traffic, results of jobs are stored, and read once after a fifth of the memory was written."""
    for phase in "", "results that are read once":
        misses = 0
        for step in range(700, 1000) if phase else range(700):
            misses += cache.load(rows(rng)) + len(cache.missing(f"result:{step - 32}:{i}" for i in range(20)))
            cache.store(f"result:{step}:{i}" for i in range(20))
        yield phase, misses


def sessions(cache: Cache, rng: random.Random) -> Phases:
    """100 sessions are stored and read, and read again after a quarter of the memory was written."""
    keys = [f"session:{i}" for i in range(100)]
    yield "", sum(cache.load(rows(rng)) for _ in range(1200))
    cache.store(keys)
    cache.missing(keys)
    stored = 0
    while stored < FITS / 4:
        stored += cache.load(rows(rng))
    yield "100 new sessions", len(cache.missing(keys))


def feed(cache: Cache, rng: random.Random) -> Phases:
    """New posts are popular and then fade. Their sizes are log-normal, and edits delete some of them."""
    sizes = [min(len(NOISE), 20 + int(rng.lognormvariate(7.5, 1.4))) for _ in range(1 << 16)]

    def posts(step: int, count: int) -> list[str]:
        return [str(step * 30 - int(3000 * (rng.paretovariate(.8) - 1))) for _ in range(count)]

    for phase in "", "feed with deletes":
        misses = 0
        for step in range(1000, 2000) if phase else range(1000):
            misses += cache.load(posts(step, 200), lambda key: sizes[int(key) % len(sizes)])
            cache.delete(posts(step, 10))
        yield phase, misses


def loop(cache: Cache, rng: random.Random) -> Phases:
    """The same keys are read in the same order again and again. They need a quarter more memory than there is."""
    for phase in "", "loop":
        starts = list(range(0, FITS * 5 // 4, 200)) * 6
        yield phase, sum(cache.load(f"row:{i}" for i in range(start, start + 200)) for start in starts)


WORKLOADS = {workload.__name__: workload for workload in (deploy, results, sessions, feed, loop)}


def command(server: str, path: str, mib: float) -> list[str]:
    limit = ["--port", "0", "--unixsocket", path, "--maxmemory", f"{int(mib * 1024)}kb"]
    if server == "memcached":
        return ["memcached", "-s", path, "-t", "1", "-m", str(round(mib))] + ["-u", "root"] * (os.getuid() == 0)
    if server.startswith("redis-"):  # with a fast clock, as in eviction.sh
        return ["env", f"LD_PRELOAD={ROOT}/obj/fast_clock.so", "FAST_CLOCK=500", os.environ.get("REDIS", "redis-server"),
                *limit, "--save", "", "--hz", "500", "--maxmemory-policy", "allkeys-" + server.removeprefix("redis-")]
    return [os.path.abspath(os.environ.get("BENCH_CORRALD", ROOT / "bin/corrald")), *limit, "--memcache-port", "0",
            "--threads", "1", "--pack", "no", "--maxmemory-policy", "allkeys-" + server]


@contextlib.contextmanager
def running(server: str, mib: float) -> Iterator[tuple[Cache, Callable[[], float]]]:
    """Yields a connection to a new server, and a function that returns its resident memory in MiB."""
    with Process(*command(server, "socket", mib)) as process:
        def resident() -> float:
            return int(Path(f"/proc/{process.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 2**20

        process.until(f"{server} listens", lambda: Connection(process.directory / "socket"))
        yield Cache(process.directory / "socket", server == "memcached"), resident


def measure(server: str, workload: Callable[[Cache, random.Random], Phases]) -> dict[str, str]:
    mib = RESIDENT_MIB * .88
    with running(server, mib) as (cache, resident):
        next(workload(cache, random.Random(1)))
        mib *= RESIDENT_MIB / resident()
    with running(server, mib) as (cache, resident):
        return {phase: f"{misses:,} ({resident():.0f})" for phase, misses in workload(cache, random.Random(1)) if phase}


def main(names: list[str]) -> None:
    if not set(names) <= set(WORKLOADS) or not (ROOT / "obj/fast_clock.so").exists():
        sys.exit(f"{__doc__}\n\nWorkloads: {' '.join(WORKLOADS)}")
    servers = os.environ.get("BENCH_POLICIES", "adaptive s3fifo").split() + ["redis-lru", "redis-lfu", "memcached"]
    print(f"| Misses (resident MiB) | {' | '.join(servers)} |\n|{'---|' * (len(servers) + 1)}", flush=True)
    for name in names or WORKLOADS:
        found = [measure(server, WORKLOADS[name]) for server in servers]
        for phase in found[0]:
            print(f"| {phase} | {' | '.join(cells[phase] for cells in found)} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
