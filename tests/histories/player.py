"""player.py - plays one history. It is also the database, so it knows which values are stale.

A row is a number that each commit raises. The length of a page shows its row, so that STRLEN can watch the cache. A GET would
be a miss, and change what the node does next."""
import asyncio
import collections
import contextlib
import itertools
import random
import time
from typing import Any, NamedTuple

from connections import Connections, Failed
from history import CROWD, THREADS, History
from stores import STORES, Requests

STEP_S, QUERY_S, PAUSE_S, RETRY_S, OUTAGE_MAX_S = 0.012, 0.02, 1.5, 0.1, 120
EXPIRY_SLACK_S = 0.1
FIRST_LENGTH = 12
KINDS = ("page" + "".join(letters) for letters in itertools.product("abcdefghijklmnopqrstuvwxyz", repeat=5))


class Target(NamedTuple):
    ports: list[int]
    memcache_ports: list[int]  # Redis has none, and gets the same requests in RESP
    lease_max_s: float  # slower loads store nothing
    has_faults: bool = False


class Load(NamedTuple):
    row: int
    missed: float


class Player:
    def __init__(self, history: History, target: Target, observer: Connections) -> None:
        self.history, self.target, self.observer = history, target, observer
        self.store = STORES[history.store if target.memcache_ports or history.store != "memcached" else "set"]
        ports, rng = target.memcache_ports if self.store.is_memcached else target.ports, random.Random(history.seed)
        self.readers = Connections(history.shape, ports, self.store.is_memcached, rng)
        self.writer = self.readers if history.shares_writer else Connections("own", ports, self.store.is_memcached, rng)
        self.kind = next(KINDS)  # nodes learn about each kind of key, so histories share none
        self.key = self.kind + ":0"
        self.committed = self.acknowledged = 0
        self.loads: dict[str, Load] = {}
        self.reads: dict[str, asyncio.Future[None]] = {}
        self.pages = itertools.count()
        self.counts: collections.Counter[str] = collections.Counter(histories=1)

    def page(self, row: int) -> str:
        return str(0 if self.history.has_equal_bytes else next(self.pages)).ljust(FIRST_LENGTH + row, "x")

    def note_failure(self, error: Failed) -> None:
        if not self.target.has_faults:
            raise AssertionError(f"{self.history}: a request has failed") from error
        self.counts["failed requests"] += 1

    async def insist(self, connections: Connections, requests: Requests) -> list[Any]:
        deadline = time.monotonic() + OUTAGE_MAX_S
        while time.monotonic() < deadline:
            try:
                return await connections.call("writer", requests)
            except Failed as error:
                self.note_failure(error)
            await asyncio.sleep(RETRY_S)
        raise TimeoutError(f"{self.history}: {requests} keeps failing")

    # ---- what the cache has ----

    def oldest_row(self, lengths: list[int], acknowledged: int) -> int | None:
        """Notes a value that lacks this acknowledged change."""
        row = min((length - FIRST_LENGTH for length in lengths if length > 0), default=None)
        if row is not None and row < acknowledged:
            self.counts["stale at times"] = 1
        return row

    async def cached_row(self) -> int | None:
        requests: Requests = [["HSTRLEN", self.key, field] for field in "ab"] if self.store.is_hash else [["STRLEN", self.key]]
        return self.oldest_row(await self.insist(self.observer, requests), self.acknowledged)

    async def is_stale(self) -> bool:
        return await self.cached_row() not in (None, self.committed)

    # ---- the application ----

    async def get(self, thread: str, key: str) -> list[bytes]:
        """Returns nothing for a miss. Half of a hash is a miss, too."""
        [reply] = await self.readers.call(thread, [self.store.read(key)])
        values = reply if isinstance(reply, list) else [reply]
        return [] if None in values else values

    async def read(self, thread: str) -> None:
        acknowledged, began = self.acknowledged, time.monotonic()
        self.loads.pop(thread, None)
        try:
            values = await self.get(thread, self.key)
        except Failed as error:
            return self.note_failure(error)
        if self.oldest_row([len(value) for value in values], acknowledged) is None:
            self.loads[thread] = Load(self.committed, began)
            self.counts["queries"] += 1

    async def fill(self, thread: str) -> None:
        load = self.loads.pop(thread, None)
        if load is None or time.monotonic() - load.missed > self.target.lease_max_s * 0.9:
            return
        try:
            await self.readers.call(thread, self.store.fill(self.key, self.page(load.row)))
        except Failed as error:
            self.note_failure(error)
        if time.monotonic() - load.missed > self.target.lease_max_s:
            self.counts["too slow to judge"] = 1
        if load.row == self.committed:
            self.counts["fresh values"] += 1
            self.counts["fresh values refused"] += await self.cached_row() != load.row

    async def change(self, stores: bool) -> None:
        self.committed += 1
        await self.insist(self.writer, self.store.fill(self.key, self.page(self.committed)) if stores
                          else [[self.store.delete, self.key]])
        self.acknowledged = self.committed

    async def take(self, step: str) -> None:
        threads = CROWD if step[0] == "*" else step[0]
        if waiting := [self.reads[thread] for thread in threads if thread in self.reads and not self.reads[thread].done()]:
            await asyncio.wait(waiting)
            await asyncio.sleep(QUERY_S)
        if step == "_":
            await asyncio.sleep(PAUSE_S)
        elif step in ("D", "S"):
            await self.change(stores=step == "S")
        elif step[1] == "?":
            self.reads.update((thread, asyncio.ensure_future(self.read(thread))) for thread in threads)
            # If a node makes the read wait, the history goes on. Redis never does.
            await asyncio.wait([self.reads[thread] for thread in threads],
                               timeout=2 * STEP_S if self.target.memcache_ports else None)
        elif step[1] == "~":
            await self.readers.close(step[0])
        else:
            for thread in threads:
                await self.fill(thread)

    # ---- what the node has seen of the application before ----

    async def fetch(self, thread: str, number: int, delay_s: float = 0, lock: asyncio.Lock | None = None) -> None:
        key = f"{self.kind}:{number}"
        await asyncio.sleep(delay_s)
        try:
            if await self.get(thread, key):
                return
            async with lock or contextlib.nullcontext():
                if lock is None or not await self.get(thread, key):
                    await asyncio.sleep(QUERY_S)
                    await self.readers.call(thread, self.store.fill(key, self.page(0)))
        except Failed as error:
            self.note_failure(error)

    async def warm_up(self) -> None:
        how, numbers = self.history.warm_up, itertools.count(1)
        for thread in THREADS * 3 if how == "calm" else "":
            await self.fetch(thread, next(numbers))
        for is_stampede in {"busy": [True] * 4 + [False] * 3, "locked": [True] * 4}.get(how, []):
            number, lock = next(numbers), asyncio.Lock() if how == "locked" else None
            await asyncio.gather(*(self.fetch(thread, number if is_stampede else next(numbers), i * QUERY_S / 5, lock)
                                   for i, thread in enumerate(THREADS)))
        if how == "locked":  # a node assumes a lock only when the values of the other misses are overdue
            await asyncio.sleep(PAUSE_S)

    async def play(self) -> None:
        await self.warm_up()
        for step in self.history.steps:
            await self.take(step)
            await self.cached_row()
            await asyncio.sleep(STEP_S)
        await asyncio.gather(*self.reads.values())
        row = await self.cached_row()
        self.counts["stale at the end"] = int(row not in (None, self.committed))
        self.counts["write is lost"] = int(row is None and [s for s in self.history.steps if s in ("D", "S")][-1] == "S")
        await self.readers.close()
        await self.writer.close()

    async def await_expiry(self) -> None:
        if self.counts["stale at the end"] and not self.counts["too slow to judge"]:
            await asyncio.sleep(self.target.lease_max_s + EXPIRY_SLACK_S)
            self.counts["stale for good"] = int(await self.is_stale())
