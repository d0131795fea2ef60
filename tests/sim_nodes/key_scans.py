"""key_scans.py - clients that list, count and flush the keys of a database, while scripts move some to the joint node.

listing_history.py has the rules. No value may be read after its flush."""
import itertools
import math

import history
import listing_history
from caller import Callers
from history import DEL, GET, MISS, OK, SET, UNKNOWN
from listing_history import DBSIZE, KEYS, RANDOMKEY, SCAN

LISTED_DB, FLUSHED_DB = 12, 13
NAMES = [b"listed:%d" % n for n in range(80)]
PAUSE = 0.1  # seconds at most between two calls
LATE = 10    # seconds for which a failed write may still take effect
TOUCH = "for _, key in ipairs(KEYS) do redis.call('PERSIST', key) end"
FORMS = [lambda words: [words]] * 3 + [
    lambda words: [["EVAL", "return {redis.call(unpack(ARGV))}", 0, *words]],
    lambda words: [["EVAL", "redis.call('DEL', KEYS[1]) return {redis.call(unpack(ARGV))}", 1, "unlisted", *words]],
    lambda words: [["MULTI"], words, ["EXEC"]]]


class KeyScans(Callers):
    NAME = "key_scans"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.listings = []  # the arguments of listing_history.check()
        self.history, self.doubted = [], dict.fromkeys(NAMES, -math.inf)
        self.count = self.rng.choice([5, 20, 1000])
        self.size = self.rng.choice([1, 100] if self.plan.is_full else [1, 2000])  # large values move slowly
        self.run(self.list_keys, self.caller(["SELECT", LISTED_DB]))
        self.run(self.move, self.caller(["SELECT", LISTED_DB]))
        self.run(self.flush, self.caller(["SELECT", FLUSHED_DB]))
        if self.rng.random() < 0.5:
            self.run(self.move, self.caller(["SELECT", FLUSHED_DB]))

    # ---- listing ----

    def list_keys(self, call):
        while not self.over.wait(PAUSE):
            deleted = set(call.rng.sample(NAMES, 20))
            writes = call.pipeline([(DEL, key, [["DEL", key]]) if key in deleted else
                                    (SET, key, [["SET", key, "x" * self.size]]) for key in NAMES])
            self.doubted.update((o.key, o.end + LATE) for o in writes if o.outcome != OK)
            sure = {key for key in NAMES if self.doubted[key] < writes[0].begin}
            answers = [self.scan(call)] + [self.once(call, words) for words in ([KEYS, "*"], [DBSIZE], [RANDOMKEY]) * 3]
            reads = call.pipeline([(GET, key, [["STRLEN", key]]) for key in NAMES])
            stayed = {o.key for o in reads if o.outcome == OK and int(o.value)} & sure - deleted
            self.listings += [(calls, stayed, set(NAMES) - (deleted & sure)) for calls in answers if calls]

    def once(self, call, words):
        """Returns a list with the Operation if it has succeeded."""
        if self.over.wait(call.rng.uniform(0, PAUSE)):
            return []
        if call.rng.random() < 0.2:
            call.close()  # a cursor is valid at each node
        requests = call.rng.choice(FORMS)(words)
        o = call(words[0], "listed:*", *requests)
        return [o if requests == [words] else o._replace(value=o.value[0])] if o.outcome == OK else []

    def scan(self, call):
        calls = []
        while not calls or calls[-1].value[0] != b"0":
            if self.over.is_set():
                return []
            calls += self.once(call, [SCAN, calls[-1].value[0] if calls else 0, "MATCH", "listed:*", "COUNT", self.count])
        return calls

    def move(self, call):
        while not self.over.wait(call.rng.uniform(0, 1)):
            call("EVAL", "listed:*", ["EVAL", TOUCH, 6, *call.rng.sample(NAMES, 6)])

    # ---- flushing ----

    def flush(self, call):
        keys = NAMES[:40]
        for number in itertools.count(1):
            if self.over.wait(call.rng.uniform(0, PAUSE)):
                return
            writes = call.pipeline([(SET, key, [["SET", key, number]]) for key in keys])
            self.history += [o._replace(value=number) for o in writes]
            self.over.wait(call.rng.uniform(0, 3 * PAUSE))
            call.close()
            o = call(DEL, "listed:*", ["FLUSHDB"])
            self.weather.flushes.append((o.begin, o.end))
            self.history += [o._replace(key=key, outcome=OK if o.outcome == OK else UNKNOWN) for key in keys]
            self.history += [o._replace(value=o.value and int(o.value), outcome=OK if o.value else MISS)
                             for o in call.pipeline([(GET, key, [["GET", key]]) for key in keys]) if o.outcome == OK]

    def wrong(self, _):
        return history.check(self.history) + [found for listing in self.listings for found in listing_history.check(*listing)]
