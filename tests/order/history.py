"""history.py - what clients record, and what the checker reports about it."""
from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

Periods = Sequence[tuple[float, float]]  # begins and ends


def overlaps(periods: Periods, begin: float, end: float) -> bool:
    return any(first <= end and begin <= last for first, last in periods)


class Outcome(Enum):
    DONE = "done"
    REFUSED = "refused"  # It has changed nothing.
    UNKNOWN = "unknown"  # It may take effect as a whole at any time after its begin, or never.


class Access(NamedTuple):
    """No value is written to the same key twice. None stands for a miss or a delete."""
    writes: bool
    key: str
    value: int | None

    def __str__(self) -> str:
        if self.value is None:
            return f"{'deletes' if self.writes else 'misses'} {self.key}"
        return f"{'writes' if self.writes else 'reads'} {self.key}={self.value}"


class Request(NamedTuple):
    """A command, transaction or script, which must take effect at one moment between its begin and its end.

    All times are from one clock. A request without a reply ends with the next reply on its connection."""
    connection: str
    begin: float
    end: float
    accesses: tuple[Access, ...]
    form: str = ""
    outcome: Outcome = Outcome.DONE

    def __str__(self) -> str:
        return f"[{self.connection}, {self.begin:.6f} to {self.end:.6f}] {self.form}: {', '.join(map(str, self.accesses))}"


class Step(NamedTuple):
    """`why` says why this request precedes that of the next step."""
    request: Request
    why: str = ""


class Anomaly(NamedTuple):
    """In a cycle, the first step follows the last one. The paths of `evidence` prove what the steps rely on."""
    kind: str
    steps: list[Step]
    evidence: list[list[Step]]

    def __str__(self) -> str:
        def lines(steps: list[Step]) -> str:
            return "".join(f"\n  {step.request}" + (f"\n      {step.why}" if step.why else "") for step in steps)

        text = f"{self.kind}:{lines(self.steps)}" + "\n  (the first request again)" * bool(self.steps[-1].why)
        return text + "".join(f"\nThis relies on the following order:{lines(path)}" for path in self.evidence)
