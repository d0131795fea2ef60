"""pools.py - measures what a herd costs with different ways to use connections, and with quick and slow queries.

    pools.py --redis PORT --corral PORT [--queries 20,300,1500] [--seconds 3]

In each herd, 100 threads of one program read the same missing key within 10 ms. After a miss, a thread queries the
database and stores the value. A reader's latency lasts until it has the value, and has stored it if necessary.

Each cell of the table has a kind of key and connections that the server has never seen. The servers take turns, herd by
herd. The first herd is shown apart, because Corral learns from it. Prints a table in Markdown, and ends with 1 if Corral
has caused more queries than redis, or if its p99 latency is more than 10 % higher."""
import argparse
import asyncio
import collections
import gc
import os
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.resp import Decoder, Incomplete, ReplyError, encode  # noqa: E402

READERS, APART_S, POOL, HERDS_MIN, LONG_PARK_MS, SLOW_MS = 100, 0.0001, 8, 4, 4000, 1000
RULES = f"ruled-*; parked-* park {LONG_PARK_MS}"


class Connection(asyncio.Protocol):
    """Several threads may use it at once, because the replies come in the order of the requests."""

    def __init__(self) -> None:
        self.replies: collections.deque[asyncio.Future[bool]] = collections.deque()
        self.decoder, self.rest = Decoder(), b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.rest += data
        while self.rest:
            try:
                reply, end = self.decoder.parse(self.rest)
            except Incomplete:
                return
            self.rest = self.rest[end:]
            if isinstance(reply, ReplyError):
                self.replies.popleft().set_exception(reply)
            else:
                self.replies.popleft().set_result(reply is not None)

    async def ask(self, *words: str) -> bool:
        """Returns false for a miss."""
        reply: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.replies.append(reply)
        self.transport.write(encode(*words))
        return await reply


async def connect(port: int) -> Connection:
    return (await asyncio.get_running_loop().create_connection(Connection, "127.0.0.1", port))[1]


class Program:
    """Its threads have a connection each (READERS), share a pool, or share one connection."""

    def __init__(self, connections: list[Connection], kind: str, query_ms: int) -> None:
        self.connections, self.kind, self.query_ms = connections, kind, query_ms
        self.idle, self.turns = list(connections), asyncio.Semaphore(len(connections))
        self.queries: list[int] = []
        self.latencies: list[list[float]] = []

    async def ask(self, reader: int, *words: str) -> bool:
        if len(self.connections) != POOL:
            return await self.connections[reader % len(self.connections)].ask(*words)
        async with self.turns:
            connection = self.idle.pop()
            found = await connection.ask(*words)
            self.idle.append(connection)
            return found

    async def read(self, reader: int, key: str) -> float:
        await asyncio.sleep(reader * APART_S)
        began = time.monotonic()
        if not await self.ask(reader, "GET", key):
            self.queries[-1] += 1
            await asyncio.sleep(self.query_ms / 1000)
            await self.ask(reader, "SET", key, "value", "EX", "600")
        return (time.monotonic() - began) * 1000

    async def herd(self) -> None:
        self.queries.append(0)
        key = f"{self.kind}:{len(self.queries)}"
        self.latencies.append(await asyncio.gather(*(self.read(reader, key) for reader in range(READERS))))

    def mean_queries(self) -> float:
        return statistics.mean(self.queries[1:])

    def p99_ms(self) -> float:
        """The median of the herds, so that a hiccup of the machine does not decide."""
        return statistics.median(sorted(herd)[READERS * 99 // 100] for herd in self.latencies[1:])


async def compare(options: argparse.Namespace, title: str, count: int, query_ms: int) -> bool:
    """Prints the rows for one kind of program. Returns false if Corral is worse than redis."""
    async def program(port: int, name: str) -> Program:
        return Program([await connect(port) for _ in range(count)], f"{name}-{os.getpid()}-{count}-{query_ms}", query_ms)

    redis = await program(options.redis, "plain")
    corral = {"none": await program(options.corral, "plain"), "yes": await program(options.corral, "ruled")}
    if query_ms >= SLOW_MS:
        corral[f"`park {LONG_PARK_MS}`"] = await program(options.corral, "parked")
    for _ in range(1 + max(HERDS_MIN, int(options.seconds * 1000 / (query_ms + 100)))):
        for each in redis, *corral.values():
            await each.herd()
        gc.collect()
    for rule, each in corral.items():
        print(f"| {title} | {query_ms} ms | {rule} | {each.mean_queries():.3g} | {redis.mean_queries():.3g} "
              f"| {each.p99_ms():.0f} ms | {redis.p99_ms():.0f} ms "
              f"| {each.queries[0]}, {max(each.latencies[0]):.0f} ms |", flush=True)
    for each in redis, *corral.values():
        for connection in each.connections:
            connection.transport.close()
    return all(each.mean_queries() <= redis.mean_queries() and each.p99_ms() <= 1.1 * redis.p99_ms() for each in corral.values())


async def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--redis", type=int, required=True)
    parser.add_argument("--corral", type=int, required=True)
    parser.add_argument("--queries", default="20,300,1500", help="how long a query takes, in ms")
    parser.add_argument("--seconds", type=float, default=3, help="about how long each cell is measured")
    options = parser.parse_args()
    gc.disable()
    control = await connect(options.corral)
    await control.ask("CONFIG", "SET", "herd-protect", RULES)
    print("| Connections | A query takes | Rule | Queries | with redis | p99 latency | with redis "
          "| First herd: queries, slowest |")
    print("|---|---|---|---|---|---|---|---|")
    right = [await compare(options, title, count, int(query_ms))
             for title, count in (("one for each thread", READERS), (f"a pool of {POOL}", POOL), ("one for all threads", 1))
             for query_ms in options.queries.split(",")]
    await control.ask("CONFIG", "SET", "herd-protect", "")
    return 0 if all(right) else 1


sys.exit(asyncio.run(main()))
