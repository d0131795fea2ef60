"""memory.py - measures the bytes per key for strings and collections of many sizes."""
import re
import statistics
from collections.abc import Callable, Iterable, Iterator

from measure import Result
from rows import Size, noise
from targets import Requests, Target, blocks_of, encode, start

KEY = "app:object:@@@@@@@"
LEAST_GROWTH = 18 << 20  # Corral's log grows in steps of about 2 MB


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


def bytes_per_key(server: Target, keys: int, parts: list[bytes]) -> float:
    """Stores at least so many keys. The first third is not counted, because the server also allocates its buffers then."""
    step = keys // 8 + 1
    used: list[float] = []
    while not server.errors() and (len(used) < 3 or len(used) * step < keys or used[-1] - used[0] < LEAST_GROWTH):
        server.link.load(blocks_of((b"%07d" % (len(used) * step + i)).join(parts) for i in range(step)))
        used.append(server.info("memory", "used_memory"))
    used = used[len(used) // 3:]
    return 0 if server.errors() else statistics.linear_regression(range(len(used)), used).slope / step


def measure_memory(programs: dict[str, str], seed: int, pattern: str) -> Iterator[Result]:
    for name, keys, requests in shapes(seed):
        if not re.search(pattern, name):
            continue
        parts = encode(requests).split(b"@@@@@@@")
        own: dict[str, float] = {}
        peers: dict[str, float] = {}
        for server in (start(*program) for program in programs.items()):
            if size := bytes_per_key(server, keys, parts):
                (peers if server.is_peer else own)[server.name] = size
            server.process.close()
        yield Result(name, own | peers, {build: size / min(peers.values()) for build, size in own.items() if peers})
