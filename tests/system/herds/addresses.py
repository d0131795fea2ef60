"""addresses.py PORT... - two machines with pools load a key, one before a delete and one after it."""
import itertools
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

PORTS = list(map(int, sys.argv[1:]))
EARLY, LATE, WRITER = "127.0.0.2", "127.0.0.3", "127.0.0.4"
pools = {source: itertools.cycle([Client(port, text=True, source=source) for port in PORTS * 2])
         for source in (EARLY, LATE, WRITER)}
numbers = itertools.count()


def cached_after_each(kind, *stores):
    key, cached = f"{kind}:{next(numbers)}", []
    for source, command in (EARLY, "GET"), (WRITER, "DEL"), (LATE, "GET"):
        assert not next(pools[source])(command, key)
    for source, value in stores:
        next(pools[source])("SET", key, value)
        cached.append(next(pools[WRITER])("GETRANGE", key, 0, -1))
    return cached


for _ in range(10):  # keys of all nodes
    assert cached_after_each("fixed", (LATE, "new"), (EARLY, "old")) == ["new", "new"]
    assert cached_after_each("fixed", (EARLY, "old"), (LATE, "new")) == ["", "new"]
    assert cached_after_each("fixed", (LATE, "new"), (WRITER, "newer"), (EARLY, "old")) == ["new", "", ""]
    assert cached_after_each("any", (LATE, "old"), (EARLY, "new")) == ["", ""]
