"""A node loses its serving leases during a batch. A read gets no miss if its client would draw a wrong conclusion."""
import world
from steps import BUSY

SETUP = {"options": {"keep": "db:1"}}
SCHEDULES = 4


def kept_key_before_select(client, key, script):
    assert client.pipeline([["SELECT", 1], ["SET", key, "value"]]) == ["OK", "OK"]
    yield
    client.send(["GET", key], ["SELECT", 0], script)
    assert client.rest() == []


def queued_read(client, key, script):
    assert client("MULTI") == "OK"
    yield
    client.send(["GET", key], ["DISCARD"], script)
    assert client.rest() == []


def read_for_client_cache(client, key, script):
    client("HELLO", 3)
    assert client.pipeline([["CLIENT", "TRACKING", "ON", "OPTIN"], ["CLIENT", "CACHING", "YES"]]) == ["OK", "OK"]
    yield
    client.send(["GET", key], script)
    assert client.error().startswith("CLUSTERDOWN")


def key_with_origin(client, key, script):
    assert client("CONFIG", "SET", "origin", "key:* redis://127.0.1.9:6379") == "OK"  # never asked, because the key is there
    yield
    client.send(["GET", key], ["MGET", key, key], script)
    assert client.error().startswith("CLUSTERDOWN") and client.error().startswith("CLUSTERDOWN")


def play(s):
    world.keep_writes_whole()  # so the requests are one batch
    key = s.key_of(1)
    s.store(1, [key], "value")
    case = [kept_key_before_select, queued_read, read_for_client_cache, key_with_origin][s.weather.plan.seed % 4]
    steps = case(s.client(1), key, ["EVAL", BUSY, 1, key, 3])
    next(steps)
    with s.cut(s.nodes.places, s.nodes.places):
        next(steps, None)
    assert s.info(1, "cluster_batches_void") > 0
