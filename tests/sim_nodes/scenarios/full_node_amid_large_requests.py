"""Many requests get their locks at a node that has room for each one, but not for all. Each is executed whole or not at all."""
from workload import Refused

SETUP = {"latency": 0.01, "options": {"keep": "kept:*", "joined-keys-max": 0, "maxmemory": "128mb", "keep-memory": "2mb",
                                      "pack": "no"}}
CLIENTS, VALUE = 40, "x" * 250000


def write(s, n, keys):
    pairs = [(key, VALUE if i > 0 else "v") for i, key in enumerate(keys)]
    try:
        s.pipeline(1, [["MSET", *(word for pair in pairs for word in pair)]] if n % 2 else
                   [["MULTI"], *(["SET", *pair] for pair in pairs), ["EXEC"]])
    except Refused as error:
        assert "OOM" in str(error), error
    return True


def play(s):
    s.until_voting()
    requests = [[s.key_of(3, "kept:%d:" % n), *s.some_keys_of(2, 3, "kept:%d:" % n)] for n in range(CLIENTS)]
    assert all(done() for done in [s.meanwhile(lambda n=n, keys=keys: write(s, n, keys)) for n, keys in enumerate(requests)])
    assert {s.ask(1, "EXISTS", *keys) for keys in requests} == {0, 4}
    assert s.info(2, "kept_bytes") < 12 << 20
