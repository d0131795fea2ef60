"""Reads of long compressed values are delayed while the worker unpacks them in steps. No client may notice this."""
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, Connection  # noqa: E402
from lib.servers import Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

ROWS = [b'<tr><td class="name">product %d</td><td class="price">%d</td></tr>' % (i, i * i) for i in range(500)]
PAGES = {f"page:{i}": b"".join(random.Random(i).choices(ROWS, k=1000 + 40 * i)) for i in range(60)}
KEYS = list(PAGES)


def read_in_all_ways(node, keys):
    """Has four hits for each key."""
    client, inline, meta = Client(node.port), Connection(node.port), Connection(node.memcache_port)
    values = [PAGES[key] for key in keys]
    for key, value in zip(keys, values):
        assert inline.exchange(f'GET "{key}"\r\n'.encode(), b">\r\n").splitlines()[1:] == [value]
        assert meta.exchange(f"mg {key} v\r\nmn\r\n".encode(), b"MN\r\n") == b"VA %d\r\n%s\r\nMN\r\n" % (len(value), value)
    assert client("MGET", "missing", *keys) == [None, *values]
    assert client.pipeline([("ECHO", "first"), *(("GET", key) for key in keys)]) == [b"first", *values]


# This policy has no plain copies, so each read has to unpack its value.
with Corral("--pack", "yes", "--maxmemory-policy", "noeviction", "--self-check", "yes") as node, Client(node.port) as client:
    client.pipeline(("SET", *page) for page in PAGES.items())
    until("all pages are packed", lambda: int(node.info()["packed_items"]) == len(PAGES))
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda i: read_in_all_ways(node, KEYS[i::6]), range(6)))
    assert int(node.info()["keyspace_hits"]) == 4 * len(PAGES)

    for key in KEYS[:20]:
        with Client(node.port) as leaving:
            leaving.send(("GET", key))
    with Client(node.port) as reader:
        for key in KEYS[20:]:
            reader.send(("GET", key))
            client("SET", key, "new")
            assert reader.receive(1)[0] in (PAGES[key], b"new")
            assert reader("GET", key) == b"new"
