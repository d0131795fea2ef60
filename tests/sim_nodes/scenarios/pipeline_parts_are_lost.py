"""A node does not answer its parts of a pipeline. The client waits once, and no repeated part sees a later write."""
import world
from machine import sleep

SETUP = {"options": {"near-copies": 0}}
COUNT = 60


def reads_miss_in_time(s, client):
    rows = list(zip(*(s.some_keys_of(k, COUNT) for k in (1, 2, 3))))
    s.store(1, [key for row in rows for key in row], "v")
    with s.frozen(3), s.within(0.5):
        assert client.pipeline(["MGET", *row] for row in rows) == [["v", "v", None]] * COUNT


def writes_fail_in_time(s, client):
    """Node 2 executes everything, but its answers are lost. A detour through node 3 would still work."""
    near, far = s.key_of(1, "lost:"), s.key_of(2, "lost:")
    client("MSET", near, "old", far, "old")
    sleep(0.01)
    with s.routes([(1, 2)], latency=0.02):
        locked = s.info(1, "cluster_locks_taken")
        client.send(["MGET", near, far], ["MULTI"], ["DEL", far], ["EXEC"], *[["DEL", near, far]] * COUNT, ["INCR", far])
        s.until(lambda: s.info(1, "cluster_locks_taken") > locked, look=0.001)
    with s.routes([(2, 1)], cuts=1), s.within(3.1):
        replies = [client.reply() for _ in range(COUNT + 5)]
    assert replies[:3] == [["old", None], "OK", "QUEUED"], replies
    assert all(reply.startswith("-CLUSTERDOWN") for reply in replies[3:]), replies


def play(s):
    world.keep_writes_whole()  # the second piece of a pipeline would be sent later, and rightly take the detour
    s.until_voting()
    reads_miss_in_time(s, s.client(1))
    s.until_voting()
    writes_fail_in_time(s, s.client(1))
