"""Only one other node can reach node 3, so it is not suspected. After the detour of one request has failed, the rest of
its pipeline takes none."""
from scenarios.common import outages

SETUP = {"nodes": 7, "options": {"herd-protect": "no"}}


def play(s):
    s.until_voting()
    keys = s.some_keys_of(3, 8)
    for k in 1, 2, 4, 5, 6:
        here = s.key_of(k)
        s.store(k, keys + [here], "v")
        with s.cut([3], [1, 2, 4, 5, 6]), s.within(outages.TIMEOUT):
            assert [reply[0] for reply in s.pipeline(k, [["MGET", here, key] for key in keys])] == ["v"] * len(keys)
        s.until_agreed()
