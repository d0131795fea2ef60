"""report.py - makes the table, and compares the results with the limits."""
from collections.abc import Iterator

from events import EVENTS
from trial import Case, Result

SYSTEMS = "corral", "memcached"
PROMPT_READS = 0.999


class Report:
    def __init__(self, results: dict[Case, Result]) -> None:
        self.results = results
        self.sizes = sorted({case.nodes for case in results})
        self.seeds = sorted({case.seed for case in results})
        self.events = [event for event in EVENTS if any(case.event == event for case in results)]

    def cost(self, case: Case) -> Result:
        result = self.results[case]
        return result._replace(queries=result.queries - self.results[case._replace(event="calm")].queries)

    def total(self, system: str, nodes: int, event: str) -> Result:
        return Result(*(sum(column) for column in zip(*(self.cost(Case(system, nodes, event, seed)) for seed in self.seeds))))

    def table(self) -> Iterator[str]:
        yield "| Event | " + " | ".join(f"Corral, {nodes} nodes | memcached, {nodes}" for nodes in self.sizes) + " |"
        yield "|---" * (1 + 2 * len(self.sizes)) + "|"
        usual = [sum(self.results[Case(system, nodes, "calm", seed)].queries for seed in self.seeds)
                 for nodes in self.sizes for system in SYSTEMS]
        yield "| all queries without an event | " + " | ".join(f"{queries:,}" for queries in usual) + " |"
        for event in self.events:
            totals = [self.total(system, nodes, event) for nodes in self.sizes for system in SYSTEMS]
            cells = [f"{total.queries:,} / {total.failures:,} / {total.stale_keys:,}" for total in totals]
            yield f"| `{event}`: {EVENTS[event].title} | {' | '.join(cells)} |"
            if event == "lossy":
                cells = [f"{total.late_reads:,} of {total.reads:,}" for total in totals]
                yield f"| meanwhile, reads that fail or take over 0.5 s at the other nodes | {' | '.join(cells)} |"

    def misses(self) -> Iterator[str]:
        for nodes in self.sizes:
            for event in self.events:
                yield from (f"{event}, {nodes} nodes: {miss}" for miss in self.misses_of(nodes, event))

    def misses_of(self, nodes: int, event: str) -> Iterator[str]:
        ours, theirs = (self.total(system, nodes, event) for system in SYSTEMS)
        if ours.stale_keys > theirs.stale_keys:
            yield f"{ours.stale_keys} stale keys, and {theirs.stale_keys} with memcached"
        if event == "lossy" and ours.reads - ours.late_reads < PROMPT_READS * ours.reads:
            yield f"{ours.late_reads} of {ours.reads} reads at healthy nodes failed or took over 0.5 s"
        if event == "two" and nodes >= 6:
            for seed in self.seeds:
                ours, theirs = (self.cost(Case(system, nodes, event, seed)) for system in SYSTEMS)
                if ours.queries >= theirs.queries:
                    yield f"{ours.queries} extra queries with seed {seed}, and {theirs.queries} with memcached"
