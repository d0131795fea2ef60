"""A voter gets only a part of a fence before the holder is cut off. A request that the standby lacks still stays whole."""
from machine import sleep
from scenarios.common import illness

SETUP = illness.SETUP
COUNT = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end"


def play(s):
    with illness.losing_nothing(s) as ill:
        keys = s.some_keys_of(ill, 50, "kept:count:")
        s.ask(ill, *(request := ["EVAL", COUNT, len(keys), *keys]))
        illness.fence_in_part(s, ill, request)
        with s.cut([ill]):
            sleep(10)
    assert s.read(1, keys) in (["1"] * len(keys), ["2"] * len(keys))
