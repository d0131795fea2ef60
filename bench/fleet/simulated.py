"""simulated.py - clients that use their connections like the common libraries do."""
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from application import Load, Page, has_expired
from loop import Callback, Loop, RequestError, T, Task
from options import Case, Options
from servers import Server
from stores import STORES
from wire import Connection, Link, Pool, parse_memcached, parse_resp, resp

POOL_SIZE = 8
POLL_S = 0.02
FAILS_EVERY, FIRST_FAILURE = 20, 3  # of the loads of each key


class Singleflight:
    def __init__(self) -> None:
        self.waiting: dict[tuple[int, str], list[Callback]] = {}

    def run(self, process: int, key: str, work: Task[T]) -> Task[tuple[T, bool]]:
        """Returns the result of `work` and false. If the process is working on the key already, returns that result and true."""
        if (process, key) in self.waiting:
            return (yield self.waiting[process, key].append), True
        self.waiting[process, key] = []
        try:
            result = yield from work
        except RequestError as error:
            self.finish(process, key, error)
            raise
        self.finish(process, key, result)
        return result, False

    def finish(self, process: int, key: str, result: object) -> None:
        for callback in self.waiting.pop((process, key)):
            callback(result)


class SimulatedClient:
    def __init__(self, loop: Loop, options: Options, case: Case, server: Server) -> None:
        is_redis = case.server == "redis"
        store = "set" if is_redis and case.store == "memcached" else case.store
        self.shape = "shared" if is_redis and case.shape == "leases" else case.shape
        self.loop, self.checks_expiry = loop, options.checks
        self.store = STORES[store](options.nx, "DEL")
        self.writer_store = STORES[store](options.nx, "DEL" if is_redis else options.delete)
        self.ports = server.memcached_ports if store == "memcached" else server.ports
        self.parse = parse_memcached if store == "memcached" else parse_resp
        self.machines = 1 if is_redis else 250  # Redis's protected mode accepts only 127.0.0.1
        self.singleflight, self.has_failures = Singleflight(), case.query == "failing"
        self.loads: Counter[str] = Counter()
        self.links = [self.new_link(process) for process in range(options.processes)]
        self.idle_by_node = [self.links[node::case.nodes] for node in range(case.nodes)]  # only for threads

    def connect(self, process: int) -> Connection:
        source = f"127.0.0.{1 + process % self.machines}"
        return Connection(self.loop, self.ports[process % len(self.ports)], self.parse, source)

    def new_link(self, process: int) -> Link:
        if self.shape in ("pool", "fifo"):
            return Pool([self.connect(process) for _ in range(POOL_SIZE)], fifo=self.shape == "fifo")
        return self.connect(process)

    @contextmanager
    def link(self, process: int) -> Iterator[Link]:
        """A thread keeps its connection for the whole request, including the query."""
        if self.shape != "threads":
            yield self.links[process]
            return
        idle = self.idle_by_node[process % len(self.ports)]
        link = idle.pop() if idle else self.connect(process)
        try:
            yield link
        finally:
            idle.append(link)

    def get(self, process: int, key: str) -> Task[str | None]:
        with self.link(process) as link:
            return (yield from self.store.get(link, key))

    def put(self, process: int, key: str, value: str, ttl: float) -> Task[None]:
        with self.link(process) as link:
            yield from self.store.put(link, key, value, ttl)

    def delete(self, process: int, key: str) -> Task[None]:
        with self.link(process) as link:
            yield from self.writer_store.delete(link, key)

    def fetch(self, process: int, key: str, ttl: float, load: Load) -> Task[Page]:
        if self.shape == "leases":
            return (yield from self.fetch_with_lease(process, key, ttl, load))
        with self.link(process) as link:
            text = yield from self.look_up(link, key)
            if text is not None:
                return Page(text)
            fill = self.fill(link, key, ttl, load)
            if self.shape in ("merged", "locked"):
                return Page(*(yield from self.singleflight.run(process, key, fill)))
            return Page((yield from fill))

    def look_up(self, link: Link, key: str) -> Task[str | None]:
        text = yield from self.store.get(link, key)
        if self.checks_expiry and text and has_expired(text):
            yield from self.store.delete(link, key)
            return None
        return text

    def fill(self, link: Link, key: str, ttl: float, load: Load) -> Task[str]:
        if self.shape == "locked" and (found := (yield from self.look_up(link, key))) is not None:
            return found
        text = yield from load()
        self.loads[key] += 1
        if not self.has_failures or self.loads[key] % FAILS_EVERY != FIRST_FAILURE:
            yield from self.store.put(link, key, text, ttl)
        return text

    def fetch_with_lease(self, process: int, key: str, ttl: float, load: Load) -> Task[Page]:
        link = self.links[process]

        def get_lease(delay_s: float) -> Task[dict[str, Any]]:
            if delay_s:
                yield delay_s
            reply = yield from link.call(resp("GETLEASE", key))
            return dict(zip(reply[::2], reply[1::2]))

        lease, shares_poll = (yield from get_lease(0)), False
        while lease["state"] == "filling" or (lease["state"] == "granted" and shares_poll):
            lease, shares_poll = yield from self.singleflight.run(process, key, get_lease(POLL_S))
        if lease["state"] == "live":
            # Replies keep their order, so even a shared poll was sent after this read began. It must not be stale.
            return Page(lease["value"])
        text = yield from load()
        yield from link.call(resp("SETLEASE", key, lease["token"], text, "PX", int(ttl * 1000)))
        return Page(text)
