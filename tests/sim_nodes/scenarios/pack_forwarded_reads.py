"""A forwarded read of a long compressed page waits while the page is unpacked in steps. No client may notice this."""
import random

from machine import sleep

# This policy has no plain copies, so each read has to unpack its value.
SETUP = {"options": {"pack": "yes", "maxmemory-policy": "noeviction", "self-check": "yes"}}
ROWS = ['<tr><td class="name">product %d</td><td class="price">%d</td></tr>' % (i, i * i) for i in range(500)]


def waits(s):
    return s.info(2, "cluster_forward_guests")


def reads_wait(s, pages):
    (a, b, *_), client = pages, s.client(1)
    assert client("GET", a) == pages[a]  # from now on, the node looks for long values
    before, hits = waits(s), s.total("keyspace_hits")
    assert client("GET", a) == pages[a]
    assert client("MGET", a, s.key_of(3), b) == [pages[a], None, pages[b]]
    assert (waits(s), s.total("keyspace_hits")) == (before + 2, hits + 3)


def writes_do_not_overtake(s, pages):
    """The longer values arrive when the read already waits."""
    client, before = s.client(1), waits(s)
    for length in 1, 5000, 20000, 40000, 70000, 200000:
        (key, page), new = pages.popitem(), "x" * length
        assert client.pipeline([["GET", key], ["SET", key, new], ["GET", key]]) == [page, "OK", new]
    assert waits(s) > before


def holder_leaves(s, pages):
    def read(k):
        client, rng = s.client(k), random.Random(k)
        while 2 in s.nodes.running():
            key = rng.choice(list(pages))
            assert client("GET", key) == pages[key]
            sleep(0.02)

    readers = [s.meanwhile(lambda k=k: read(k)) for k in (1, 3)]
    s.stop(2)
    for result in readers:
        result()


def play(s):
    pages = {key: "".join(random.Random(key).choices(ROWS, k=1100)) for key in s.some_keys_of(2, 60)}
    s.pipeline(2, (["SET", *page] for page in pages.items()))
    s.until(lambda: s.info(2, "packed_items") == len(pages), look=0.25)
    reads_wait(s, pages)
    writes_do_not_overtake(s, pages)
    holder_leaves(s, pages)
