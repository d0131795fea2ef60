"""A pipeline takes few round trips, even if its client tracks keys, wants no replies or has subscriptions. A tracking client
gets an invalidation behind each reply that is outdated."""
import world
from machine import sleep
from scenarios.common.tracking import tracking_client

LATENCY = 0.005
SETUP = {"latency": LATENCY, "workers": 2}
FEW_ROUND_TRIPS = 10 * 2 * LATENCY  # one for each request would be 40


def cached_after(client, requests):
    """Returns what a client-side cache has when a PING behind the requests is answered."""
    cache, waiting = {}, [*requests, ["PING"]]
    client.send(*waiting)
    while waiting:
        if isinstance(reply := client.receive(), list):
            cache = {key: value for key, value in cache.items() if reply[1] is not None and key not in reply[1]}
        elif (request := waiting.pop(0))[0] == "GET":
            cache[request[1]] = reply
    return cache


def never_keeps_old_value(s, client):
    """The invalidations of the writes arrive together with the replies to the reads before them."""
    first, *keys = s.some_keys_of(2, 6, "written:")
    for number in range(4):
        requests = [["GET", key] for key in (first, *keys)] + [["SET", key, number] for key in keys]
        assert not set(cached_after(client, requests)) & set(keys)


def play(s):
    world.keep_writes_whole()
    s.until_voting()
    keys = [key for row in zip(*(s.some_keys_of(k, 20) for k in (3, 2, 1))) for key in row]
    s.store(1, keys, "old")
    reads = [["GET", key] for key in keys]
    tracking, subscribed, muted = tracking_client(s, 1), s.client(1), s.client(1)
    for client in subscribed, muted:  # so both workers have their links
        client.pipeline(reads)
    subscribed("HELLO", 3)
    subscribed("SUBSCRIBE", "news")
    with s.within(FEW_ROUND_TRIPS):
        assert cached_after(tracking, reads) == dict.fromkeys(keys, "old")
    with s.within(FEW_ROUND_TRIPS):
        assert subscribed.pipeline(reads) == ["old"] * len(keys)
    with s.within(FEW_ROUND_TRIPS):
        muted.send(["CLIENT", "REPLY", "OFF"], *(["SET", key, "new"] for key in keys), ["CLIENT", "REPLY", "ON"])
        assert muted.receive() == "OK"
    tracking.send(["PING"])
    assert {key for _, some in iter(tracking.receive, "PONG") for key in some} == set(keys)
    assert s.read(2, keys) == ["new"] * len(keys)
    never_keeps_old_value(s, tracking)
    prefixes = s.client(1)
    prefixes("HELLO", 3)
    prefixes("CLIENT", "TRACKING", "ON", "BCAST")
    sleep(0.1)
    never_keeps_old_value(s, prefixes)
