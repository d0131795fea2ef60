"""Near copies answer EXISTS for a long time. The key's node still gives no early miss to the GET that follows."""
from machine import now, sleep

SETUP = {"options": {"herd-protect": "page:*"}}
LOAD, TTL = 0.2, 14


def play(s):
    s.until_voting()
    client, key = s.client(1), s.key_of(2, "page:")
    assert client("GET", key) is None
    sleep(LOAD)
    client("SET", key, "value", "EX", TTL)
    expiry = now() + TTL
    while now() < expiry - 5 * LOAD:
        assert client.pipeline([["EXISTS", key]] * 8) == [1] * 8
        sleep(0.01)
    sleep(3 * LOAD)
    assert client("GET", key) == "value" and s.info(1, "cluster_near_hits") > 0
