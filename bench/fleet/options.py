"""options.py - the command line, and the rows that it selects."""
import argparse
import itertools
import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from stores import STORES

ROOT = Path(__file__).resolve().parents[2]
CAUSES = ("expiry", "delete", "cold")
LIBRARIES = {"ioredis": "real ioredis",
             "cached": "real ioredis with cached()",
             "keyv": "real Keyv",
             "cache-manager": "real cache-manager on Keyv, with wrap()",
             "rails": "Rails' real RedisCacheStore, with a pool that is large enough for all threads",
             "rails-pool": "the same with a pool of 8"}
SHAPES = {"threads": "a connection for each thread (PHP, Django)",
          "pool": "a LIFO pool of 8 in each process (Jedis, go-redis)",
          "fifo": "a FIFO pool of 8 in each process",
          "shared": "one connection in each process (ioredis, Lettuce, .NET)",
          "merged": "shared, and each process merges its loads (singleflight)",
          "locked": "merged, and the key is read again before the query (double-checked lock)",
          "leases": "shared, with GETLEASE and SETLEASE like cached() (Redis gets GET and SET)",
          **LIBRARIES}


class Case(NamedTuple):
    """What one row of the table measures."""
    shape: str
    store: str
    query: str
    server: str
    nodes: int

    def baseline(self) -> "Case":
        return self._replace(server="redis", nodes=1)

    def __str__(self) -> str:
        return f"{self.shape}, {self.store}, query {self.query}, {self.server}, nodes {self.nodes}"


class Options(argparse.Namespace):
    bin: Path
    redis: str
    shapes: list[str]
    stores: list[str]
    queries: list[str]
    servers: list[str]
    causes: list[str]
    nodes: list[int]
    threads: int
    processes: int
    rate: float
    ttl: float
    seconds: float
    warm_up: float
    together: int
    equal: bool
    checks: bool
    nx: bool
    delete: str
    seed: int
    check: bool
    summary: bool
    report: Path | None


def names(text: str) -> list[str]:
    return text.split(",")


def numbers(text: str) -> list[int]:
    return [int(word) for word in names(text)]


def read_options(words: list[str], description: str | None = None) -> Options:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--bin", type=Path, default=os.environ.get("BENCH_BIN", ROOT / "bin"), help="the directory of corrald and corral")
    add("--redis", default=os.environ.get("REDIS", "redis-server"), help="redis-server, or its directory")
    add("--shapes", type=names, default="threads,pool,shared,merged", help="; ".join(map(": ".join, SHAPES.items())))
    add("--stores", type=names, default="set", help="; ".join(f"{name}: {kind.__doc__}" for name, kind in STORES.items()))
    add("--queries", type=names, default="20,300,2000,mixed,failing",
        help="in ms; mixed: 20, but 2000 for one page in 4; failing: 300, and simulated clients store nothing after one in 20")
    add("--servers", type=names, default="redis,none,rule,grace 30000,early on",
        help="redis, none (Corral without a rule), rule (a plain rule for page:*), or the settings of that rule")
    add("--causes", type=names, default=",".join(CAUSES), help=", ".join(CAUSES))
    add("--nodes", type=numbers, default="1,3", help="the sizes of Corral's clusters; Redis always has one node")
    add("--threads", type=int, default=1, help="threads of each Corral node")
    add("--processes", type=int, default=10, help="application processes; each one connects to one node")
    add("--rate", type=float, default=100, help="reads per second for each cause")
    add("--ttl", type=float, default=10, help="seconds between the herds of a page")
    add("--seconds", type=float, default=40, help="how long a row is measured")
    add("--warm-up", type=float, default=8, help="seconds before the measurement begins")
    add("--together", type=int, default=10, help="how many rows run at once; rows that are compared always run together")
    add("--equal", action="store_true", help="all loads of a page give the same bytes")
    add("--checks", action="store_true", help="readers delete a page that has expired, like Keyv")
    add("--nx", action="store_true", help="store strings with SET NX or add, like Django's get_or_set")
    add("--delete", default="DEL", choices=("DEL", "INVALIDATE"), help="the command that writers send to Corral")
    add("--seed", type=int, default=1)
    add("--check", action="store_true", help="print each figure that is over its limit, and exit with 1 if there is one")
    add("--summary", action="store_true", help="also print a table with one column for each server, as in bench/HERDS.md")
    add("--report", type=Path, help="also write the table to this file")
    options = parser.parse_args(words, Options())

    for chosen, known in ((options.shapes, list(SHAPES)), (options.stores, list(STORES)), (options.causes, list(CAUSES))):
        for name in set(chosen) - set(known):
            parser.error(f"'{name}' is unknown: choose from {', '.join(known)}")
    if not all(query in ("mixed", "failing") or query.isdecimal() for query in options.queries):
        parser.error("--queries takes milliseconds, 'mixed' or 'failing'")
    if min(*options.nodes, options.threads, options.processes, options.rate, options.ttl, options.seconds) <= 0:
        parser.error("--nodes, --threads, --processes, --rate, --ttl and --seconds must be positive")
    if LIBRARIES.keys() & options.shapes and (options.nx or options.checks or options.delete != "DEL"):
        parser.error("real libraries choose their own commands: leave out --nx, --checks and --delete")
    if options.check and "redis" not in options.servers:
        options.servers.insert(0, "redis")
    return options


def comparisons(options: Options) -> Iterator[list[Case]]:
    """Yields groups of cases that differ only in their server."""
    for shape in options.shapes:
        stores = ["library"] if shape in LIBRARIES else ["set"] if shape == "leases" else options.stores
        for store, query in itertools.product(stores, options.queries):
            yield [Case(shape, store, query, server, nodes)
                   for server in options.servers for nodes in ([1] if server == "redis" else options.nodes)]


def batches(options: Options) -> Iterator[list[Case]]:
    """Yields the cases that run at the same time. No comparison is split, so a busy machine affects both sides."""
    batch: list[Case] = []
    for group in comparisons(options):
        if batch and len(batch) + len(group) > options.together:
            yield batch
            batch = []
        batch += group
    yield batch
