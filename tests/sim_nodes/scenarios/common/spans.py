"""spans.py - for scenarios about faults between the locks of a write and its requests. Node 1 is the coordinator."""
import contextlib

from machine import sleep

LATENCY = 0.02
LARGE = "9" * 2000
INCREMENT = "return redis.call('INCR', KEYS[1])"


def mset(keys, value=3):
    return [["MSET", *(word for key in keys for word in (key, value))]]


# Each kind has its requests, and the values that they may leave in a key that was 1.
KINDS = {
    "mset": (mset, {"3"}),
    "large": (lambda keys: mset(keys, LARGE), {LARGE, None}),
    "delete": (lambda keys: [["DEL", *keys]], {None}),
    "transaction": (lambda keys: [["MULTI"], *(["SETEX", key, 1000, 3] for key in keys), ["EXEC"]], {"3"}),
    "pipeline": (lambda keys: [["INCR", key] for key in 2 * keys], {"3"}),
    "scripts": (lambda keys: [["EVAL", INCREMENT, 1, key] for key in 2 * keys], {"3"}),
    "mixed": (lambda keys: [*mset(keys, 2), *(["INCR", key] for key in keys)], {"3"}),
    "memcached": (lambda keys: ["incr %s 1 noreply" % key for key in 2 * keys], {"3"}),
}


def prepare(s, name, nodes=(1, 2, 3)):
    keys = [s.key_of(k, name + ":") for k in nodes]
    s.store(1, keys, 1)
    for key in keys:  # a script only joins a span once its node knows that it keeps to its keys
        s.ask(1, "EVAL", INCREMENT, 1, key)
    s.store(1, keys, 1)
    return keys


def with_locks(s, kind, keys, slow):
    return with_requests_locked(s, KINDS[kind][0](keys), slow, kind == "memcached")


@contextlib.contextmanager
def with_requests_locked(s, requests, slow, is_memcached=False):
    """Sends the requests, and yields the client when they have their locks. Their shares are still on the way to the `slow`
    nodes, and have reached the others."""
    client = s.memcached_client(1) if is_memcached else s.client(1)
    before = s.info(1, "cluster_locks_taken")
    with s.routes([(1, k) for k in slow], latency=LATENCY):
        with s.frozen(1):  # so that they arrive in one piece
            (client.write if is_memcached else client.send)(*requests)
            sleep(0.002)
        s.until(lambda: s.info(1, "cluster_locks_taken") > before, look=0.001)
        sleep(0.002)
        yield client


def values(s, k, keys):
    """Unlike GET, a write waits for the locks of a failed node."""
    return [s.ask(k, "GETEX", key) for key in keys]
