"""clients.py - concurrent clients that send the forms to real servers, and record the history."""
import itertools
import random
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any, NamedTuple

from lib.client import Client, MemcachedClient
from lib.resp import ReplyError, encode_all

from .forms import Command, Maker, Words
from .history import Access, Outcome, Request

FORMS = ("plain", "multi-key", "pipeline", "noreply", "multi", "watch", "script", "undeclared")
# Keys change often, because a cluster soon gathers hot keys at the joint node, where their order is easy to keep.
REQUESTS_PER_KEY_SET = 400


class Workload(NamedTuple):
    forms: Sequence[str]
    prefix: str
    requests: int
    clients: int
    keys: int
    depth: int
    value_bytes: int
    seed: int


class Planned(NamedTuple):
    form: str
    commands: list[Command]
    words: list[Words]
    watched: Sequence[Access] = ()


class Recorder:
    """One client. It has a connection for each protocol that it uses."""

    def __init__(self, name: str, maker: Maker, resp: Client, memcached: MemcachedClient | None, start: float) -> None:
        self.name, self.maker, self.resp, self.memcached, self.start = name, maker, resp, memcached, start
        self.history: list[Request] = []
        self.errors: list[str] = []

    def now(self) -> float:
        return time.monotonic() - self.start

    def step(self, workload: Workload, keys: Sequence[str]) -> None:
        """Sends one request or pipeline. A pipeline mixes the other forms, and every form meets plain commands."""
        choose = self.maker.random.choice
        form, depth = choose([*workload.forms] * 3 + ["plain"]), self.maker.random.randint(2, workload.depth)
        if form == "noreply":
            self.send_noreply([self.maker.memcached(keys) for _ in range(depth)])
        elif form == "watch":
            self.watch(keys)
        elif form == "pipeline":
            inner = [other for other in workload.forms if other not in ("pipeline", "noreply", "watch")] * 3 + ["plain"]
            self.send([self.plan(choose(inner), keys) for _ in range(depth)])
        else:
            self.send([self.plan(form, keys)])

    def plan(self, form: str, keys: Sequence[str]) -> Planned:
        maker = self.maker
        if form in ("plain", "multi-key"):
            command = maker.plain(keys) if form == "plain" else maker.multi_key(keys)
            return Planned(form, [command], [maker.words(command)])
        commands = maker.several(keys)
        if form == "multi":
            if maker.random.random() < 0.2:
                commands[0] = maker.multi_key(keys)
            return Planned(form, commands, maker.transaction(commands))
        declared = len(commands) if form == "script" else maker.random.randrange(len(commands))
        return Planned(form, commands, [maker.script(commands, declared)])

    def watch(self, keys: Sequence[str]) -> None:
        """If EXEC succeeds, the watched keys still had the values that the client read. So these count as its reads."""
        reads = [Command("GET", [key], 0) for key in self.maker.random.sample(keys, self.maker.random.randint(1, 2))]
        if isinstance(reply := self.resp("WATCH", *(read.keys[0] for read in reads)), ReplyError):
            self.errors.append(f"watch: {reply}")
            self.resp("UNWATCH")
            return
        for read in reads:
            self.send([Planned("plain", [read], [self.maker.words(read)])])
        watched = [access for request in self.history[-len(reads):] for access in request.accesses]
        commands = self.maker.several(keys)
        self.send([Planned("watch", commands, self.maker.transaction(commands), watched)])

    def send(self, batch: list[Planned]) -> None:
        data = encode_all(words for planned in batch for words in planned.words)
        begin = self.now()
        self.resp.socket.sendall(data)
        for planned in batch:
            reply = self.resp.receive(len(planned.words))[-1]
            end = self.now()
            outcome, accesses = self.interpret(planned, reply)
            form = planned.form + " in a pipeline" * (len(batch) > 1)
            self.history.append(Request(self.name, begin, end, tuple(accesses), form, outcome))

    def interpret(self, planned: Planned, reply: Any) -> tuple[Outcome, list[Access]]:
        self.errors += [f"{planned.form}: {error}" for error in self.resp.errors[:1]]
        if self.resp.errors or (planned.form == "watch" and reply is None):
            writes = [access for command in planned.commands for access in command.writes()]
            return Outcome.UNKNOWN if self.resp.errors else Outcome.REFUSED, writes
        replies = [reply] if planned.form in ("plain", "multi-key") else reply
        return Outcome.DONE, [*planned.watched, *(access for command, part in zip(planned.commands, replies, strict=True)
                                                  for access in command.accesses(part))]

    def send_noreply(self, commands: list[Command]) -> None:
        """The last command becomes a read, so that its reply confirms the writes."""
        assert self.memcached
        commands[-1] = commands[-1]._replace(name="GET")
        data = b"".join(map(self.maker.noreply, commands))
        begin = self.now()
        self.memcached.socket.sendall(data)
        unconfirmed = []
        for command in commands:
            if command.name != "GET":
                unconfirmed.append(command.writes())
                continue
            lines = self.memcached.read().split(b"\r\n")
            end = self.now()
            if lines[-1] != b"END":
                raise ReplyError(f"{self.name} cannot match this reply to a request: {lines[-1]!r}")
            for accesses in [*unconfirmed, command.accesses(lines[1] if len(lines) > 1 else None)]:
                self.history.append(Request(self.name + " (memcached)", begin, end, tuple(accesses), "noreply"))
            unconfirmed = []


def record(workload: Workload, ports: Sequence[int], memcache_ports: Sequence[int]) -> tuple[list[Request], list[str]]:
    """Spreads the clients over the nodes. Returns the history, and the error replies."""
    def run(recorder: Recorder) -> None:
        while (sent := sum(len(other.history) for other in recorders)) < workload.requests:
            recorder.step(workload, [f"{workload.prefix}{sent // REQUESTS_PER_KEY_SET}:{i}" for i in range(workload.keys)])

    with ExitStack() as stack, ThreadPoolExecutor(workload.clients) as pool:
        recorders, start = [], time.monotonic()
        for i in range(workload.clients):
            node = i % len(ports)
            maker = Maker(random.Random(f"{workload.seed} {i}"), itertools.count(i, workload.clients), workload.value_bytes)
            resp = stack.enter_context(Client(ports[node], raises=False))
            memcached = stack.enter_context(MemcachedClient(memcache_ports[node])) if "noreply" in workload.forms else None
            recorders.append(Recorder(f"client {i} at node {node}", maker, resp, memcached, start))
        list(pool.map(run, recorders))
    return [request for one in recorders for request in one.history], [error for one in recorders for error in one.errors]
