"""judge.py - compares each setup with Redis or memcached. README.md lists the limits."""
from collections.abc import Iterator
from statistics import mean
from typing import NamedTuple

from results import (REFERENCE, Pages, Results, Setup, errors, largest_stampede, lost_edits, p99_ms, queries, slowest_ms,
                     stale_pages, together)
from rows import Row

# Redis's three seeds may agree by chance, but no measurement is more exact than this.
RESOLUTION = {queries: 1, stale_pages: 1, p99_ms: 25}


class Figure(NamedTuple):
    name: str
    value: float
    limit: float
    is_within_resolution: bool = False

    def __str__(self) -> str:
        return f"{self.name} is {self.value:.4g}, and the limit is {self.limit:.4g}"


def figures(row: Row, setup: Setup, ours: list[Pages], theirs: list[Pages]) -> Iterator[Figure]:
    for measure in errors, lost_edits:
        yield Figure(measure.__name__, measure(together(ours)), measure(together(theirs)))
    if not setup.has_rule:
        for measure, resolution in RESOLUTION.items():
            value, seeds = mean(map(measure, ours)), [measure(pages) for pages in theirs]
            noise = max(seeds) - min(seeds)
            yield Figure(f"{measure.__name__} per seed", value, mean(seeds) + noise, value <= mean(seeds) + resolution)
    elif row.can_wait or setup.has_hook:
        yield Figure("largest_stampede", max(map(largest_stampede, ours)), row.queries_max)
    if setup.has_hook:
        yield Figure("stale_pages", stale_pages(together(ours)), 0)
    query_ms = 1000 * max(page.visit.query_s for page in together(theirs))
    yield Figure("slowest_ms", slowest_ms(together(ours)), slowest_ms(together(theirs)) + query_ms)


def over_limit(row: Row, results: Results) -> list[tuple[Setup, Figure]]:
    return [(setup, figure) for setup, seeds in results.items() for figure in figures(row, setup, seeds, results[REFERENCE])
            if figure.value > figure.limit]


def close_calls(row: Row, results: Results) -> list[tuple[Setup, str]]:
    """Returns the figures that are over their limit, but too close to Redis's to tell them apart."""
    return [(setup, str(figure)) for setup, figure in over_limit(row, results) if figure.is_within_resolution]


def judge(row: Row, results: Results) -> Iterator[tuple[Setup, str]]:
    """Yields each reason why the row fails."""
    reference = results[REFERENCE]
    if errors(together(reference)) > len(reference) or not all(queries(pages) for seeds in results.values() for pages in seeds):
        yield REFERENCE, "the site does not work"
    yield from ((setup, str(figure)) for setup, figure in over_limit(row, results) if not figure.is_within_resolution)
