"""faults.py - what a fault may change in a history. It uses no sockets or clocks.

1. A key that was in use during a fault may be lost, and requests may get errors meanwhile.
2. A script that has failed may have stopped halfway, if it has undeclared keys.
3. A write with `noreply` may have failed, because its error is not sent.
4. The locks of a request or pipeline for several nodes may break. Then it is atomic and in order only for each key.

Every other request that has failed must still take effect as a whole, or not at all."""
from collections.abc import Iterable, Iterator

from .history import Outcome, Periods, Request, overlaps


def by_key(request: Request) -> Iterator[Request]:
    """An error of one node does not mean that the others have done nothing."""
    outcome = Outcome.DONE if request.outcome is Outcome.DONE else Outcome.UNKNOWN
    for key in dict.fromkeys(access.key for access in request.accesses):
        yield request._replace(connection=f"{request.connection} for {key}", outcome=outcome,
                               accesses=tuple(access for access in request.accesses if access.key == key))


def relaxed(history: Iterable[Request], faults: Periods) -> Iterator[Request]:
    """Applies rules 2 to 4."""
    for number, request in enumerate(history):
        if not overlaps(faults, request.begin, request.end):
            yield request
        elif request.form.startswith("undeclared") and request.outcome is Outcome.UNKNOWN:
            yield from (request._replace(accesses=(write,)) for write in request.accesses)
        elif request.form == "noreply" and any(access.writes for access in request.accesses):
            yield from by_key(request._replace(outcome=Outcome.UNKNOWN))
        elif request.form.startswith(("multi", "noreply", "plain in a pipeline")):
            yield from by_key(request)
        elif request.form.endswith("in a pipeline"):
            yield request._replace(connection=f"{request.connection} at {number}")
        else:
            yield request


def needless(errors: Iterable[tuple[Request, str]], faults: Periods) -> list[tuple[Request, str]]:
    return [(request, text) for request, text in errors if not overlaps(faults, request.begin, request.end)]
