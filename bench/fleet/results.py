"""results.py - what the application has seen in one case, and its row in the table."""
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from options import CAUSES, LIBRARIES, Case

COLUMNS = ["Shape", "Store", "Query, ms", "Server", "Nodes", "Expiry", "Delete", "Cold", "Pages: mean, ms", "p99",
           "Sessions: p99, ms", "over 100 ms", "Stale reads", "Stale in process", "Failed", "Lag, ms"]
HEADER = f"| {' | '.join(COLUMNS)} |\n" + "|---" * len(COLUMNS) + "|"
TITLES = {"cached": "ioredis with cached()", "keyv": "Keyv", "rails": "Rails", "rails-pool": "Rails with a pool"}


def p99_ms(times_s: list[float]) -> float:
    return 1000 * sorted(times_s)[len(times_s) * 99 // 100] if times_s else 0


@dataclass
class Result:
    case: Case
    needed: Counter[str]  # the queries of a perfect cache, by cause
    queries: Counter[str] = field(default_factory=Counter)
    page_times_s: list[float] = field(default_factory=list)
    session_times_s: list[float] = field(default_factory=list)
    stale: int = 0
    stale_in_process: int = 0
    failures: Counter[str] = field(default_factory=Counter)  # by error message
    lag_ms: float = 0

    def per_herd(self) -> list[str]:
        return [f"{self.queries[cause] / self.needed[cause]:.1f}" if self.needed[cause] else "" for cause in CAUSES]

    def row(self) -> str:
        pages, sessions = self.page_times_s, self.session_times_s
        slow_share = sum(took > 0.1 for took in sessions) / max(len(sessions), 1)
        cells = [*self.case, *self.per_herd(), round(1000 * sum(pages) / max(len(pages), 1)), round(p99_ms(pages)),
                 round(p99_ms(sessions)), f"{slow_share:.1%}", self.stale, self.stale_in_process, self.failures.total(),
                 round(self.lag_ms)]
        return f"| {' | '.join(map(str, cells))} |"


def server_title(case: Case) -> str:
    name = {"redis": "Redis", "none": "No rule", "rule": "Rule"}.get(case.server, f"`{case.server}`")
    return name if case.nodes == 1 else f"{name}, {case.nodes} nodes"


def summary(results: list[Result]) -> Iterator[str]:
    """Yields a table with the queries and the stale reads of each comparison in one line."""
    comparisons: dict[Case, list[Result]] = {}
    for result in results:
        comparisons.setdefault(result.case.baseline(), []).append(result)
    first = results[0].case
    heads = ["Library" if first.shape in LIBRARIES else "Connections", "Query, ms",
             *(server_title(result.case) for result in comparisons[first.baseline()]), "Stale reads"]
    yield f"| {' | '.join(heads)} |"
    yield "|---" * len(heads) + "|"
    for case, compared in comparisons.items():
        title = TITLES.get(case.shape, case.shape)
        cells = [title if case.store in ("set", "library") else f"{title}, {case.store}", case.query,
                 *("/".join(result.per_herd()) for result in compared), ", ".join(str(result.stale) for result in compared)]
        yield f"| {' | '.join(cells)} |"
