"""groups.py - clients that drop a group of keys at all nodes, while other clients read some of these keys all the time.

Each client has a database of its own, and two forms for its batches. No value may be read after its drop."""
import itertools

import batch_forms
import history
from caller import Callers
from history import DEL, GET, MISS, OK, SET, UNKNOWN

CLIENTS = 4
KEYS = 8         # of each group, so that most nodes have some
READERS = 2      # of hot keys in each group
PAUSE = 2        # seconds at most until a client drops the keys that it has stored
HOT_READS = 26   # in one pipeline, which is enough for a near copy
HOT_PAUSE = 0.2  # seconds at most between two such pipelines


class Groups(Callers):
    NAME = "groups"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.numbers = [], itertools.count(1)
        for db in range(1, CLIENTS + 1):
            name = "group:%d:" % db
            keys = [name + str(n) for n in range(KEYS)]
            drop = self.rng.choice([["INVALIDATE", "PREFIX", name], ["INVALIDATE", "TAG", name]])
            self.run(self.play, self.caller(["SELECT", db]), name, keys, drop, self.rng.choices(batch_forms.ALL, k=2))
            for key in keys[:READERS]:
                self.run(self.heat, self.caller(["SELECT", db]), key)

    def play(self, call, name, keys, drop, forms):
        while not self.over.is_set():
            number, form = next(self.numbers), call.rng.choice(forms)
            tags = [] if form == "multi-key" and "PREFIX" in drop else ["TAGS", name]  # MSET takes none
            writes = batch_forms.send(call, form, SET, [["SET", key, number, *tags] for key in keys])
            self.history += [o._replace(value=number) for o in writes]
            self.over.wait(call.rng.uniform(0, PAUSE))
            call.close()  # any node may drop the group
            o = call(DEL, name, drop)
            self.history += [o._replace(key=key, outcome=OK if o.outcome == OK else UNKNOWN) for key in keys]
            self.note(batch_forms.send(call, call.rng.choice(forms), GET, [["GET", key] for key in keys]))

    def heat(self, call, key):
        while not self.over.wait(call.rng.uniform(0, HOT_PAUSE)):
            self.note([call(GET, key, *[["GET", key]] * HOT_READS)])

    def note(self, reads):
        self.history += [o._replace(value=o.value and int(o.value), outcome=OK if o.value else MISS)
                         for o in reads if o.outcome == OK]

    def wrong(self, _):
        return history.check(self.history)
