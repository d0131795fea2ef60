"""A node loses its serving leases during a batch. An MGET gets misses, counts as one fetch, and fails for a kept key."""
import world
from steps import BUSY

SETUP = {"options": {"keep": "kept:*", "herd-protect": "item:* park 100 lease 1000000 fetches 6"}}


def play(s):
    world.keep_writes_whole()  # so the requests are one batch
    s.until(lambda: "fetches_limit=2," in s.info(1, "herd_rule0"))
    items, (plain, other), kept, client = s.some_keys_of(1, 6, "item:"), s.some_keys_of(1, 2), s.key_of(1, "kept:"), s.client(1)
    s.store(1, [*items, plain, other, kept], "value")
    reads = [[plain, other], [plain, kept], items[:3], items[3:5], [items[5], plain]]
    with s.cut(s.nodes.places, s.nodes.places):
        client.send(*(["MGET", *keys] for keys in reads), ["EVAL", BUSY, 1, plain, 3])
        assert client.receive() == [None, None]
        assert client.error().startswith("CLUSTERDOWN")
        assert [client.receive(), client.receive()] == [[None] * 3, [None] * 2]
        assert client.error().startswith("TRYAGAIN too many fetches")
        assert client.error().startswith("CLUSTERDOWN")
    assert client("PING") == "PONG" and s.info(1, "cluster_batches_void") > 0
