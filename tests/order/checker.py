"""checker.py - looks for proof that no single server could have produced a history. It uses no sockets or clocks.

As in Elle (Kingsbury and Alvaro, 2020), the proof is a cycle of requests, each of which must precede the next one:

1. A request precedes all that begin after its end, and the later ones of its connection.
2. A write precedes the reads of its value.
3. No other write of that key, a *rival*, lies between them. So a rival that precedes the read also precedes the write,
   and a rival that follows the write also follows the read. This is repeated until it adds no edge.
4. A miss reads from a delete, or from the empty start. If only one of them is possible, rules 2 and 3 apply.

Every reported anomaly is real. A few remain hidden, because the checker never guesses the order of two writes: the
complete problem is NP-complete. The time is about proportional to the number of requests, times the number of those that
run at once."""
import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator

from .history import Access, Anomaly, Outcome, Periods, Request, Step, overlaps
from .precedence import Precedence

START = 0  # the number of the request that stands for the empty start
EVIDENCE_MAX = 6  # paths in one report
SAME_CONNECTION, REAL_TIME = "was sent on the same connection before", "ended before the begin of"

Choice = tuple[str, int, int, int]  # a key, the writer of a value, its reader, and a rival


def check(history: Iterable[Request], losses: Periods = ()) -> list[Anomaly]:
    """Returns at most one anomaly for each request. The requests of each connection must be in the order of sending.

    All keys begin empty. During `losses`, eviction, expiry or faults may remove those that have been written."""
    return Checker(list(history), losses).run()


def last_writes(request: Request) -> dict[str, int | None]:
    return {key: value for writes, key, value in request.accesses if writes}


def effective(history: list[Request]) -> Iterator[Request]:
    """Yields the requests that have taken effect. An unknown outcome counts if a client has read one of its values."""
    first_read: dict[tuple[str, int | None], float] = {
        (key, value): math.inf for request in history if request.outcome is Outcome.UNKNOWN
        for writes, key, value in request.accesses if writes and value is not None}
    for request in history if first_read else ():
        for writes, key, value in request.accesses:
            if not writes and request.outcome is Outcome.DONE and (key, value) in first_read:
                first_read[key, value] = min(first_read[key, value], request.end)
    for request in history:
        if request.outcome is Outcome.DONE:
            yield request
        elif request.outcome is Outcome.UNKNOWN:
            changes = tuple(access for access in request.accesses if access.writes)
            end = min((first_read.get((key, value), math.inf) for _, key, value in changes), default=math.inf)
            if end < math.inf:
                yield request._replace(end=max(request.begin, end), accesses=changes)


class Writers:
    """The requests that write one key, in the order of their begins."""

    def __init__(self) -> None:
        self.numbers, self.begins = [START], [-math.inf]
        self.running: list[tuple[int, ...]] = [()]  # for each of them, the earlier ones that had not ended at its begin
        self.by_value: dict[int, int] = {}  # the position of each value in these lists
        self.deletes = {START: 0}  # the position of each request that deletes the key

    def append(self, number: int, value: int | None, requests: list[Request]) -> None:
        begin = requests[number].begin
        if value is None:
            self.deletes[number] = len(self.numbers)
        else:
            assert value not in self.by_value, f"the value {value} was written twice"
            self.by_value[value] = len(self.numbers)
        self.running.append(tuple(other for other in (*self.running[-1], self.numbers[-1]) if requests[other].end >= begin))
        self.numbers.append(number)
        self.begins.append(begin)

    def since(self, position: int, end: float) -> Iterator[int]:
        """Yields the writers that ran at some time between the begin of this one and `end`."""
        yield from self.running[position]
        yield from map(self.numbers.__getitem__, range(position, bisect_right(self.begins, end)))


