"""The joint node asks in vain for a key that it still has from a dead home. The old item must not come back when the
joint node gets the slot."""
import contextlib
import itertools

from machine import ADDRESS, now, sleep
from workload import Gone

SETUP = {"nodes": 5}


def play(s):
    first = next(node[0] for first, _, node, *_ in s.ask(1, "CLUSTER", "SLOTS") if first == 0)
    joint = next(k for k in s.nodes.places if ADDRESS % k == first)
    other, *_, home = (k for k in s.nodes.places if k != joint)
    keys = list(itertools.islice(s.keys_of(home), 60))
    together = ["EVAL", "for _, key in ipairs(KEYS) do redis.call('SET', key, 'old', 'NX') end", len(keys) + 1, *keys, "{06S}"]
    s.ask(joint, *together)
    s.nodes.kill(home)
    with s.cut([joint], [other]):
        end = now() + 5
        while now() < end:
            with contextlib.suppress(Gone):
                s.ask(joint, *together)
        sleep(3)
    s.until(s.nodes.is_settled, look=0.25)
    sleep(5)
    for key in keys:
        s.ask(other, "SET", key, "new")
    for k in s.nodes.running():
        if k != joint:
            s.weather.stop([k])
    assert "old" not in s.ask(joint, "MGET", *keys)
