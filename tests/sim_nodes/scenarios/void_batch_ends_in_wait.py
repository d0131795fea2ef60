"""A node loses its serving leases during a batch whose last request begins to wait, and so closes the connection."""
import world
from machine import sleep
from steps import BUSY

SETUP = {"options": {"keep": "kept:*"}, "socket_buffer": 16 * 1024}


def play(s):
    world.keep_writes_whole()  # a GET that arrives before the rest of its pipeline is a valid batch of its own
    (key, large, queue), client = s.some_keys_of(1, 3, "kept:"), s.client(1)
    s.ask(1, "MSET", key, "value", large, "x" * 100000)
    client.send(["GET", large])  # the connection stays open until this reply is read
    sleep(0.1)
    with s.cut(s.nodes.places, s.nodes.places):
        client.send(["GET", key], ["CLIENT", "SETNAME", "a"], ["EVAL", BUSY, 1, key, 3], ["BLPOP", queue, 0])
        sleep(3.5)
        client.receive()
        lines = client.rest()
    s.until_agreed()
    assert s.info(1, "cluster_batches_void") > 0 and s.info(1, "blocked_clients") == 0
    assert len(lines) == 1 and lines[0].startswith("-CLUSTERDOWN"), lines
    assert s.pipeline(1, [["RPUSH", queue, "job"], ["LPOP", queue]]) == [1, "job"]
