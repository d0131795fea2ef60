"""Readers that share a connection and poll cause one query, or two with the reload. Their tokens judge each value exactly."""
from machine import sleep
from scenarios.common.herds import Polling, Pool, herd, new_key

SETUP = {"nodes": 2, "preempt_max": 0.0002,
         "options": {"herd-protect": "page*; few* fetches 1 park 200; kept*", "keep": "kept:*"}}


def stampedes(s):
    for k in 1, 2:
        queries, delay = herd(s, Polling(s, k), new_key(s, "page"), 0.25)
        assert queries == 1 and delay < 0.03, (queries, delay)
        queries, delay = herd(s, Polling(s, k), new_key(s, "page"), 0.25, apart=0.009)
        assert queries == 2 and delay < 0.25, (queries, delay)

    key, cache = new_key(s, "page"), Polling(s)
    waiting = s.meanwhile(lambda: sleep(0.01) or herd(s, Pool(s, 30), key, 0.25, readers=1))
    assert herd(s, cache, key, 0.25)[0] + waiting()[0] == 1, "a read that waits gets the value of one that polls"

    key = new_key(s, "page-absent")
    herd(s, cache, key, 0.05, exists=False, readers=60, apart=0.05)
    assert herd(s, cache, key, 0.05, exists=False)[1] < 0.02, "readers stop waiting for a key that is never stored"


def failed_load(s):
    """The fence would take the fresh value for that of the failed load."""
    key, failing, cache = new_key(s, "page"), Polling(s), Polling(s, 2)
    assert failing("GET", key) is None
    s.ask(1, "DEL", key)
    assert cache("GET", key) is None
    cache("SET", key, "fresh")
    assert s.ask(1, "GETRANGE", key, 0, -1) == "fresh"


def hot_key(s):
    """The fence would put the stale value on probation."""
    key, cache, others = new_key(s, "page"), Polling(s), s.client(1)
    assert cache("GET", key) is None
    s.ask(1, "DEL", key)
    sleep(2)
    for _ in range(10):
        others("GETLEASE", key, "MISSED")
    cache("SET", key, "stale")
    assert s.ask(1, "EXISTS", key) == 0


def overlapping_loads(s):
    """After a delete among many loads, readers that keep coming must not refuse each other's values for long."""
    key, caches = new_key(s, "page"), [Polling(s) for _ in range(60)]

    def visit(number):
        sleep(number * 0.05)
        if missed := caches[number].send("GETLEASE", key, "MISSED") if number < 10 else caches[number]("GET", key) is None:
            sleep(0.49)  # ends just before another reader comes
            caches[number]("SET", key, "row of %d" % number)
        return bool(missed)

    visits = [s.meanwhile(lambda n=n: visit(n)) for n in range(len(caches))]
    sleep(0.48)
    s.ask(1, "DEL", key)
    assert (queries := sum(visit() for visit in visits[10:])) <= 10, queries


def earlier_miss(s):
    """The value of a read in MULTI would take the token."""
    key, cache = new_key(s, "page"), Polling(s)
    assert [cache.send(*words) for words in (["MULTI"], ["GET", key], ["EXEC"])][-1] == [None]
    s.ask(1, "DEL", key)
    assert cache("GET", key) is None
    cache("SET", key, "stale")
    assert s.ask(1, "EXISTS", key) == 0


def limit(s):
    cache, first, second = Polling(s), new_key(s, "few"), new_key(s, "few")
    assert cache("GET", first) is None
    assert s.ask(2, "GETLEASE", second, "POLL", 199)[1] == "filling"
    assert "TRYAGAIN" in s.error_of(2, "GETLEASE", second, "POLL", 200)
    cache("SET", first, "row")
    assert cache("GET", second) is None


def kept_key(s):
    assert s.ask(1, "SET", "kept:1", "value", "LEASE", 0) == "OK" and s.ask(1, "GET", "kept:1") == "value"


def play(s):
    for part in stampedes, failed_load, hot_key, overlapping_loads, earlier_miss, limit, kept_key:
        part(s)
