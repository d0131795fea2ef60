"""batch_herds.py - a part of the clients `herds`: readers that wrap their requests in different forms, so that the key
moves to the joint node and back during its loads. It has a rule, or a tag. Rule (5) of page_history.py applies."""
import random

import batch_forms
import pages
from herd_history import FILL, QUERY, old_versions
from history import DEL, GET, OK
from job_history import is_upset
from machine import sleep
from page_history import stale_reads

DB = 9       # so that no other clients notice the drops
READERS = 6
QUICK = 0.03  # seconds that a query takes
SLOW = 1.6    # long enough for the key to go home
HELD = 0.4    # cluster-hold-ms: after so many seconds, a miss may come from a node that has not reached the holder


def forms_of(seed):
    """Returns the forms of the reads, and those of the stores."""
    rng = random.Random("forms: %d" % seed)
    return [rng.sample(batch_forms.ALL, rng.randint(1, 3)) for _ in range(2)]


class BatchHerd:
    def __init__(self, workload, number, has_rule):
        self.key, self.has_rule = "%s:batch:%d" % ("ruled" if has_rule else "tagged", number), has_rule
        self.other, self.differs = "other:%d" % (number % 8), "timestamps" in workload.features
        self.reads, self.stores = workload.plan.forms
        self.load = SLOW if has_rule and workload.rng.random() < 0.25 else QUICK
        self.version, self.operations = 1, []

    def read(self, call):
        sleep(call.rng.uniform(0, 3 * QUICK))
        o = batch_forms.send_beside(call, call.rng.choice(self.reads), GET, ["GET", self.key], ["GET", self.other])
        if o.outcome == OK and o.value is None:
            self.operations.append(o._replace(kind=QUERY, value=(version := self.version)))
            sleep(self.load)
            self.operations.append(self.store(call, pages.value_of(version, self.differs))._replace(value=version))
        elif o.outcome == OK:
            self.operations.append(o._replace(value=pages.version_of(o.value)))

    def store(self, call, value):
        """Like Magento, a transaction also changes a set. So it is not split."""
        form = call.rng.choice(self.stores)
        other = ["SADD", "index", "tag"] if form == "MULTI" else ["SET", self.other, 1]
        tags = [] if self.has_rule else ["TAGS", self.key]
        return batch_forms.send_beside(call, form, FILL, ["SET", self.key, value, *tags], other)

    def change(self, call):
        sleep(call.rng.uniform(0, self.load + QUICK))
        self.version += 1
        words = ["DEL", self.key] if self.has_rule else ["INVALIDATE", "TAG", self.key]
        self.operations.append(call(DEL, self.key, words)._replace(value=self.version))

    def wrong(self, faults):
        """Without a rule, a value is refused only if the node has a record of its miss."""
        if self.has_rule:
            return stale_reads(self.operations, faults)
        if is_upset(faults, min(o.begin for o in self.operations), max(o.end for o in self.operations)):
            return []
        if any(o.kind in (QUERY, FILL) and o.end - o.begin >= HELD for o in self.operations):
            return []
        return old_versions(self.operations)
