"""One node has no room for its part of a request. Then no node executes its part, whichever node the client asks.
Without a joint node, transactions on kept keys are split, too."""
import contextlib

from workload import Refused

SETUP = {"options": {"keep": "kept:*", "joined-keys-max": 0, "maxmemory": "8mb", "pack": "no",
                     "max-item-size": "100kb"}}
VALUE = "x" * 1000


def mset(keys, value):
    return ["MSET", *(word for key in keys for word in (key, value))]


def error_of(s, k, requests):
    """Returns the first error. A pipeline is sent as a whole, and the PING shows when it has been executed."""
    client, errors = s.client(k), []
    client.send(*requests, ["PING"])
    for _ in range(len(requests) + 1):
        try:
            client.receive()
        except Refused as error:
            errors.append(str(error))
    return errors[0]


def play(s):
    s.until_voting()
    client, keys = s.client(1), [s.key_of(k, "kept:") for k in (1, 2, 3)]
    assert "max-item-size" in error_of(s, 1, [["MSET", keys[0], "v", keys[1], "x" * 200000]])
    assert s.read(1, keys) == [None] * 3
    for size in 50000, 500, 5:
        with contextlib.suppress(Refused):
            for key in s.keys_of(2, "kept:%d:" % size):
                client("SET", key, "x" * size)
    for k in 1, 2:
        for requests, error in (([mset(keys, VALUE)], "OOM"),
                                ([["GET", keys[0]], ["GET", keys[2]], mset(keys, VALUE)] * 2, "OOM"),
                                ([["MULTI"], ["MGET", *keys], *(["SET", key, VALUE] for key in keys), ["EXEC"]], "EXECABORT")):
            assert (text := error_of(s, k, requests)).lstrip("-").startswith(error) and "keep-memory" in text, text
            assert s.read(1, keys) == [None] * 3, requests
    assert s.ask(1, "DEL", keys[0], s.key_of(2, "kept:50000:")) == 1
    assert s.ask(3, *mset(keys, "new")) == "OK"
