"""caches.py - applications that cache the rows of a database. Each one gets a Trial."""
import contextlib
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import forms
from lib.resp import encode_all
from trial import MEMORY_MB, TooSlow
from verdict import MISSES, STALE
from words import batches, gets, names, sets

BORROWED_S = 2.5  # by then, the joint node has returned a small key
MAX_AGE_S = 10
LONGEST_LOAD_S = MAX_AGE_S / 2  # what max-age allows, and less than lease-max-ms
RULE = "page:* park 10"  # one thread plays all clients, so a reader would wait in vain


class Cache:
    """Cache-aside. `rows` is the database, and a change of a row deletes its key."""

    def __init__(self, trial, value_bytes=2000):
        self.trial, self.value_bytes, self.rows = trial, value_bytes, {}

    def write_rows(self, keys):
        self.rows.update((key, self.trial.random.randbytes(self.value_bytes)) for key in keys)
        return keys

    def stores(self, keys):
        return sets({key: self.rows[key] for key in keys})

    def invalidate(self, keys):
        self.trial.send([["DEL", key] for key in keys], self.trial.connect(2))

    def view(self, keys):
        """Reads the keys, ten at a time, and loads the missing ones."""
        for batch, client in zip(batches(keys, 10), self.trial.clients):
            replies = self.trial.send(gets(batch), client)
            self.trial.expect(replies, [self.rows[key] for key in batch])
            self.trial.send(self.stores([key for key, reply in zip(batch, replies) if reply is None]), client)

    def browse(self):
        """Rows change while nobody loads them."""
        keys = self.write_rows(names("page:calm", 150))
        self.view(keys)
        self.invalidate(self.write_rows(keys[::5]))
        time.sleep(BORROWED_S)
        self.view(keys)

    def race(self, meanwhile=lambda: None):
        """Rows change while clients load them, so all these clients store old values. Returns the keys."""
        loads = [Load(self, number, *behaviour) for number, behaviour in enumerate(Load.BEHAVIOURS)]
        keys, began = [key for load in loads for key in load.keys], time.monotonic()
        for load in loads:
            load.miss()
        missed = time.monotonic()
        meanwhile()
        self.invalidate(self.write_rows(keys))
        for load in sorted(loads, key=lambda load: load.is_slow):
            if load.is_slow:
                time.sleep(max(0, missed + BORROWED_S - time.monotonic()))
            load.store()
        if time.monotonic() - began > LONGEST_LOAD_S and not self.trial.is_redis:
            raise TooSlow(f"a load took more than {LONGEST_LOAD_S:g} s")
        return keys

    def expect_no_stale_sets(self, keys):
        """Redis keeps them, but Corral promises to refuse them. A miss is the right reply here, so it does not count."""
        self.trial.limits[STALE] = 0
        self.trial.counts[STALE] += sum(isinstance(reply, bytes) for reply in self.trial.prepare(gets(keys)))


class TaggedCache(Cache):
    """A change of a row invalidates a tag. With Redis, a tag is a set of keys."""

    def stores(self, keys):
        if self.trial.is_redis:
            return super().stores(keys) + [["SADD", "tag:" + key, key] for key in keys]
        return [[*words, "TAGS", "tag:" + words[1]] for words in super().stores(keys)]

    def invalidate(self, keys):
        tags = ["tag:" + key for key in keys]
        if self.trial.is_redis:
            super().invalidate(self.trial.prepare([["SUNION", *tags]])[0] + tags)
        else:
            self.trial.prepare([["INVALIDATE", "TAG", *tags]])


class Load:
    """A client that loads a key of each node. Its behaviour decides whether a cluster moves these keys, and when."""
    BEHAVIOURS = list(itertools.product(["in the same form", "with an index", "one by one"], *[[False, True]] * 3))

    def __init__(self, cache, number, stores, is_slow, reads_session, has_bystander):
        self.trial, self.is_slow, self.form = cache.trial, is_slow, forms.plain if stores == "one by one" else None
        self.client, self.bystander = self.trial.connect(number), self.trial.connect(number + 1) if has_bystander else None
        self.keys = cache.write_rows([f"page:edited:{tag}{number}" for tag in self.trial.hash_tags])
        self.reads = gets(self.keys + [f"session:{number}"] * reads_session)
        self.writes = cache.stores(self.keys) + [["SADD", f"index:{number}", *self.keys]] * (stores == "with an index")

    def miss(self):
        self.trial.send(self.reads, self.client)

    def store(self):
        if self.bystander:
            self.trial.send(self.reads, self.bystander)
        self.trial.send(self.writes, self.client, self.form)


def cache_aside(trial):
    trial.start(keep="session:*", herd_protect=RULE)
    cache = Cache(trial)
    with trial.counting_messages():
        cache.browse()
        cache.expect_no_stale_sets(cache.race())


def tags(trial):
    trial.start(keep="session:*")
    cache = TaggedCache(trial)
    with trial.counting_messages():
        cache.browse()
        cache.expect_no_stale_sets(cache.race())


def deny_list(trial):
    """During the loads, another application looks up many keys that never exist."""
    def look_up():
        if b"-" in (replies := trial.connect(1).exchange(lookups, b"+PONG\r\n").replace(b"$-1\r\n", b"")):
            raise ConnectionError(f"a lookup has failed: {replies[:100]!r}")

    trial.start(keep="session:*")
    lookups = encode_all([*gets(names("denied:" + trial.hash_tags[1], 12000)), ["PING"]])
    cache = TaggedCache(trial)
    cache.expect_no_stale_sets(cache.race(look_up))


@contextlib.contextmanager
def following(trial):
    """Tells the nodes that the keys of all changed rows are deleted, as `corral follow` does."""
    def report(node):
        position = []
        while not is_over.wait(0.5):
            reply = node.ask("CORRAL", "FOLLOWED", "shop", *position)
            position = [reply[reply.index("ticket") + 1], "FROM", "0/1", "TO", "0/1"]

    is_over = threading.Event()
    with ThreadPoolExecutor(trial.size) as pool:
        reports = pool.map(report, [] if trial.is_redis else trial.nodes)
        try:
            yield
        finally:
            is_over.set()
            list(reports)  # raises their exceptions


def max_age(trial):
    trial.start(keep="session:*", max_age=f"shop {MAX_AGE_S}s page:")
    cache = Cache(trial)
    with following(trial):
        for tag in trial.hash_tags:
            trial.until_cached("page:probe:" + tag)
        time.sleep(MAX_AGE_S)  # at first, all values expire early, which would hide the stale ones
        with trial.counting_messages():
            cache.view(unchanged := cache.write_rows(names("page:calm", 90)))
            edited = cache.race()
            time.sleep(MAX_AGE_S)
            cache.expect_no_stale_sets(edited)
            cache.view(unchanged)


def large_pages(trial):
    """The pages fill half of the memory, and never change."""
    trial.start()
    cache = Cache(trial, 50000)
    keys = cache.write_rows(names("page", MEMORY_MB * 10**6 // 2 // cache.value_bytes))
    for batch in batches(keys, 10):
        trial.prepare(cache.stores(batch))
    for order in keys, trial.random.sample(keys, len(keys)):
        with trial.counting_messages():
            for batch in batches(order, 10):
                trial.expect(trial.send(gets(batch)), [cache.rows[key] for key in batch])
    if not trial.borrows_to_read:
        trial.limits[MISSES] = 0
