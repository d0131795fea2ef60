"""rows.py - what a row of the sweep is, and the sizes and values that rows share."""
import json
import random
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from targets import Requests, Target, blocks_of, encode

PIPELINE, PIPELINE_BYTES = 256, 256 << 10
DISTINCT = 4096  # after so many units, a row repeats them
SINGLE_CLIENTS = 20

# A session prepares a server, yields a function, and cleans up. The function prepares n units of work, and returns
# the function to time.
Prepare = Callable[[int], Callable[[], object]]
Session = Callable[[Target], Iterator[Prepare]]


class Refused(Exception):
    """The server has replied with an error."""


@dataclass
class Row:
    """A row leaves its data as it was, or restores it in `before`.

    make     returns the i-th unit of work: one request, or a list
    before   returns the requests that prepare n units. They are not timed
    units    a fixed number of units for each round. By default, there are as many as fill the time
    session  replaces `make` in rows that need several connections, or the server's replies
    singly   twenty clients send one request each. True if all replies have the same length, or else how they end
    fails    errors are expected
    common   many applications send this request"""
    name: str
    make: Callable[..., Requests] = lambda i: b""
    before: Callable[[int], Iterable[Requests]] | None = None
    units: int = 0
    protocol: str = "resp"
    session: Session | None = None
    singly: bool | bytes = False
    fails: bool = False
    common: bool = False
    encoded: list[bytes] = field(default_factory=list)

    def first(self, count: int) -> list[bytes]:
        distinct = count if self.before else min(count, DISTINCT)
        self.encoded += [encode(self.make(i)) for i in range(len(self.encoded), distinct)]
        return (self.encoded[:distinct] * (count // distinct + 1))[:count]

    def requests(self, server: Target) -> Iterator[Prepare]:
        """The session of a row that has `make`."""
        link, sample = server.links[self.protocol], self.make(0)

        def reset(count: int) -> None:
            if self.before:
                link.load(blocks_of(self.before(count)))

        reset(1)
        reply = link.ask(sample)
        is_error = {"resp": False, "text": b"ERROR" in reply, "binary": reply[7:8] > b"\1"}  # the server counts those of RESP
        if is_error[self.protocol] and not self.fails:
            raise Refused(reply[:80])
        depth = max(1, min(PIPELINE // (len(sample) if isinstance(sample, list) else 1),
                           PIPELINE_BYTES // (len(reply) + len(encode(sample)))))
        clients = [server.connect(self.protocol) for _ in range(SINGLE_CLIENTS if self.singly else 0)]
        reply_length = len(reply) - len(link.ask(b""))

        def one_by_one(units: list[bytes]) -> None:
            for at in range(0, len(units), len(clients)):
                turn = list(zip(clients, units[at:at + len(clients)]))
                for client, unit in turn:
                    client.send(unit)
                for client, _ in turn:
                    client.receive(self.singly) if isinstance(self.singly, bytes) else client.skip(reply_length)

        def prepare(count: int) -> Callable[[], None]:
            reset(count)
            units = self.first(count)
            if self.singly:
                return lambda: one_by_one(units)
            blocks = [b"".join(units[at:at + depth]) for at in range(0, count, depth)]
            return lambda: link.load(blocks)

        yield prepare
        for client in clients:
            client.close()


class Size:
    """`keys` keys with `n` members or bytes each. Each seed but 0 changes `n` by up to 40%."""

    def __init__(self, label: str, n: int, keys: int, seed: int) -> None:
        self.label, self.keys, self.seed = label, keys, seed
        self.n = self.vary(n)

    def vary(self, n: int) -> int:
        return max(2, int(n * random.Random(f"{self.seed} {n}").uniform(0.6, 1.4))) if self.seed else n

    def key(self, i: int, kind: str = "k") -> str:
        return f"app:{kind}:{i % self.keys}"

    def some(self, i: int) -> int:
        return (i * 2654435761 >> 7) % self.n

    def member(self, i: int) -> str:
        return f"member:{self.some(i)}"

    def fill(self, verb: str, words: Callable[[int], Iterable[object]], kind: str = "k", shift: int = 0) -> Iterator[Requests]:
        for k in range(self.keys):
            for at in range(0, self.n, 1000):
                yield (verb, self.key(k, kind), *[w for j in range(at, min(at + 1000, self.n)) for w in words(j + shift * k)])


Shape = tuple[str, int, int]  # the arguments of Size
SMALL, MEDIUM, LARGE, HUGE = ("small", 10, 200), ("medium", 100, 50), ("large", 50000, 2), ("huge", 1000000, 1)
BYTES = ("100 B", 100, 1000), ("4 KB", 4000, 200), ("30 KB", 30000, 50), ("150 KB", 150000, 20), ("1 MB", 1000000, 4)

# A group yields a function that returns the requests which store its data, and then its rows.
Rows = Iterator[Any]
Group = Callable[[Size], Rows]
GROUPS: list[tuple[str, Group, Shape]] = []


def group(name: str, *shapes: Shape) -> Callable[[Group], None]:
    return lambda function: GROUPS.extend((name, function, shape) for shape in shapes or [("", 1, 1)])


WORDS = "the order customer price shipping address product review status pending active title body created updated".split()


def document(i: int, length: int) -> bytes:
    """Returns JSON of about this length."""
    r = random.Random(i)
    items = [{"id": r.randrange(10**6), "name": " ".join(r.choices(WORDS, k=3)), "price": r.randrange(10000) / 100,
              "active": r.random() < 0.5, "tags": r.choices(WORDS, k=2), "ref": "%08x" % r.getrandbits(32)}
             for _ in range(length // 110 + 1)]
    return json.dumps({"id": i, "attempts": 0, "items": items}, separators=(",", ":")).encode()


def noise(length: int, seed: int = 1) -> bytes:
    return random.Random(seed).randbytes(length)


def copies(z: Size, count: int, *write: object) -> list[Requests]:
    """Corral copies a large value only at the first write."""
    return [request for j in range(count)
            for request in (("COPY", z.key(0), f"new:{j}", "REPLACE"), (write[0], f"new:{j}", *write[1:]))]


def whole_key(z: Size, *write: object) -> Rows:
    """Yields the rows that treat the value of z.key() as a whole."""
    def restore(server: Target) -> Iterator[Prepare]:
        request = encode(("RESTORE", "copy", 0, server.link.bulk("DUMP", z.key(0)), "REPLACE"))
        yield lambda n: lambda: server.link.load([request * min(n - at, 50) for at in range(0, n, 50)])

    yield Row("COPY, a write", lambda i: copies(z, 1, *write))
    yield Row("RENAME and back", lambda i: [("RENAME", z.key(i), "other"), ("RENAME", "other", z.key(i))])
    yield Row("EXPIRE, PERSIST", lambda i: [("EXPIRE", z.key(i), 5000), ("PERSIST", z.key(i))])
    yield Row("MEMORY USAGE", lambda i: ("MEMORY", "USAGE", z.key(i)))
    yield Row("DUMP", lambda i: ("DUMP", z.key(i)))
    yield Row("RESTORE", session=restore)


def each(*units: Requests) -> Rows:
    """Yields a row for each unit of work that is always the same, and names it after its commands."""
    for unit in units:
        verbs = [request[0] for request in (unit if isinstance(unit, list) else [unit])]
        yield Row(", ".join(verbs), lambda i, unit=unit: unit)


def scan(head: tuple[object, ...], tail: tuple[object, ...], db: int = 0) -> Session:
    """One unit is a whole scan."""
    def session(server: Target) -> Iterator[Prepare]:
        server.link.ask([("SELECT", db), ("MSET", "a", 1, "b", 2, "c", 3)])
        requests: list[bytes] = []
        cursor = b"0"
        while not requests or cursor != b"0":
            requests.append(encode((*head, cursor, *tail)))
            cursor = server.link.ask(requests[-1]).split(b"\r\n", 3)[2]
        step = 1 if "COUNT" in tail else 64
        blocks = [b"".join(requests[at:at + step]) for at in range(0, len(requests), step)]
        yield lambda n: lambda: server.link.load(blocks * n)
        server.link.ask(("SELECT", 0))

    return session
