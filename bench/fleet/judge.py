"""judge.py - compares each row of Corral with its limits."""
import math
import re
from collections.abc import Iterator

from options import Case, Options
from results import Result, p99_ms
from workload import JITTER, SLOW_RANK, query_s

DEFAULT_PARK_MS, MEMCACHED_PARK_MS = 800, 400
MAX_PER_EXPIRY = 2
MAX_TIMES_REDIS = {"cold": 1.1, "delete": 1.5}
# Herds do not begin at exactly the same times in two caches, so "equal" needs a tolerance.
PERFECT_TOLERANCE = 1.1
REDIS_TOLERANCE = 1.05


def round_up(count: float) -> int:
    return math.ceil(round(count, 6))  # 1.1 * 50 is slightly more than 55


def uses_leases(case: Case) -> bool:
    return case.shape in ("leases", "cached")


def longest_query_s(case: Case) -> float:
    return query_s(case, SLOW_RANK, 1 + JITTER)


def every_reader_can_wait(case: Case) -> bool:
    park = re.search(r"\bpark (\d+)", case.server)
    park_ms = int(park[1]) if park else MEMCACHED_PARK_MS if case.store == "memcached" else DEFAULT_PARK_MS
    is_in_time = case.query != "failing" and longest_query_s(case) * 1000 < park_ms
    return case.shape in ("threads", "rails") and case.server != "none" and is_in_time


def early_refresh_factor(options: Options, case: Case) -> float:
    """A refresh begins three load times early, but not before half of the TTL. So a page is loaded this much more often."""
    query = longest_query_s(case)
    return (options.ttl + query) / (max(options.ttl - 3 * query, options.ttl / 2) + query)


def query_limits(options: Options, result: Result, redis: Result, cause: str) -> Iterator[tuple[float, str]]:
    """Yields each limit for the total of the queries, with its reason."""
    case, needed = result.case, result.needed[cause]
    if case.server == "none":
        yield round_up(REDIS_TOLERANCE * redis.queries[cause]), "no worse than Redis"
    elif case.server == "rule" and cause == "expiry":
        yield MAX_PER_EXPIRY * needed, "a plain rule"
    elif case.server == "rule":
        yield MAX_TIMES_REDIS[cause] * redis.queries[cause], f"{MAX_TIMES_REDIS[cause]} times Redis"
    if every_reader_can_wait(case) and cause != "expiry" and "reload off" not in case.server:
        yield round_up(PERFECT_TOLERANCE * 2 * needed), "one query for each load, and its reload"
    elif uses_leases(case) or every_reader_can_wait(case):
        factor = early_refresh_factor(options, case) if cause == "expiry" and case.server != "none" else 1
        yield round_up(PERFECT_TOLERANCE * factor * needed), "one query for each load"


def judge_latency(name: str, times_s: list[float], redis_times_s: list[float]) -> Iterator[str]:
    p99, redis_p99 = p99_ms(times_s), p99_ms(redis_times_s)
    if p99 > max(1.1 * redis_p99, redis_p99 + 5):
        yield f"{name}: p99 of {p99:.1f} ms, Redis has {redis_p99:.1f} ms"


def judge_row(options: Options, result: Result, redis: Result) -> Iterator[str]:
    for cause in options.causes:
        queries, needed = result.queries[cause], result.needed[cause]
        limit, reason = min(query_limits(options, result, redis, cause), default=(math.inf, ""))
        if not needed:
            yield f"{cause}: there was no herd to judge, so raise --seconds"
        elif queries > limit:
            yield f"{cause}: {queries / needed:.2f} queries per herd, limit {limit / needed:.2f} ({reason}; {needed} herds)"
    is_protected = result.case.server != "none" or uses_leases(result.case)
    stale_limit = 0 if is_protected else round_up(REDIS_TOLERANCE * redis.stale)
    asks_for_stale = options.delete == "INVALIDATE" or "deletes soft" in result.case.server
    if result.stale > stale_limit and not asks_for_stale:
        yield f"stale reads: {result.stale}, limit {stale_limit}"
    yield from judge_latency("sessions", result.session_times_s, redis.session_times_s)
    if not is_protected:
        yield from judge_latency("pages", result.page_times_s, redis.page_times_s)


def judge(options: Options, results: list[Result]) -> Iterator[str]:
    """Yields a line for each figure that is over its limit."""
    by_case = {result.case: result for result in results}
    for case, result in by_case.items():
        yield from (f"{case}: failed requests: {count} ({error})" for error, count in result.failures.items())
        if case.server != "redis":
            yield from (f"{case}: {miss}" for miss in judge_row(options, result, by_case[case.baseline()]))
