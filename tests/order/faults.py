"""faults.py - what a fault may change in a history. It uses no sockets or clocks.

1. A key that was in use during a fault may be lost, and requests may get errors meanwhile.
2. A script that has failed may have stopped halfway, if it has undeclared keys.
3. A write with `noreply` may have failed, because its error is not sent.

Every other request that has failed must still take effect as a whole, or not at all."""
from collections.abc import Iterable, Iterator

from .history import Outcome, Periods, Request, overlaps


def relaxed(history: Iterable[Request], faults: Periods) -> Iterator[Request]:
    """Applies rules 2 and 3."""
    for request in history:
        if not overlaps(faults, request.begin, request.end):
            yield request
        elif request.form.startswith("undeclared") and request.outcome is Outcome.UNKNOWN:
            yield from (request._replace(accesses=(write,)) for write in request.accesses)
        elif request.form == "noreply" and any(access.writes for access in request.accesses):
            yield request._replace(outcome=Outcome.UNKNOWN)
        else:
            yield request


def needless(errors: Iterable[tuple[Request, str]], faults: Periods) -> list[tuple[Request, str]]:
    return [(request, text) for request, text in errors if not overlaps(faults, request.begin, request.end)]
