#!/usr/bin/env python3
"""size.py - does ten times the size cost more per request?

Exits with 1 if a ratio is above 1.5, if a client has waited for more than 20 ms of a worker's CPU time, or if a cluster
drops fewer than 10,000 tags a second."""
import argparse
import contextlib
import dataclasses
import itertools
import os
import random
import selectors
import sys
import time
from pathlib import Path
from typing import Callable, Iterator, Sequence

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.client import Client  # noqa: E402
from lib.resp import encode  # noqa: E402
from lib.servers import Cluster, Corral  # noqa: E402

RATIO_MAX, STALL_MAX_MS, TAGS_MIN = 1.5, 20, 10000
BYTES_PER_KEY, NODE_BYTES = 81, 6 << 20
STEPS_PER_SECOND, READS_PER_STEP = 200, 80
NAMES_PER_KEY = 1.25  # the application uses more keys than the node can hold
BLOCK, PIPELINE = 1000, 250

Word = bytes | str | int


class Node:
    def __init__(self, server: Corral) -> None:
        self.pid, self.port, self.client, self.stall_ms = server.pid, server.port, Client(server.port), 0.0

    def cpu(self) -> float:
        """The CPU time of all its threads in seconds, according to the kernel."""
        return time.clock_gettime(~self.pid << 3 | 2)

    def worker_cpu(self) -> float:
        """The same for its only worker, which is the main thread."""
        with open("/proc/%d/schedstat" % self.pid) as times:
            return int(times.read().split()[0]) / 1e9

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        before = self.worker_cpu()
        yield
        self.stall_ms = max(self.stall_ms, (self.worker_cpu() - before) * 1000)

    def ask(self, requests: list[bytes]) -> list[object]:
        data = b"".join(requests)
        with self.waiting():
            self.client.socket.sendall(data)
            self.client.file.peek(1)
        with self.waiting():
            return self.client.receive(len(requests))

    def repeat(self, request: Callable[[bytes], bytes], count: int) -> None:
        """Sends the request for the first numbers, without decoding the replies."""
        blocks = [b"".join(request(b"######%03d" % i) for i in range(first, first + PIPELINE)) + encode("ECHO", "~end~")
                  for first in range(0, BLOCK, PIPELINE)]
        for number, block in itertools.product(range(count // BLOCK), blocks):
            data, replies = block.replace(b"######", b"%06d" % number), b"\n"
            with self.waiting():
                self.client.socket.sendall(data)
                while b"~end~\r\n" not in replies:
                    replies += self.client.file.read1() or sys.exit("size.py: a node has ended")
            if b"\n-" in replies:
                sys.exit("size.py: %r" % replies[replies.index(b"\n-"):][:100])


# ---- CPU time per request ----


@dataclasses.dataclass
class Row:
    name: str
    title: str
    options: Sequence[Word] = ()
    tags: bool = False
    ttls: bool = False
    tracks: bool = False
    sessions: bool = False
    drops_per_second: int = 0


ROWS = [
    Row("plain", "none"),
    Row("tags", "tags, 1 `INVALIDATE TAG` a second", tags=True, drops_per_second=1),
    Row("many-tags", "tags, 1,000 a second", tags=True, drops_per_second=1000),
    Row("prefixes", "100 `INVALIDATE PREFIX` a second", drops_per_second=100),
    Row("ttls", "TTLs, 1,000 keys expire each second", ttls=True),
    Row("tracking", "tracking", tracks=True),
    Row("tracked-tags", "tracking and tags, 1 a second", tracks=True, tags=True, drops_per_second=1),
    Row("rules", "rules: `herd-protect 'page:*'`", ["--herd-protect", "page:*"]),
    Row("keep", "`keep`, for a tenth of the keys", ["--keep", "session:*"], sessions=True),
]


class Application:
    """Reads random pages, and stores those that are missing."""

    def __init__(self, node: Node, row: Row, keys: int) -> None:
        self.node, self.row, self.keys = node, row, keys
        self.random, self.requests = random.Random(1), 0
        self.value = b"v" * (50 - 12 * row.tags - 4 * row.ttls)  # so all items have the same size

    def store(self, number: bytes) -> bytes:
        ttl: list[Word] = ["PX", self.random.randrange(self.keys) + 1] if self.row.ttls else []
        return encode("SET", b"page:" + number, self.value, *ttl, *([b"TAGS", b"product:" + number] * self.row.tags))

    def store_session(self, number: bytes) -> bytes:
        return encode("SET", b"session:" + number, b"s" * self.random.randrange(30, 60))

    def fill(self) -> None:
        if self.row.sessions:
            self.node.repeat(self.store_session, self.keys // 10)
        self.node.repeat(self.store, int(self.keys * NAMES_PER_KEY))
        if self.node.client.info()["evicted_keys"] == "0":
            sys.exit("size.py: the node is not full")

    def begin_tracking(self) -> None:
        self.node.client("HELLO", 3)
        self.node.client("CLIENT", "TRACKING", "ON")
        self.node.repeat(lambda number: encode("EXISTS", b"page:" + number), self.keys // 10)

    def pick(self, share: float = NAMES_PER_KEY) -> bytes:
        return b"%09d" % self.random.randrange(int(self.keys * share))

    def drop(self) -> bytes:
        if self.row.tags:
            return encode("INVALIDATE", "TAG", b"product:" + self.pick())
        return encode("INVALIDATE", "PREFIX", b"page:" + self.pick()[:-1])

    def step(self, step: int) -> None:
        numbers = [self.pick() for _ in range(READS_PER_STEP)]
        values = self.node.ask([encode("GET", b"page:" + number) for number in numbers])
        writes = [self.store(number) for number, value in zip(numbers, values) if value is None]
        writes += [self.store_session(self.pick(0.1)) for _ in range(8 * self.row.sessions)]
        rate = self.row.drops_per_second
        writes += [self.drop() for _ in range((step + 1) * rate // STEPS_PER_SECOND - step * rate // STEPS_PER_SECOND)]
        if writes:
            self.node.ask(writes)
        self.requests += len(numbers) + len(writes)


def share_one_core(stack: contextlib.ExitStack, nodes: list[Node]) -> None:
    """The client interrupts the nodes as soon as its reply is there. So later background work is not taken for a stall."""
    cores = os.sched_getaffinity(0)
    stack.callback(os.sched_setaffinity, 0, cores)
    os.sched_setaffinity(0, [max(cores)])
    for thread in (int(name) for node in nodes for name in os.listdir("/proc/%d/task" % node.pid)):
        os.sched_setaffinity(thread, [max(cores)])
        os.sched_setscheduler(thread, os.SCHED_IDLE, os.sched_param(0))


def compare(row: Row, args: argparse.Namespace) -> bool:
    """Both nodes get their requests at the same time, so that other load on the machine affects both."""
    with contextlib.ExitStack() as stack:
        apps = []
        for keys in args.keys, args.keys // 10:
            server = Corral("--maxmemory", keys * BYTES_PER_KEY + NODE_BYTES, *row.options, program=args.bin + "/corrald")
            apps.append(Application(Node(stack.enter_context(server)), row, keys))
        share_one_core(stack, [app.node for app in apps])
        for app in apps:
            app.fill()
            if row.tracks:
                app.begin_tracking()
        began, before = time.monotonic(), [app.node.cpu() for app in apps]
        for step in range(args.seconds * STEPS_PER_SECOND):
            for app in apps[::1 if step % 2 else -1]:
                app.step(step)
            time.sleep(max(0, began + (step + 1) / STEPS_PER_SECOND - time.monotonic()))
        large, small = [(app.node.cpu() - cpu) / app.requests * 1e6 for app, cpu in zip(apps, before)]
        held = " and ".join("%.2f" % (app.node.client("DBSIZE") / 1e6) for app in apps[::-1])
        stall_ms = max(app.node.stall_ms for app in apps)
    print("| %s | %s | %.2f us | %.2f us | %.2f | %.0f ms |" % (row.title, held, small, large, large / small, stall_ms),
          flush=True)
    return large / small <= RATIO_MAX and stall_ms <= STALL_MAX_MS


# ---- tags per second ----


def drop_tags(nodes: list[Node], clients: int, at_once: int, seconds: int) -> tuple[int, float]:
    """Each client waits for its reply. Returns how many tags were dropped in all, and per second at the end."""
    tags, selector, sent = itertools.count(), selectors.DefaultSelector(), 0

    def send(client: Client) -> None:
        client.socket.sendall(encode("INVALIDATE", "TAG", *(b"product:%09d" % next(tags) for _ in range(at_once))))

    for i in range(clients):
        client = Client(nodes[i % len(nodes)].port)
        selector.register(client.socket, selectors.EVENT_READ, client)
        send(client)
    began = time.monotonic()
    while selector.get_map():
        for key, _ in selector.select():
            key.data.receive(1)
            elapsed = time.monotonic() - began
            sent += at_once * (seconds / 3 < elapsed <= seconds)
            if elapsed <= seconds:
                send(key.data)
            else:
                selector.unregister(key.fileobj)
    return next(tags), sent / (seconds * 2 / 3)


def count_tags(title: str, options: Sequence[Word], args: argparse.Namespace) -> bool:
    """The first third does not count, because the nodes still have room for names."""
    keys, rates = 1000 * BLOCK, []
    for clients, at_once in (50, 1), (1, 100):
        with Cluster(3, "--maxmemory", "256mb", "--cluster-config-file", "", *options, program=args.bin + "/corrald") as cluster:
            nodes = [Node(server) for server in cluster.nodes]
            nodes[0].repeat(lambda n: encode("SET", b"page:" + n, "v" * 50, "TAGS", b"product:" + n), keys // 2)
            dropped, rate = drop_tags(nodes, clients, at_once, 3 * args.seconds // 2)
            sample = random.sample(range(keys // 2), BLOCK)
            if nodes[1].ask([encode("EXISTS", b"page:%09d" % n) for n in sample]) != [int(n >= dropped) for n in sample]:
                sys.exit("size.py: the wrong keys were dropped")
            rates.append(rate)
    print("| %s | %s |" % (title, " | ".join("{:,.0f}".format(round(rate, -1)) for rate in rates)), flush=True)
    return min(rates) >= TAGS_MIN


CLUSTERS: dict[str, tuple[str, list[Word]]] = {
    "cluster": ("a cache", []),
    "standby": ("all keys kept, `standby yes`", ["--keep", "page:*", "--standby", "yes"]),
}


def main() -> int:
    names = [row.name for row in ROWS] + list(CLUSTERS)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", help="only these of: " + ", ".join(names))
    parser.add_argument("--bin", default=os.path.join(os.path.dirname(__file__), "..", "bin"), help="where corrald is")
    parser.add_argument("--keys", type=int, default=7000000, help="of the large node")
    parser.add_argument("--seconds", type=int, default=12, help="for each row")
    args = parser.parse_args()
    if not set(args.rows) <= set(names):
        parser.error("the rows are " + ", ".join(names))
    chosen, results = args.rows or names, []
    if rows := [row for row in ROWS if row.name in chosen]:
        print("| Feature | Million keys | Small node | Large node | Ratio | Longest stall |\n|---|---|---|---|---|---|")
        results += [compare(row, args) for row in rows]
    if clusters := [CLUSTERS[name] for name in CLUSTERS if name in chosen]:
        print("\n| Three nodes | 50 clients, one tag at a time | One client, 100 tags at a time |\n|---|---|---|")
        results += [count_tags(title, options, args) for title, options in clusters]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
