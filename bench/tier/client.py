"""client.py - a typical memcached client: it hashes keys to servers, leaves failed servers out, and repeats no request."""
import enum
import errno
import hashlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from select import EPOLLIN, EPOLLOUT

from lib.resp import Decoder, Incomplete, encode, info_fields
from tasks import Loop, Task

MEMCACHED_PORT, RESP_PORT = 11211, 6379
TIMEOUT_S = 0.5
PROBE_S = 1
POOL_SIZE = 16


class Status(enum.Enum):
    OK, MISS, ERROR, CLOSED, TIMEOUT = range(5)


Reply = bytes | Status
FAILURES = Status.ERROR, Status.CLOSED, Status.TIMEOUT


def get(key: int) -> bytes:
    return b"get k:%d\r\n" % key


def store(key: int, value: bytes) -> bytes:
    return b"set k:%d 0 3600 %d\r\n%s\r\n" % (key, len(value), value)


def delete(key: int) -> bytes:
    return b"delete k:%d\r\n" % key


def parse_memcached(data: bytes, at: int) -> tuple[Reply, int]:
    if (end := data.find(b"\r\n", at)) < 0:
        raise Incomplete
    line, at = data[at:end], end + 2
    if not line.startswith(b"VALUE"):
        return Status.MISS if line == b"END" else Status.ERROR if b"ERROR" in line else Status.OK, at
    length = int(line.split()[3])
    if len(data) < (end := at + length + len(b"\r\nEND\r\n")):
        raise Incomplete
    return data[at:at + length], end


class Client:
    def __init__(self, loop: Loop, nodes: Iterable[int]) -> None:
        self.loop, self.world = loop, loop.world
        self.pools: dict[tuple[int, int], list[int]] = defaultdict(list)
        self.failed: set[int] = set()
        self.reads: Counter[int] = Counter()  # of each node
        self.late_reads: Counter[int] = Counter()  # without a value or a miss in time
        self.use(nodes)

    def use(self, nodes: Iterable[int]) -> None:
        self.nodes = list(nodes)
        self.orders: dict[int, list[int]] = {}

    def node_of(self, key: int) -> int | None:
        """Rendezvous hashing among the nodes that have not failed."""
        if key not in self.orders:
            ranks = hashlib.sha512(b"%d" % key).digest()
            self.orders[key] = sorted(self.nodes, key=lambda node: ranks[2 * node:2 * node + 2])
        for node in self.orders[key]:
            if node not in self.failed:
                return node
        return None

    def exchange(self, fd: int, port: int, request: bytes, count: int, deadline: float) -> Task[list[Reply] | Status]:
        while request:
            if (sent := self.world.send(fd, request)) >= 0:
                request = request[sent:]
            elif sent != -errno.EAGAIN:
                return Status.CLOSED
            elif not (yield fd, EPOLLOUT, deadline):
                return Status.TIMEOUT
        replies: list[Reply] = []
        data, at = b"", 0
        while (yield fd, EPOLLIN, deadline):
            if (more := self.world.receive(fd)) == b"":
                return Status.CLOSED
            data, at = data[at:] + (more or b""), 0
            try:
                while len(replies) < count:
                    reply, at = parse_memcached(data, at) if port == MEMCACHED_PORT else Decoder().parse(data, at)
                    replies.append(reply)
            except Incomplete:
                continue
            return replies
        return Status.TIMEOUT

    def talk(self, node: int, request: bytes, count: int = 1, seconds: float = TIMEOUT_S,
             port: int = MEMCACHED_PORT) -> Task[list[Reply]]:
        """If the server has closed a pooled connection, takes the next one."""
        pool, deadline = self.pools[node, port], self.world.now() + seconds
        while True:
            was_pooled = bool(pool)
            fd = pool.pop() if pool else self.world.connect(node, port)
            result = yield from self.exchange(fd, port, request, count, deadline)
            if isinstance(result, list) and len(pool) < POOL_SIZE:
                pool.append(fd)
            else:
                self.world.close(fd)
            if result is not Status.CLOSED or not was_pooled:
                return result if isinstance(result, list) else [result] * count

    def call(self, key: int, request: bytes) -> Task[Reply]:
        """Goes on to the next node only if one refuses the connection."""
        while node := self.node_of(key):
            [reply] = yield from self.talk(node, request)
            if request.startswith(b"get"):
                self.reads[node] += 1
                self.late_reads[node] += reply in FAILURES
            if reply is not Status.CLOSED and reply is not Status.TIMEOUT:
                return reply
            if node not in self.failed:
                self.failed.add(node)
                self.loop.spawn(self.probe(node))
            if reply is Status.TIMEOUT:
                break
        return Status.ERROR

    def answers(self, node: int) -> Task[bool]:
        return (yield from self.talk(node, b"version\r\n")) == [Status.OK]

    def probe(self, node: int) -> Task[None]:
        while node in self.failed:
            yield PROBE_S
            if (yield from self.answers(node)):
                self.failed.remove(node)

    def pipeline(self, keys: Iterable[int], request: Callable[[int], bytes]) -> Task[dict[int, Reply]]:
        groups: dict[int | None, list[int]] = defaultdict(list)
        for key in keys:
            groups[self.node_of(key)].append(key)
        replies: dict[int, Reply] = dict.fromkeys(groups[None], Status.ERROR)
        for node, some in groups.items():
            if node:
                replies.update(zip(some, (yield from self.talk(node, b"".join(map(request, some)), len(some), 30))))
        return replies

    def cluster_info(self, node: int) -> Task[dict[str, str]]:
        [reply] = yield from self.talk(node, encode("INFO", "cluster"), port=RESP_PORT)
        return info_fields(reply.decode()) if isinstance(reply, bytes) else {}
