"""Nothing overtakes a script of its own pipeline, and the script overtakes nothing, whichever keys it turns out to use.
Scripts with a proof still share their round trips."""
import itertools

from scenarios.common.scripts import first_run

SETUP = {"latency": 0.01}
DROP = "for _, page in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('DEL', page) end return 1"
SIMPLE = "return redis.call('INCR', KEYS[1])"


def play(s):
    s.until_voting()
    client, keys = s.client(1), {k: s.keys_of(k) for k in s.nodes.places}
    for form, tag_home, page_home in itertools.product(["EVAL", "FCALL"], keys, keys):
        tag, earlier, read, later = next(keys[tag_home]), *(next(keys[page_home]) for _ in range(3))
        client.pipeline([["SET", read, "old"], ["SADD", tag, earlier, read, later]])
        replies = client.pipeline([["GET", next(keys[2])], ["SET", earlier, "old"], *first_run(client, form, DROP, tag),
                                   ["GET", read], ["SET", later, "new"]])
        assert replies == [None, "OK", 1, None, "OK"] and s.read(1, [earlier, later]) == [None, "new"], (tag_home, page_home)
    with s.within(0.12):
        assert client.pipeline(["EVAL", SIMPLE, 1, next(keys[k])] for k in [1, 2, 3] * 5) == [1] * 15
