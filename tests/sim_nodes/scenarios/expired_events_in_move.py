"""Keys that expire while they are on their way to a new node send their event once."""
from machine import sleep

SETUP = {"spares": 1, "latency": 0.05, "options": {"notify-keyspace-events": "Ex"}}
KEYS = 3000


def play(s):
    keys = []
    listener = s.client(1)
    listener("SUBSCRIBE", "__keyevent@0__:expired")
    s.until_voting()
    sleep(1)
    for k in 1, 2, 3:
        own = s.some_keys_of(k, KEYS // 3)
        keys += own
        s.pipeline(k, [["SET", key, 1, "PX", 1500 + 4 * n] for n, key in enumerate(own)])
    s.start(4)
    events = [listener.receive()[2] for _ in keys]
    assert sorted(events) == sorted(keys)
    assert s.info(4, "cluster_handover_taken") > 0, "the keys have expired before the move"
