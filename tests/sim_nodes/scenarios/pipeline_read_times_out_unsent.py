"""A read times out while it is still in the buffer of a stalled link. The link recovers, and the write behind the read is
executed. The read must not be repeated now, because it would see that write."""
import world
from machine import sleep

SETUP = {"socket_buffer": 4096, "preempt_max": 0.0002, "options": {"keep": "kept:*"}}


def transaction(*request):
    """Unlike a plain request, it waits for a silent node."""
    return ["MULTI"], request, ["EXEC"]


def play(s):
    world.keep_writes_whole()  # a read in the second piece of a pipeline would wait at its own node, not in the link
    s.until_voting()
    client, other_client = s.client(1), s.client(1)
    key, large = s.some_keys_of(2, 2, "kept:")
    client("SET", key, "earlier")
    with s.cut([1], [2]):
        other_client.send(["SET", large, "x" * 8000])
        sleep(0.005)
        client.send(*transaction("SET", key, "earlier"), ["MGET", key, key], *transaction("SET", key, "later"))
        s.until(lambda: s.info(1, "cluster_call_late") > 0)
    replies = [client.reply() for _ in range(7)]
    assert replies[3] != ["later"] * 2 and replies[6] == ["OK"], replies
