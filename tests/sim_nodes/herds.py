"""herds.py - clients that miss the same key at once: without a rule, with one, and with leases. See herd_history.py."""
import itertools
import random
from functools import partial

import batch_herds
import pages
import part_herds
from caller import Callers
from framework_herds import BEHAVIOURS, FrameworkHerd
from herd_history import FILL, QUERY, load_time, long_reads, not_taken_over, old_versions, reloads, too_many_queries, two_leases
from history import DEL, GET, MISS, OK
from machine import Thread, sleep

RULE = "ruled:* park 2000 lease 1000; page:*; soft:* deletes soft; fixed:* addresses fixed"
RULE_BY_DATABASE = "; ".join("db:%d %s" % (db, rule) for db in (0, batch_herds.DB) for rule in RULE.split("; "))
# Each seed has about half of these. README.md explains them.
FEATURES = ["timestamps", "shared", "pools", "slow keys", "expiry", "deletes", "disconnects", "soft deletes", *BEHAVIOURS,
            "fixed addresses", "fills in parts", "polls"]
READERS = 20
HARMLESS = 0.2  # seconds of a read without a rule: 50 ms of waiting, and the delays of the network and the scheduler
PAUSE = 1.5     # seconds at most between two herds
QUERIES = 0.03  # seconds that a query takes
TOO_LONG = {"ruled": 1.75, "leased": 2}  # seconds of a load for which readers would wait in vain
SLOW = 1.3      # the same for a query that outlasts the rule's lease


def features_of(seed):
    rng = random.Random("herds: %d" % seed)
    return [feature for feature in FEATURES if rng.random() < 0.5]


class Herd:
    def __init__(self, key, is_slow, differs, disconnects):
        self.key, self.is_slow, self.version, self.operations = key, is_slow, 1, []
        self.differs, self.disconnects = differs, disconnects
        self.lacks_room = False  # the node has had no memory for a lease or for the value

    def read(self, call, number):
        sleep(call.rng.uniform(0, 0.005))
        o, token = self.ask(call)
        if o.outcome != OK or o.value is not None:
            self.operations.append(o)
            return
        version = self.version
        self.operations.append(o._replace(kind=QUERY, value=version, connection=number))
        if self.disconnects and sum(o.kind == QUERY for o in self.operations) == 1:
            call.close()
            if call.rng.random() < 0.5:  # otherwise it fills over a new connection
                return
        sleep(call.rng.choice([QUERIES, SLOW]) if self.is_slow else QUERIES)
        value = pages.value_of(version, self.differs)
        o = call(FILL, self.key, ["SETLEASE", self.key, int(token), value] if token else ["SET", self.key, value])
        self.lacks_room |= token is not None and int(token) == 0 or o.value in (0, b"0") or str(o.value).startswith("OOM")
        self.operations.append(o._replace(value=version, connection=number,
                                          outcome=MISS if o.outcome == OK and o.value != b"OK" else o.outcome))

    def ask(self, call):
        """Returns the read, and the token of a lease."""
        if not self.key.startswith("leased:"):
            o = call(GET, self.key, ["GET", self.key])
            return o._replace(value=pages.version_of(o.value)) if o.outcome == OK and o.value else o, None
        o = call(GET, self.key, ["GETLEASE", self.key, "WAIT", 6000])
        if o.outcome != OK:
            return o, None
        lease = dict(zip(o.value[::2], o.value[1::2]))
        if lease[b"state"] == b"live":
            return o._replace(value=pages.version_of(lease[b"value"])), None
        return o._replace(value=None, outcome=OK if lease[b"state"] == b"granted" else MISS), lease.get(b"token")

    def change(self, call):
        sleep(call.rng.uniform(0, 2 * QUERIES))
        self.version += 1
        self.operations.append(call(DEL, self.key, ["DEL", self.key])._replace(value=self.version))


