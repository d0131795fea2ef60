#!/usr/bin/env python3
"""kept.py - one server for the cache, the sessions and the jobs: what is left of each when the cache is full?

    bench/kept.py       prints a table, after 3 minutes. Needs redis-server

    BENCH_CORRALD       the server to measure   (bin/corrald)
    BENCH_PORT          the port to use         (20000)

Each server has 512 MB. It gets 50,000 sessions and 100,000 jobs, and then pages of 4 KB: a client reads a page, and
stores it if it is missing, until ten times the memory was written. Meanwhile, all sessions are renewed by EXPIRE again
and again. The last row is a server for the pages alone, with the memory that the sessions and jobs leave."""
import itertools
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.client import Client  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.waiting import until  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
PORT = int(os.environ.get("BENCH_PORT", "20000"))
CORRALD = os.environ.get("BENCH_CORRALD", "bin/corrald")
MEMORY, SESSIONS, JOBS, PAGES, PAGE = 512 << 20, 50000, 100000, 1000000, 4096
AT_ONCE, SKEW = 100, 0.6


def connect(database):
    client = until("the server listens", lambda: Client(PORT, raises=False), ignoring=(OSError,))
    client("SELECT", database)
    return client


def batches(items, size=AT_ONCE):
    items = iter(items)
    while batch := list(itertools.islice(items, size)):
        yield batch


def fill(sessions, jobs):
    for batch in batches(range(SESSIONS)):
        sessions.pipeline([(b"SET", b"session:%d" % i, b"s" * 500, b"EX", b"1800") for i in batch])
    for batch in batches(range(JOBS)):
        jobs.pipeline([(b"LPUSH", b"queue:%d" % (i % 10), b"%09d" % i + b"j" * 200) for i in batch])


def read_pages(client, sessions):
    """Returns the hit ratio of the second half, when the cache is full."""
    dice, value = random.Random(1), b"p" * PAGE
    written, refused, renewed, seen = 0, 0, 0, []
    while written * PAGE < 10 * MEMORY:
        pages = [b"page:%d" % int(PAGES * dice.random() ** (1 / (1 - SKEW))) for _ in range(AT_ONCE)]
        missing = [page for page, found in zip(pages, client.pipeline([(b"GET", page) for page in pages])) if found is None]
        replies = client.pipeline([(b"SET", page, value, b"EX", b"86400") for page in missing]) if missing else []
        refused += sum(isinstance(reply, ReplyError) for reply in replies)
        written += len(missing)
        seen.append(1 - len(missing) / AT_ONCE)
        if sessions:
            sessions.pipeline([(b"EXPIRE", b"session:%d" % ((renewed + i) % SESSIONS), b"1800") for i in range(20)])
            renewed += 20
    late = seen[len(seen) // 2:]
    return sum(late) / len(late), refused


def measure(name, words, with_others=True):
    with tempfile.TemporaryDirectory() as folder:
        server = subprocess.Popen(words, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            cache, sessions, jobs = connect(0), connect(0), connect(1)
            if with_others:
                fill(sessions, jobs)
            ratio, refused = read_pages(cache, sessions if with_others else None)
            left = sum(sum(sessions.pipeline([(b"EXISTS", b"session:%d" % i) for i in batch]))
                       for batch in batches(range(SESSIONS)))
            queued = sum(jobs.pipeline([(b"LLEN", b"queue:%d" % i) for i in range(10)]))
            info = sessions.info("memory")
        finally:
            server.terminate()
            server.wait()
    cells = ["%d" % (SESSIONS - left), "%d" % (JOBS - queued)] if with_others else ["", ""]
    print("| %s | %s | %s | %.1f %% | %d |" % (name, *cells, 100 * ratio, refused), flush=True)
    return int(info.get("kept_bytes", 0))


def corral(*options):
    return [os.path.abspath(CORRALD), "--port", str(PORT), "--memcache-port", "0", "--threads", "1", "--pack", "no", *options]


def redis(policy):
    return ["redis-server", "--port", str(PORT), "--save", "", "--maxmemory", str(MEMORY), "--maxmemory-policy", policy]


def main():
    print("| server | lost sessions | lost jobs | hit ratio of the pages | refused pages |\n|---|---|---|---|---|")
    kept = measure("corral, `keep 'db:1 session:*'`", corral("--maxmemory", str(MEMORY), "--keep", "db:1 session:*"))
    for policy in ("volatile-lru", "allkeys-lru"):
        measure("redis, `%s`" % policy, redis(policy))
    measure("corral, only the pages", corral("--maxmemory", str(MEMORY - kept)), with_others=False)
    return 0


if __name__ == "__main__":
    sys.exit(main())
