"""Writes of tracked keys wait once for a whole pipeline, at each node. While they wait for a frozen node, writes of other keys
and messages without subscribers there go on."""
from machine import sleep
from scenarios.common.tracking import call, tracking_client

LATENCY = 0.005
SETUP = {"workers": 2, "latency": LATENCY}


def play(s):
    s.until_voting()
    keys, untracked = s.some_keys_of(1, 200), s.some_keys_of(1, 100, "untracked:")
    reader, writers, bystander = tracking_client(s, 2), {k: s.client(k) for k in (1, 2, 3)}, s.client(1)
    for k, writer in writers.items():
        writer("SET", keys[0], 0)
        call(reader, "MGET", *keys)
        with s.within((3 if k == 1 else 5) * LATENCY * 2):
            assert writer.pipeline([["SET", key, k] for key in keys]) == ["OK"] * len(keys)

    call(reader, "MGET", *keys)
    with s.frozen(2), s.within(0.25):
        writers[1].send(*[["SET", key, 0] for key in keys])
        sleep(0.001)
        with s.within(0.1):
            for key in untracked:
                bystander("SET", key, 0)
            assert bystander("PUBLISH", "unheard", 0) == 0
        assert [writers[1].receive() for _ in keys] == ["OK"] * len(keys)