class Herds(Callers):
    NAME = "herds"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.herds, self.protection = [], self.plan.options.get("herd-protect")
        if self.protection == RULE_BY_DATABASE:
            self.protection = RULE
        self.features, self.pages, self.frameworks = self.plan.herds, [], []
        self.applications = {name: [shape(self, alias) for alias in (1, 2, 3)] for name, shape in pages.SHAPES.items()}
        self.run(self.play, self.caller(), [self.caller() for _ in range(READERS)])
        self.batches, self.parts = [], []
        if self.protection != "no":
            self.run(self.play_batches, *(self.caller(["SELECT", batch_herds.DB]) for _ in range(1 + batch_herds.READERS)))

    def choose(self, usual, *features):
        return self.rng.choice([usual, *(feature for feature in features if feature in self.features)])

    def play_page(self, number, writer):
        load = self.rng.choice(pages.SLOW) if "slow keys" in self.features and self.rng.random() < 0.3 else pages.QUICK
        shape = self.choose("threads", "pools", "shared", "polls")
        cause = self.choose("new", "deletes", "expiry", "soft deletes")
        page = pages.Page(self, number, shape, cause, load)
        page.play(self.applications[page.shape], writer)
        self.pages.append(page)

    def play_batches(self, writer, *readers):
        """Its threads are not in self.threads, because the other herds wait for those."""
        while not self.over.wait(writer.rng.uniform(0, 2 * PAUSE)):
            if in_parts := self.protection == RULE and "fills in parts" in self.features and writer.rng.random() < 0.5:
                herd = part_herds.PartHerd(writer.rng, len(self.parts))
            else:
                herd = batch_herds.BatchHerd(self, len(self.batches), self.protection == RULE and writer.rng.random() < 0.6)
            tasks = [partial(herd.change, writer), *(partial(herd.read, call) for call in readers)]
            threads = [Thread(task) for task in tasks]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            herd.read(readers[0])
            (self.parts if in_parts else self.batches).append(herd)

    def play(self, writer, readers):
        for number in itertools.count():
            if self.over.wait(self.rng.uniform(0, PAUSE)):
                return
            if self.protection == RULE and self.rng.random() < 0.5:
                self.play_page(number, writer)
                continue
            if self.protection == RULE and self.rng.random() < 0.4 and (behaviour := self.choose(None, *BEHAVIOURS)):
                (herd := FrameworkHerd(self, number, behaviour)).play(writer, readers)
                self.frameworks.append(herd)
                continue
            kind = self.rng.choice(["leased", "ruled" if self.protection == RULE else "herd"])
            is_slow = self.rng.random() < 0.15
            has_own_prefix = is_slow and not (kind == "leased" and "slow keys" in self.features)
            herd = Herd("%s:%s%d" % (kind, "slow:" * has_own_prefix, number), is_slow, "timestamps" in self.features,
                        kind == "leased" and self.choose(None, "disconnects") is not None)
            tasks = [(herd.read, call, n) for n, call in enumerate(readers, 1)] + [(herd.change, writer)] * (number % 2)
            for task in tasks:
                self.run(*task)
            for thread in self.threads[-len(tasks):]:
                thread.join()
            herd.read(readers[0], READERS + 1)
            if self.plan.is_full and sum(o.kind == QUERY for o in herd.operations) > 1:
                herd.lacks_room |= any(map(self.has_only_kept_keys, self.weather.nodes.running()))
            self.herds.append(herd)

    def has_only_kept_keys(self, k):
        """Such a node has nothing but leases to evict."""
        kept, store = (self.weather.nodes.fields(k, "memory", prefix) for prefix in ("kept_", "store_"))
        return int(kept.get("bytes", 0)) > 0.99 * int(store.get("live", 0)) > 0

    def wrong(self, upsets):
        found, too_slow = [], set()
        for herd in self.herds:
            kind = herd.key.partition(":")[0]
            has_room, disturbances = not (herd.lacks_room and self.plan.is_full), upsets + self.weather.moves
            if kind == "herd":
                found += long_reads(herd.operations, HARMLESS, disturbances + self.weather.delays + self.weather.new_links)
                continue
            if kind == "leased" and has_room:
                found += too_many_queries(herd.operations, 1 + herd.disconnects, disturbances + self.weather.new_links)
                if herd.disconnects and kind not in too_slow:
                    found += not_taken_over(herd.operations, disturbances + self.weather.delays)
            elif has_room and not herd.is_slow and kind not in too_slow:
                found += too_many_queries(herd.operations, 1 + reloads(herd.operations), disturbances + self.weather.flushes)
            if (kind == "leased" or not herd.is_slow) and load_time(herd.operations) > TOO_LONG[kind]:  # because of a fault
                too_slow.add(kind)
            found += old_versions(herd.operations)
            found += two_leases(herd.operations) if kind == "leased" else []
        for herd in self.batches:
            found += herd.wrong(self.weather.faulty)
        for herd in self.parts:
            found += herd.wrong(self.weather.faulty, self.weather.moves)
        for herd in self.frameworks:
            found += herd.wrong(self.weather.faulty, upsets + self.weather.moves + self.weather.delays)
        for page in self.pages:
            found += page.wrong(self.weather.faulty + self.weather.moves + self.weather.delays)
        return found
