"""faults.py - what a fault may change in a history. It uses no sockets or clocks.

1. A key that was in use during a fault may be lost, and requests may get errors meanwhile.
2. A script in a transaction that has failed may have stopped halfway, if it has undeclared keys.
3. A write with `noreply` may have failed, because its error is not sent.
4. A request for several nodes that only deletes may spare the keys that were created while it waited.
5. One that has failed may have been applied to only some of its keys if two faults overlap, or if the keys outlive their node.

Every other request that has failed must still take effect as a whole, or not at all."""
from collections.abc import Iterable, Iterator

from .history import Outcome, Periods, Request, overlaps


def by_key(request: Request) -> Iterator[Request]:
    """An error of one node does not mean that the others have done nothing."""
    outcome = Outcome.DONE if request.outcome is Outcome.DONE else Outcome.UNKNOWN
    for key in dict.fromkeys(access.key for access in request.accesses):
        yield request._replace(connection=f"{request.connection} for {key}", outcome=outcome,
                               accesses=tuple(access for access in request.accesses if access.key == key))


def only_deletes(request: Request) -> bool:
    return {access.value for access in request.accesses if access.writes} == {None}


def may_be_torn(request: Request, tears: Periods) -> bool:
    return request.outcome is Outcome.UNKNOWN and overlaps(tears, request.begin, request.end)


def relaxed(history: Iterable[Request], faults: Periods, tears: Periods = ()) -> Iterator[Request]:
    """Applies rules 2 to 5. `tears` has the times for rule 5."""
    for request in history:
        if not overlaps(faults, request.begin, request.end):
            yield request
        elif request.form.startswith("undeclared in a transaction") and request.outcome is Outcome.UNKNOWN:
            yield from (request._replace(accesses=(write,)) for write in request.accesses)
        elif request.form == "noreply" and any(access.writes for access in request.accesses):
            yield from by_key(request._replace(outcome=Outcome.UNKNOWN))
        elif request.form.startswith("multi") and (only_deletes(request) or may_be_torn(request, tears)):
            yield from by_key(request)
        else:
            yield request


def needless(errors: Iterable[tuple[Request, str]], faults: Periods) -> list[tuple[Request, str]]:
    return [(request, text) for request, text in errors if not overlaps(faults, request.begin, request.end)]
