"""A node that is saturated for some seconds decompresses the values that it reads. Later it compresses them again."""
import random

from machine import now

SETUP = {"nodes": 1, "preempt_one_in": 0, "options": {"pack": "yes"}}
KEYS = ["page:%d" % n for n in range(1000)]
HOT = 100
LONG_LOOP = "for i = 1, 23000 do os.clock() end "  # almost BUSY_READINGS, see layer/wrap_threads.c
READS = LONG_LOOP + "for i = 0, 1399 do redis.call('GET', 'page:' .. math.random(0, %d)) end" % (HOT - 1)


def page(key):
    rng = random.Random(key)
    return "".join('<li class="product"><a href="/shop/%d">in stock</a></li>' % rng.randrange(9) for _ in range(60))


def figure(client, name):
    return int(client("INFO", "memory").split(name + ":")[1].split()[0])


def play(s):
    client = s.client(1)
    assert set(client.pipeline([["SET", key, page(key)] for key in KEYS])) == {"OK"}
    s.until(lambda: figure(client, "packed_items") == len(KEYS), look=0.25)
    begin = now()
    while figure(client, "packed_thawed_items") < HOT / 2:
        assert now() - begin < 5, "the node does not thaw"
        client("EVAL", READS, 0)  # each unpacking reads the clock, which takes much simulated time in a long script
    assert now() - begin > 3, "the node thaws too early"
    assert len(KEYS) - HOT <= figure(client, "packed_items") <= len(KEYS) - HOT / 2
    assert s.read(1, KEYS) == list(map(page, KEYS))
    s.until(lambda: figure(client, "packed_items") == len(KEYS), look=0.25)
