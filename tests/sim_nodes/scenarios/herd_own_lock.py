"""An application that locks a key and reads it again, like dogpile.cache, does not stall. If deletes closely follow
its loads, it needs `lock own` for this. No stale set stays."""
from machine import now, sleep
from scenarios.common.herds import Multiplexed, Pool, advice, new_key

SETUP = {"nodes": 2, "workers": 2, "options": {"herd-protect": "named* lock own; *"}}
LOAD, READERS = 0.3, 10


class RoundRobin(Pool):
    def __call__(self, *words):
        self.idle.append(self.idle.pop(0))
        return super().__call__(*words)


class Site:
    def __init__(self, s, kind, caches):
        self.s, self.key, self.caches = s, new_key(s, kind), caches
        self.row, self.queries, self.is_locked = 0, 0, False

    def read(self, number, cache):
        sleep(number * 0.02)
        began = now()
        if cache("GET", self.key) is None:
            while self.is_locked:
                sleep(0.01)
            self.is_locked = True
            if cache("GET", self.key) is None:
                value, self.queries = "%d at %f" % (self.row, now()), self.queries + 1
                sleep(LOAD)
                cache("SET", self.key, value)
            self.is_locked = False
        return now() - began

    def edit(self):
        self.row += 1
        self.s.ask(1, "DEL", self.key)

    def stampede(self, edits):
        """Returns the number of queries, and the time of the slowest page."""
        if edits > 0:
            self.edit()
        self.queries, self.caches = 0, self.caches[-1:] + self.caches[:-1]
        results = [self.s.meanwhile(lambda reader=reader: self.read(*reader)) for reader in enumerate(self.caches)]
        if edits == 2:
            sleep(LOAD / 2)
            self.edit()
        slowest = max([result() for result in results])
        assert self.s.ask(1, "GETRANGE", self.key, 0, -1).split()[:1] in ([], [str(self.row)])
        return self.queries, slowest


def loses_its_lock(s, site):
    one, other, third = site.caches[:3]
    key = new_key(s, site.key.partition(":")[0])
    assert one("GET", key) is None and other("GET", key) is None
    one("SET", key, "old")
    s.ask(1, "DEL", key)
    assert third("GET", key) is None
    third("SET", key, "new")
    other("SET", key, "old")
    assert s.ask(1, "GETRANGE", key, 0, -1) != "old", key


def only_seems_to_lock(s, kind, cache):
    """Many misses find no row. A slow load must still not pass for the one after the delete."""
    key = new_key(s, "first-" + kind)
    for request in ["GET"], ["GET"], ["SET", 1], ["SET", 2]:  # so the node sees that there are several threads
        cache(request[0], key, *request[1:])
    for misses in 1, 1, 1, 1, 3, 3, 3, 3:
        key = new_key(s, kind)
        assert [cache("GET", key) for _ in range(misses)] == [None] * misses
        sleep(0.05)
        cache("SET", key, "row")
    sleep(2)
    key = new_key(s, kind)
    for request in ["GET"], ["GET"], ["SET", "old"], ["DEL"], ["GET"], ["GET"], ["SET", "old"]:
        cache(request[0], key, *request[1:])
    assert s.ask(1, "EXISTS", key) == 0, kind


def only_seems_unshared(s, site):
    """The node has seen the lock. But now several threads use a connection, or a pool, and the oldest load ends last."""
    for is_pool, pause in (False, 0), (False, LOAD), (True, 0):
        site.stampede(1)
        sleep(5)
        site.stampede(1)
        key, first = new_key(s, site.key.partition(":")[0]), s.client(1)
        last = s.client(1) if is_pool else first
        assert [first("GET", key) for _ in range(3)] == [None] * 3
        sleep(pause)
        first("SET", key, "old")
        s.ask(1, "DEL", key)
        sleep(pause)
        assert [last("GET", key), last("GET", key)] == [None, None]
        sleep(pause)
        last("SET", key, "old")
        assert s.ask(1, "EXISTS", key) == 0, (is_pool, pause)


def slow_holder_changes_connection(s):
    """Each process has its own lock, and a pool that has needed only one connection so far."""
    def load(cache, key):
        assert [cache("GET", key), cache("GET", key)] == [None, None]
        sleep(LOAD)
        cache("SET", key, "old")

    first, second, other_process = (s.client(1) for _ in range(3))
    for cache in [first, other_process] * 3:
        load(cache, new_key(s, "local"))
        sleep(1)
    key = new_key(s, "local")
    assert [first("GET", key), first("GET", key)] == [None, None]
    load(other_process, key)
    s.ask(1, "DEL", key)
    sleep(LOAD)
    load(second, key)  # two readers queue up for the lock, and then its holder stores the old row
    assert s.ask(1, "EXISTS", key) == 0


def threads_need_no_setting(s, site):
    site.stampede(1)  # the node learns from it
    for _ in range(2):  # the first loader still has an open miss from the last stampede
        sleep(1)
        queries = site.stampede(1)[0]
        assert queries <= 2 or (queries < READERS and "seem to lock threads" in advice(s)), queries
    sleep(6)  # with the next pause, these misses have timed out
    for edits in 1, 2, 1, 2, 2, 1:
        sleep(4)
        queries, slowest = site.stampede(edits)
        most = 2 * edits - 1  # after a delete during a load, the next value comes too soon for probation
        assert edits <= queries <= most and slowest < (most + 0.5) * LOAD, (edits, queries, slowest)
    loses_its_lock(s, site)


def play(s):
    threads_need_no_setting(s, Site(s, "threads", [s.client(1 + n % 2) for n in range(READERS)]))
    only_seems_unshared(s, Site(s, "unshared", [s.client(1) for _ in range(READERS)]))
    only_seems_to_lock(s, "absent-pool", RoundRobin(s, 5))
    only_seems_to_lock(s, "absent-shared", Multiplexed(s))
    for kind, caches in {"threads": [s.client(1 + n % 2) for n in range(READERS)], "pool": [Pool(s, 16)] * READERS,
                         "fifo": [RoundRobin(s, 16)] * READERS, "shared": [Multiplexed(s)] * READERS}.items():
        queries, slowest = Site(s, "named-" + kind, caches).stampede(2)
        assert queries == 2 and slowest < 2.5 * LOAD, (kind, queries, slowest)
        for _ in range(2):  # the node learns from the first one
            queries, slowest = Site(s, "new-" + kind, caches).stampede(0)
            sleep(2)
        assert queries == 1 and slowest < 1.5 * LOAD, (kind, queries, slowest)
        restless = Site(s, "restless-" + kind, caches)
        counts = [restless.stampede(2)[0] for _ in range(3)]
        assert counts[-1] <= 2 or "seem to lock restless-" + kind in advice(s), (kind, counts)
        site = Site(s, "named-steady-" + kind, caches)
        site.stampede(1)  # the node learns from it
        sleep(2)
        assert site.stampede(1)[0] <= 1 + (kind == "fifo")  # this pool shows itself only now
        for edits in 1, 2, 1, 2, 2, 1:
            queries, slowest = site.stampede(edits)
            assert queries == edits and slowest < (edits + 0.5) * LOAD, (kind, edits, queries, slowest)
        loses_its_lock(s, site)
    slow_holder_changes_connection(s)
