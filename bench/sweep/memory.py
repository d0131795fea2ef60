"""memory.py - measures the bytes per key for strings and collections of many sizes."""
import re
from collections.abc import Callable, Iterable, Iterator

from measure import Result
from rows import Size, noise
from targets import Requests, blocks_of, encode, start

KEY = "app:object:@@@@@@@"


def collections(n: int) -> dict[str, list[Requests]]:
    def many(verb: str, words: Callable[[int], Iterable[object]]) -> list[Requests]:
        return [(verb, KEY, *request[2:]) for request in Size("", n, 1, 0).fill(verb, words)]

    fields = many("HSET", lambda j: (f"member:{j}", f"value:{j:010}"))
    return {
        "hash": fields,
        "hash of counters": many("HSET", lambda j: (j, j % 100)),
        "hash with TTLs": fields + [("HEXPIRE", KEY, 5000, "FIELDS", len(r[2::2]), *r[2::2]) for r in fields],
        "list": many("RPUSH", lambda j: [f"member:{j}"]),
        "list of ids": many("RPUSH", lambda j: [100000 + j]),
        "set": many("SADD", lambda j: [f"member:{j}"]),
        "set of ids": many("SADD", lambda j: [100000 + j]),
        "sorted set": many("ZADD", lambda j: (j * 7919 % n, f"member:{j}")),
        "stream": [("XADD", KEY, "*", "event", "created", "user", j) for j in range(n)],
    }


def shapes(seed: int) -> Iterator[tuple[str, int, list[Requests]]]:
    """Yields a name, a number of keys, and the requests that store one key."""
    vary = Size("", 1, 1, seed).vary
    yield "string, a counter", 200000, [("SET", KEY, 12345)]
    yield "string, a counter with a TTL", 200000, [("SET", KEY, 12345, "EX", 5000)]
    for n in map(vary, (20, 300, 5000, 40000, 1000000)):
        yield f"string, {n} bytes with a TTL", min(100000, 40000000 // n), [("SET", KEY, noise(n), "EX", 5000)]
    for n in map(vary, (10, 100, 300, 1000, 100000)):
        for name, requests in collections(n).items():
            yield f"{name}, {n} members", max(3, 300000 // n), requests


def measure_memory(programs: dict[str, str], seed: int, pattern: str) -> Iterator[Result]:
    for name, keys, requests in shapes(seed):
        if not re.search(pattern, name):
            continue
        parts = encode(requests).split(b"@@@@@@@")
        # The first keys are not counted, because the server also allocates its buffers for them.
        batches = [blocks_of((b"%07d" % i).join(parts) for i in numbers)
                   for numbers in (range(keys, keys + keys // 2 + 1), range(keys))]
        own: dict[str, float] = {}
        peers: dict[str, float] = {}
        for server in (start(*program) for program in programs.items()):
            used = []
            for blocks in batches:
                server.link.load(blocks)
                used.append(server.info("memory", "used_memory"))
            if not server.errors():
                (peers if server.is_peer else own)[server.name] = (used[1] - used[0]) / keys
            server.process.close()
        yield Result(name, own | peers, {build: size / min(peers.values()) for build, size in own.items() if peers})
