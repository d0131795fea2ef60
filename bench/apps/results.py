"""results.py - what the visitors saw, and the table that sums it up."""
import math
from collections import Counter
from dataclasses import dataclass
from statistics import mean

from rows import Row
from workload import Visit


@dataclass(frozen=True)
class Setup:
    name: str
    nodes: int
    has_rule: bool = False
    has_hook: bool = False


REFERENCE = Setup("Redis or memcached", 0)
WITH_RULE = [Setup("rule", 1, True), Setup("rule, three nodes", 3, True)]
SETUPS = [REFERENCE, Setup("no rule", 1), Setup("no rule, three nodes", 3), *WITH_RULE]
HOOK_SETUPS = [REFERENCE, *WITH_RULE, Setup("hook", 1, True, True), Setup("hook, three nodes", 3, True, True)]


@dataclass
class Page:
    visit: Visit
    id: int = 0
    ms: int = 0
    lag_ms: int = 0  # how late the benchmark sent the request
    log_position: int = 0  # the size of the database's log at that time
    queries: int = 0
    queries_after_edit: int = 0  # those of them that began after an edit in its stampede
    is_stale: bool = False
    error: str = ""

    def __str__(self) -> str:
        return f"{self.visit.at:.2f}:{self.ms}" + "e" * self.visit.is_edit + "Q" * self.queries + "S" * self.is_stale + self.error


Pages = list[Page]
Results = dict[Setup, list[Pages]]  # the pages of each seed


def queries(pages: Pages) -> int:
    return sum(page.queries for page in pages)


def stale_pages(pages: Pages) -> int:
    return sum(page.is_stale for page in pages)


def lost_edits(pages: Pages) -> int:
    return sum(page.is_stale and page.visit.is_last for page in pages)


def errors(pages: Pages) -> int:
    return sum(bool(page.error) for page in pages)


def p99_ms(pages: Pages) -> int:
    return sorted(page.ms for page in pages)[math.ceil(0.99 * len(pages)) - 1]


def slowest_ms(pages: Pages) -> int:
    return max(page.ms for page in pages)


def largest_delay_ms(ours: Pages, theirs: Pages) -> int:
    return max(page.ms - same_visit.ms for page, same_visit in zip(ours, theirs))


def count_queries(pages: Pages, positions_by_visit: dict[int, list[int]]) -> None:
    """Assigns the queries in the database's log to the pages of one seed."""
    edits = {page.visit.stampede: page.log_position for page in pages if page.visit.is_edit}
    for page in pages:
        positions = positions_by_visit.get(page.id, [])
        page.queries = len(positions)
        page.queries_after_edit = sum(position >= edits.get(page.visit.stampede, math.inf) for position in positions)


def together(seeds: list[Pages]) -> Pages:
    return [page for pages in seeds for page in pages]


def largest_stampede(pages: Pages) -> int:
    """Returns its queries, for one seed. An edit begins a new stampede. At an expiry, a stampede ends when no query has begun
    for twice the query time."""
    sizes: Counter[tuple[int | None, int, str]] = Counter()
    expiries, last = 0, -math.inf
    for page in (page for page in pages if page.queries):
        expiries += page.visit.stampede is None and page.visit.at > last + 2 * page.visit.query_s
        sizes[page.visit.stampede, expiries, "before"] += page.queries - page.queries_after_edit
        sizes[page.visit.stampede, expiries, "after"] += page.queries_after_edit
        last = page.visit.at
    return max(sizes.values(), default=0)


COLUMNS = "Row", "Queries", "Largest stampede", "Stale pages", "Lost edits", "Errors", "p99, ms", "Slowest, ms", "Delay, ms"
HEADER = f"| {' | '.join(COLUMNS)} |\n" + "|---" * len(COLUMNS) + "|"


def table_line(row: Row, results: Results) -> str:
    def cell(values: list[int]) -> str:
        return "{} / {}, {} / {}, {}".format(*values) if len(set(values)) > 1 else str(values[0])

    figures = queries, stale_pages, lost_edits, errors, slowest_ms
    columns = [[figure(together(results[setup])) for setup in results] for figure in figures]
    columns.insert(1, [max(map(largest_stampede, results[setup])) for setup in results])
    columns.insert(-1, [round(mean(map(p99_ms, results[setup]))) for setup in results])
    columns.append([largest_delay_ms(together(results[setup]), together(results[REFERENCE])) for setup in results])
    return f"| {row.name} | {' | '.join(map(cell, columns))} |"
