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


REFERENCE = Setup("Redis or memcached", 0)
SETUPS = [REFERENCE, Setup("no rule", 1), Setup("no rule, three nodes", 3), Setup("rule", 1, True),
          Setup("rule, three nodes", 3, True)]


@dataclass
class Page:
    visit: Visit
    id: int = 0
    ms: int = 0
    lag_ms: int = 0  # how late the benchmark sent the request
    queries: int = 0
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
    """Returns the p99 latency of one seed, for a site that serves 100 pages per stampede. To save CPU time, the benchmark
    does not send most of the hits among them."""
    stampedes = len({page.visit.stampede for page in pages} - {None}) or 1
    return sorted(page.ms for page in pages)[-1 - stampedes]


def slowest_ms(pages: Pages) -> int:
    return max(page.ms for page in pages)


def together(seeds: list[Pages]) -> Pages:
    return [page for pages in seeds for page in pages]


def largest_stampede(pages: Pages) -> int:
    """Returns its queries, for one seed. At an expiry, a stampede ends when no query has begun for twice the query time."""
    sizes: Counter[tuple[int | None, int]] = Counter()
    expiries, last = 0, -math.inf
    for page in (page for page in pages if page.queries):
        expiries += page.visit.stampede is None and page.visit.at > last + 2 * page.visit.query_s
        sizes[page.visit.stampede, expiries] += page.queries
        last = page.visit.at
    return max(sizes.values(), default=0)


HEADER = "| Row | Queries | Largest stampede | Stale pages | Lost edits | Errors | p99, ms | Slowest, ms |\n" + "|---" * 8 + "|"


def table_line(row: Row, results: Results) -> str:
    def cell(values: list[int]) -> str:
        return "{} / {}, {} / {}, {}".format(*values) if len(set(values)) > 1 else str(values[0])

    figures = queries, stale_pages, lost_edits, errors, slowest_ms
    columns = [[figure(together(results[setup])) for setup in SETUPS] for figure in figures]
    columns.insert(1, [max(map(largest_stampede, results[setup])) for setup in SETUPS])
    columns.insert(-1, [round(mean(map(p99_ms, results[setup]))) for setup in SETUPS])
    return f"| {row.name} | {' | '.join(map(cell, columns))} |"
