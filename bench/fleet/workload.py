"""workload.py - the requests of a run, and the queries that a perfect cache needs for them."""
import itertools
import math
import random
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from options import CAUSES, Case, Options

HOT_PAGES = 4  # for each cause
SESSIONS = 50
LONG_TTL_S = 3600
JITTER = 0.25
SLOW_RANK = 1  # the page that has the slow query among mixed ones


class Request(NamedTuple):
    at: float
    cause: str  # one of CAUSES, or: change (a write with its delete), tail (a page that is read once), session
    key: str
    rank: int
    process: int
    jitter: float


def schedule(options: Options) -> list[Request]:
    """Returns all requests in the order of their times."""
    rng, requests = random.Random(options.seed), []
    shares = [1 / (rank + 1) ** 1.2 for rank in range(HOT_PAGES)]

    def stream(cause: str, rank: int, gap: Callable[[], float], key: Callable[[float], str]) -> None:
        at = gap()
        while at < options.warm_up + options.seconds:
            requests.append(Request(at, cause, key(at), rank, rng.randrange(options.processes),
                                    rng.uniform(1 - JITTER, 1 + JITTER)))
            at += gap()

    for cause, rank in itertools.product(options.causes, range(HOT_PAGES)):
        def page_key(at: float) -> str:
            generation = int(at / options.ttl + rank / HOT_PAGES) if cause == "cold" else 0
            return f"page:{CAUSES.index(cause)}.{rank}.{generation}"
        stream(cause, rank, lambda: rng.expovariate(options.rate * shares[rank] / sum(shares)), page_key)
        if cause == "delete":
            stream("change", rank, lambda: rng.uniform(0, 2 * options.ttl), page_key)
    stream("tail", HOT_PAGES, lambda: rng.expovariate(10), lambda at: f"page:3.{int(at * 1e6)}")
    stream("session", HOT_PAGES, lambda: rng.expovariate(40), lambda at: f"session:{rng.randrange(SESSIONS)}")
    return sorted(requests)


def query_s(case: Case, rank: int, jitter: float) -> float:
    if case.query == "mixed":
        return jitter * (2 if rank == SLOW_RANK else 0.02)
    return jitter * (0.3 if case.query == "failing" else int(case.query) / 1000)


def ttl_s(options: Options, case: Case, request: Request) -> float:
    if request.cause != "expiry":
        return LONG_TTL_S
    # The first values live for different times, so that the pages do not expire together.
    ttl = options.ttl * (0.6 + request.rank / HOT_PAGES if request.at < 3 else 1)
    takes_milliseconds = case.store == "set"
    return ttl if takes_milliseconds else math.ceil(ttl)


def needed_queries(options: Options, case: Case, requests: list[Request]) -> Counter[str]:
    """Counts the queries of a cache in which all readers share one load."""
    expires_at: dict[str, float] = {}
    counts: Counter[str] = Counter()
    for request in requests:
        if request.cause == "change":
            expires_at.pop(request.key, None)
        elif request.at >= expires_at.get(request.key, 0):
            expires_at[request.key] = request.at + query_s(case, request.rank, request.jitter) + ttl_s(options, case, request)
            counts[request.cause] += request.at >= options.warm_up
    return counts
