"""The holder remembers misses for each link. A late fill is also refused if the link was replaced since the miss."""
import itertools
import signal

import world
from cluster import SECRET_FILE
from machine import sleep

SETUP = {"options": {"herd-protect": "page:* lease 100", "lease-max-ms": 600000, "cluster-secret-file": SECRET_FILE,
                     "cluster-links": "clear"}}


def change_secret(s):
    for secrets in [0, 1], [1, 0], [1]:
        s.nodes.secrets = secrets
        s.nodes.write_secrets()
        for k in s.nodes.places:
            s.nodes.signal(k, signal.SIGHUP)
        sleep(0.2)


def play(s):
    s.until_voting()
    client, keys = s.client(1), s.keys_of(2, "page:")
    for replace_link in lambda: change_secret(s), lambda: world.reset(1, 2):
        (single, part, queued, split, fresh), own = itertools.islice(keys, 5), s.key_of(1)
        assert client("GET", single) is None and client("MGET", part, queued, split, own) == [None] * 4
        s.ask(2, "DEL", single, part, queued, split)
        replace_link()
        sleep(3)  # longer than the holder recognises fills of other connections
        assert client("SET", single, "old") is None
        assert client("MSET", part, "old", own, "value") == "OK"
        client.pipeline([["MULTI"], ["SET", queued, "old"], ["EXEC"]])
        client.pipeline([["MULTI"], ["SET", split, "old"], ["SET", own, "value"], ["EXEC"]])
        assert client("GET", fresh) is None and client("SET", fresh, "new") == "OK"
        assert s.ask(2, "MGET", single, part, queued, split, fresh) == [None] * 4 + ["new"]
        s.ask(1, "DEL", own)
    whole, share, own = next(keys), next(keys), s.key_of(1)
    assert client("MGET", whole, share) == [None, None]
    for value in "fill", "later write":  # only the first store after a miss is a fill
        client.pipeline([["MULTI"], ["SET", whole, value], ["EXEC"]])
        client.pipeline([["MULTI"], ["SET", share, value], ["SET", own, value], ["EXEC"]])
        assert s.ask(2, "MGET", whole, share) == [value] * 2
        world.reset(1, 2)
        sleep(1)
