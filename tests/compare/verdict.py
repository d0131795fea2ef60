"""verdict.py - judges the counts of one row, which is one application in one form. README.md explains the rules."""
import collections
import dataclasses
import math

REDIS, ONE, THREE = "Redis", "1 node", "3 nodes"
BEFORE = {ONE: "1 before", THREE: "3 before"}

ERRORS, STALE, ABORTS, MISSES, LOST, MESSAGES, TRAFFIC = COUNTS = (
    "errors", "stale reads", "aborts", "misses", "lost keys", "messages", "traffic, KB")


@dataclasses.dataclass
class Result:
    """What one server has done in a row. `limits` has the highest counts that the application accepts from Corral."""
    counts: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    limits: dict = dataclasses.field(default_factory=dict)
    first_error: str = ""
    has_borrowed: bool = False  # keys have moved to the joint node
    has_locked: bool = False  # requests have locked keys of several nodes, which takes a second round trip


def is_clearly_worse(count, now, before, has_borrowed):
    """Each cluster places its keys differently, so this allows for three standard deviations of a difference of counts."""
    if count in (ERRORS, STALE):
        return now > before
    factor = {MESSAGES: 2 if has_borrowed else 1.5, TRAFFIC: 1.5}.get(count, 1.25)
    return now > max(factor * before, before + 3 * math.sqrt(now + before))


def failures(results, count):
    """`results` has the Result of each server. Yields a text for each rule that this count breaks."""
    for server, earlier in BEFORE.items():
        now, limit = results[server].counts[count], results[server].limits.get(count, math.inf)
        if count in (ERRORS, STALE) and now > results[REDIS].counts[count]:
            yield f"{server}: more than Redis"
        elif now > limit:
            yield f"{server}: more than {limit}"
        if earlier not in results or count in (MESSAGES, TRAFFIC) and results[earlier].counts[ERRORS] > 0:
            continue
        trips = 2 if count == MESSAGES and results[server].has_locked and not results[earlier].has_locked else 1
        if is_clearly_worse(count, now / trips, results[earlier].counts[count], results[server].has_borrowed):
            yield f"{server}: worse than before"