class Checker:
    def __init__(self, history: list[Request], losses: Periods) -> None:
        sent = [Request("start", -math.inf, -math.inf, ()), *effective(history)]
        by_end = sorted(range(len(sent)), key=lambda i: sent[i].end)
        self.requests = [sent[i] for i in by_end]
        self.sent_at = by_end  # each request's place in the order of sending
        self.history, self.losses = history, losses
        self.graph = Precedence([request.begin for request in self.requests], [request.end for request in self.requests])
        self.writers: dict[str, Writers] = defaultdict(Writers)
        for number in sorted(range(len(sent)), key=lambda n: self.requests[n].begin):
            for key, value in last_writes(self.requests[number]).items():
                self.writers[key].append(number, value, self.requests)
        self.inferred: dict[tuple[int, int], Choice] = {}  # the edges of rule 3
        self.anomalies: dict[int, Anomaly] = {}

    def run(self) -> list[Anomaly]:
        self.order_connections()
        reads, misses = self.match_reads()
        choices = [choice for read in reads for choice in self.open_choices(*read)]
        while True:
            before = len(self.inferred), len(misses)
            choices = [choice for choice in choices if not self.decide(choice)]
            ambiguous = []
            for key, reader in misses:
                if len(sources := self.sources_of_miss(key, reader)) > 1:
                    ambiguous.append((key, reader))
                elif sources and self.order_read(self.writers[key].numbers[sources[0]], reader, is_miss=True):
                    choices += self.open_choices(key, sources[0], reader)
            misses = ambiguous
            if before == (len(self.inferred), len(misses)):
                return [self.anomalies[number] for number in sorted(self.anomalies)]

    # ---- the rules ----

    def order_connections(self) -> None:
        latest: dict[str, int] = {}
        for number in sorted(range(1, len(self.requests)), key=self.sent_at.__getitem__):
            request = self.requests[number]
            if (previous := latest.get(request.connection)) is not None:
                assert not self.graph.precedes(number, previous), f"this is not in the order of sending: {request}"
                self.graph.add(previous, number)
            if request.outcome is Outcome.DONE:
                latest[request.connection] = number

    def match_reads(self) -> tuple[list[tuple[str, int, int]], list[tuple[str, int]]]:
        """Applies rule 2. Returns the key, the writer's position and the reader of each read, and the misses to judge."""
        reads, misses, strays = [], [], []
        doubtful: dict[str, float] = {}  # from this time on, a delete with an unknown outcome explains every miss
        in_use: dict[str, float] = {}  # a write that has failed may delete the old value, so it counts, too
        for request in self.history:
            for key, value in last_writes(request).items():
                in_use[key] = min(in_use.get(key, math.inf), request.begin)
                if value is None and request.outcome is Outcome.UNKNOWN:
                    doubtful[key] = min(doubtful.get(key, math.inf), request.begin)
        for reader, request in enumerate(self.requests):
            own: dict[str, int | None] = {}
            for writes, key, value in request.accesses:
                if writes:
                    own[key] = value
                elif value is None and overlaps(self.losses, in_use.get(key, math.inf), request.end):
                    continue
                elif key in own:
                    if own[key] != value:
                        self.report(reader, "a request does not see its own write", [Step(request)])
                elif value is None:
                    if request.end < doubtful.get(key, math.inf):
                        misses.append((key, reader))
                elif (position := self.writers[key].by_value.get(value)) is None:
                    strays.append((Access(True, key, value), reader))
                elif self.order_read(self.writers[key].numbers[position], reader):
                    reads.append((key, position, reader))
        self.report_strays(strays)
        return reads, misses

    def order_read(self, writer: int, reader: int, is_miss: bool = False) -> bool:
        if writer == reader or self.graph.precedes(reader, writer):
            self.report_cycle(reader, reader, writer, self.why_known(writer, reader), [])
            return False
        self.graph.add(writer, reader, is_inferred=is_miss)
        return True

    def open_choices(self, key: str, position: int, reader: int) -> Iterator[Choice]:
        """Applies rule 3 to the rivals that real time does not exclude. Yields those that may still be on either side."""
        writers = self.writers[key]
        writer = writers.numbers[position]
        for rival in writers.since(position, self.requests[reader].end):
            if reader in self.anomalies:
                return
            if rival != writer and rival != reader and not self.decide(choice := (key, writer, reader, rival)):
                yield choice

    def decide(self, choice: Choice) -> bool:
        _, writer, reader, rival = choice
        precedes = self.graph.precedes
        if precedes(rival, writer) or precedes(reader, rival) or reader in self.anomalies:
            return True
        after_write, before_read = precedes(writer, rival), precedes(rival, reader)
        if after_write and before_read:
            self.report_cycle(reader, rival, reader, self.why_inferred(reader, choice), [(writer, rival)])
        elif after_write or before_read:
            edge = (reader, rival) if after_write else (rival, writer)
            self.inferred[edge] = choice
            self.graph.add(*edge, is_inferred=True)
        return after_write or before_read

    def sources_of_miss(self, key: str, reader: int) -> list[int]:
        """Returns the positions of the deletes that this miss may have seen. If there is none, it reports an anomaly."""
        writers, request, precedes = self.writers[key], self.requests[reader], self.graph.precedes
        position = bisect_right(writers.begins, request.begin) - 1
        while not precedes(writers.numbers[position], reader):
            position -= 1
        near = [writer for writer in writers.since(position, request.end) if writer != reader]
        earlier = [writer for writer in near if precedes(writer, reader)]

        def is_visible(writer: int) -> bool:
            return not precedes(reader, writer) and not any(precedes(writer, other) for other in earlier)

        sources = [writers.deletes[writer] for writer in near if writer in writers.deletes and is_visible(writer)]
        if not sources:
            visible = list(filter(is_visible, earlier))
            premises = [(reader, delete) if precedes(reader, delete) else
                        (delete, next(writer for writer in visible if precedes(delete, writer)))
                        for delete in near if delete in writers.deletes]
            self.report_cycle(reader, visible[0], reader, f"misses {key} without a later delete, so it ran before", premises)
        return sources

    # ---- the reports ----

    def report(self, reader: int, kind: str, steps: list[Step], evidence: Iterable[list[Step]] = ()) -> None:
        self.anomalies.setdefault(reader, Anomaly(kind, steps, list(evidence)))

    def report_strays(self, strays: list[tuple[Access, int]]) -> None:
        """Reports the reads of values that no request has left behind."""
        wanted = {write for write, _ in strays}
        origins = {access: request for request in self.history if wanted for access in request.accesses if access in wanted}
        for write, reader in strays:
            steps = [Step(self.requests[reader])]
            if (origin := origins.get(write)) is None:
                self.report(reader, "a value that was never written", steps)
            else:
                kind = "a value of a refused request" if origin.outcome is Outcome.REFUSED else "an intermediate value"
                self.report(reader, kind, [Step(origin, f"wrote {write.key}={write.value}, which was read by"), *steps])

    def report_cycle(self, reader: int, first: int, last: int, why: str, premises: list[tuple[int, int]]) -> None:
        """`why` says why `last` precedes `first`. It relies on the order of the pairs in `premises`."""
        steps = self.steps(first, last, premises)[:-1]
        evidence: list[list[Step]] = []
        explained = {(first, last)}
        while premises and len(evidence) < EVIDENCE_MAX:
            if (pair := premises.pop(0)) not in explained and pair[0] != START:
                explained.add(pair)
                evidence.append(self.steps(*pair, premises))
        reasons = {step.why for path in (steps, *evidence) for step in path}
        kind = ("a cycle with the order of a connection" if SAME_CONNECTION in reasons else
                "a cycle with real time" if REAL_TIME in reasons else "a cycle of reads and writes")
        self.report(reader, kind, [*steps, Step(self.requests[last], why)], evidence)

    def steps(self, first: int, last: int, premises: list[tuple[int, int]]) -> list[Step]:
        """Explains why `first` precedes `last`, in as few steps as it can. Adds to `premises` what they rely on."""
        path, steps, at = self.graph.path(first, last), [], 0
        while at < len(path) - 1:
            for ahead in range(len(path) - 1, at, -1):
                if why := self.why_known(path[at], path[ahead]):
                    break
            else:
                why = "is the only delete that explains a miss of"
                if choice := self.inferred.get((path[at], path[ahead])):
                    _, writer, reader, rival = choice
                    why = self.why_inferred(path[at], choice)
                    premises.append((writer, rival) if path[at] == reader else (rival, reader))
            steps.append(Step(self.requests[path[at]], why))
            at = ahead
        return [*steps, Step(self.requests[path[-1]])]

    def why_known(self, first: int, second: int) -> str:
        one, other = self.requests[first], self.requests[second]
        for key, value in last_writes(one).items():
            if value is not None and Access(False, key, value) in other.accesses:
                return f"wrote {key}={value}, which was read by"
        if one.end < other.begin:
            return REAL_TIME
        is_earlier = one.outcome is Outcome.DONE and self.sent_at[first] < self.sent_at[second]
        return SAME_CONNECTION if one.connection == other.connection and is_earlier else ""

    def why_inferred(self, first: int, choice: Choice) -> str:
        key, writer, reader, _ = choice
        seen = Access(False, key, last_writes(self.requests[writer]).get(key))
        if first == reader:
            return f"{seen}, so it ran before the later write of {key} by"
        return f"precedes a request of {self.requests[reader].connection} that {seen}, so its {key} was overwritten by"
