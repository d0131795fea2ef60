"""judge.py - compares each setup with Redis or memcached. README.md lists the limits."""
from collections.abc import Iterator
from statistics import mean

from results import (REFERENCE, Pages, Results, Setup, errors, largest_stampede, lost_edits, p99_ms, queries, slowest_ms,
                     stale_pages, together)
from rows import Row

# Three seeds may agree by chance, but no measurement is more exact than this.
LEAST_NOISE = {queries: 1, stale_pages: 1, p99_ms: 25}


def limits(row: Row, setup: Setup, ours: list[Pages], theirs: list[Pages]) -> Iterator[tuple[str, float, float]]:
    """Yields the name, the value and the limit of each figure."""
    for figure in errors, lost_edits:
        yield figure.__name__, figure(together(ours)), figure(together(theirs))
    if not setup.has_rule:
        for figure, least_noise in LEAST_NOISE.items():
            seeds = [figure(pages) for pages in theirs]
            yield f"{figure.__name__} per seed", mean(map(figure, ours)), max(seeds) + max(max(seeds) - min(seeds), least_noise)
    elif row.can_wait:
        yield "largest_stampede", max(map(largest_stampede, ours)), row.queries_max
    query_ms = 1000 * max(page.visit.query_s for page in together(theirs))
    yield "slowest_ms", slowest_ms(together(ours)), slowest_ms(together(theirs)) + query_ms


def judge(row: Row, results: Results) -> Iterator[tuple[Setup, str]]:
    """Yields each figure that is over its limit."""
    reference = results[REFERENCE]
    if errors(together(reference)) > len(reference) or not all(queries(pages) for seeds in results.values() for pages in seeds):
        yield REFERENCE, "the site does not work"
    for setup, seeds in results.items():
        for name, value, limit in limits(row, setup, seeds, reference):
            if value > limit:
                yield setup, f"{name} is {value:.4g}, and the limit is {limit:.4g}"
