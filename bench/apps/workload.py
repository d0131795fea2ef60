"""workload.py - who visits which article, and when. All servers get the same visits."""
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from random import Random

QUERY_S = 0.25
SLOW_QUERY_S = 1.4  # longer than Rails waits for its cache
ROUND_S = 2.0
ROUNDS = 4
CROWD = 10
MACHINES = 3
SHORT_TTL_S = 2


@dataclass(frozen=True)
class Visit:
    at: float
    article: int
    query_s: float = QUERY_S
    stampede: int | None = None  # None if the cache decides when a stampede begins
    view: str = ""  # the default is the view of the row
    ttl_s: int = 3600
    is_in_burst: bool = False
    is_last: bool = False  # All loads have ended. If this page is stale, the edit stays invisible for the whole TTL.

    @property
    def is_edit(self) -> bool:
        return self.view in ("edit", "commit_late")

    def slowed(self, factor: int) -> "Visit":
        return replace(self, at=self.at * factor, query_s=self.query_s * factor, ttl_s=self.ttl_s * factor)


Workload = Callable[[Random], Iterator[Visit]]


def rounds(random: Random, are_new: bool) -> Iterator[Visit]:
    """Yields the first visit of each stampede. The queries of one stampede take equally long, so that they end in the order
    in which they began. Otherwise, chance would decide which edits are lost with Redis."""
    for number in range(ROUNDS):
        yield Visit((0.1 if are_new else 0.6) + number * ROUND_S, number * are_new, QUERY_S * random.uniform(0.9, 1.1), number)


def crowd(random: Random, first: Visit) -> Iterator[Visit]:
    """Visitors keep arriving during the first query, and three more come later."""
    during = [(number + random.random()) * 0.85 / CROWD for number in range(1, CROWD)]
    for queries in 0, *during, random.uniform(1.1, 1.3), random.uniform(2.1, 2.5):
        yield replace(first, at=first.at + queries * first.query_s)
    yield replace(first, at=first.at + 2 * first.query_s + 0.7, is_last=True)


def burst(random: Random) -> Iterator[Visit]:
    for first in rounds(random, are_new=True):
        yield from [replace(first, is_in_burst=True)] * CROWD


def new(random: Random) -> Iterator[Visit]:
    for first in rounds(random, are_new=True):
        yield from crowd(random, first)


def not_found(random: Random) -> Iterator[Visit]:
    """The workers also serve pages that are never stored."""
    for first in rounds(random, are_new=True):
        for number in range(CROWD):
            yield Visit(first.at + number * 0.02, ROUNDS + first.article * CROWD + number, view="not_found")
        yield from crowd(random, replace(first, at=first.at + 0.25))


def expiry(random: Random) -> Iterator[Visit]:
    """The key expires halfway between two visits, and so not between the has() and the get() of one visit."""
    for number in 0, *range(5, int(ROUNDS * ROUND_S * 10)):  # the first visit fills the cache alone
        yield Visit(number / 10 + random.uniform(0, 0.02), 0, ttl_s=SHORT_TTL_S)


def edit(random: Random, view: str = "edit") -> Iterator[Visit]:
    yield Visit(0, 0)
    for first in rounds(random, are_new=False):
        yield replace(first, view=view)
        yield from crowd(random, replace(first, at=first.at + 0.05))


def late_commit(random: Random) -> Iterator[Visit]:
    """The first visitors come between the delete and the commit."""
    return edit(random, "commit_late")


def race(random: Random) -> Iterator[Visit]:
    """The edit comes during the first query of a stampede, or during its last one."""
    for first in rounds(random, are_new=True):
        yield from crowd(random, first)
        yield replace(first, at=first.at + (1.4 if first.article % 2 else 0.4) * first.query_s, view="edit")


def slow(random: Random) -> Iterator[Visit]:
    for number in range(2):
        yield from crowd(random, Visit(number * 2 * ROUND_S, number, SLOW_QUERY_S * random.uniform(0.9, 1.1), number))
