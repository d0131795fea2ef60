"""framework_herds.py - a part of the clients `herds`: readers and writers that behave like real frameworks. Their keys have a
rule. Rule (5) of herd_history.py applies, and so does (5) of page_history.py."""
import pages
from herd_history import FILL, QUERY, uncorrected
from history import DEL, GET, OK
from job_history import is_upset
from machine import sleep
from page_history import stale_reads

BEHAVIOURS = ["late commits", "own locks", "idle readers"]
READERS = 8
LOAD = 0.3  # seconds that a query takes


class FrameworkHerd:
    def __init__(self, workload, number, behaviour):
        self.workload, self.behaviour, self.key = workload, behaviour, "ruled:%s:%d" % (behaviour.replace(" ", "-"), number)
        self.version, self.is_locked, self.operations = 1, False, []

    def miss(self, call):
        """Returns the read if it was a miss."""
        o = call(GET, self.key, ["GET", self.key])
        if o.outcome == OK and o.value is None:
            return o
        self.operations.append(o._replace(value=pages.version_of(o.value)) if o.outcome == OK else o)
        return None

    def load(self, call, miss):
        self.operations.append(miss._replace(kind=QUERY, value=(version := self.version)))
        sleep(LOAD)
        self.operations.append(call(FILL, self.key, ["SET", self.key, pages.value_of(version, True)])._replace(value=version))

    def load_with_lock(self, call):
        while self.is_locked:
            sleep(0.02)
        self.is_locked = True
        if not self.workload.over.is_set() and (miss := self.miss(call)):
            self.load(call, miss)
        self.is_locked = False

    def read(self, call, delay=0):
        sleep(delay)
        if not (miss := self.miss(call)):
            return
        if self.behaviour == "own locks":
            self.load_with_lock(call)
        elif self.behaviour != "idle readers" or call.rng.random() < 0.5:
            self.load(call, miss)

    def delete(self, call):
        self.operations.append(call(DEL, self.key, ["DEL", self.key])._replace(value=self.version))

    def play(self, writer, readers):
        w, commits_late = self.workload, self.behaviour == "late commits"
        if commits_late:
            self.delete(writer)
        for number, call in enumerate(readers[:READERS]):
            w.run(self.read, call, number * LOAD / READERS)
        threads = w.threads[-READERS:]
        sleep(writer.rng.uniform(0, LOAD / 2 if commits_late else 4 * LOAD))
        self.version += 1
        if not commits_late:
            self.delete(writer)
        for thread in threads:
            thread.join()
        self.read(readers[0])

    def wrong(self, faults, disturbances):
        span = min(o.begin for o in self.operations), max(o.end for o in self.operations)
        if self.behaviour != "late commits":
            return stale_reads(self.operations, faults)
        return [] if is_upset(faults + disturbances, *span) else uncorrected(self.operations)
