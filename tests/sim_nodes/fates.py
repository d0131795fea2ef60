"""fates.py - clients whose keys stay, expire, or are deleted or dropped. fate_history.py checks what they see."""
import itertools

from caller import Callers
from fate_history import DROP, TTL, WHY, Times, check
from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN
from machine import now

CLIENTS = 2
KEYS = 16    # that a client watches at the same time
PAUSE = 0.3  # seconds at most between two reads of a key
LIFE = 8     # seconds at most
FATES = ["stays", "px", "px", "pexpire", "shortened", "del", "prefix", "tag"]
OFTEN = 0.5  # of the seeds use a fate


class Life:
    def __init__(self, key, fate, length):
        self.key, self.fate, self.ms, self.operations = key, fate, int(length * 1000), []
        self.turn, self.end = now() + length, now() + 2 * length + 1

    def store(self, call):
        options = {"px": ["PX", self.ms], "shortened": ["EX", 3600], "tag": ["TAGS", "all", self.key]}.get(self.fate, [])
        o = call(SET, self.key, ["SET", self.key, "value", *options])
        seconds = {"px": self.ms / 1000, "shortened": 3600}.get(self.fate)
        self.operations += [o] + [o._replace(kind=TTL, value=seconds)] * (seconds is not None)
        return o.outcome == OK

    def meet_fate(self, call):
        if self.fate in ("pexpire", "shortened"):
            o = call(TTL, self.key, ["PEXPIRE", self.key, self.ms])._replace(value=self.ms / 1000)
        elif self.fate == "del":
            o = call(DEL, self.key, ["DEL", self.key])
            if o.outcome == REFUSED and not call.workload.plan.keeps(self.key):  # the node repeats it
                o = o._replace(outcome=UNKNOWN)
        elif self.fate in ("prefix", "tag"):
            o = call(DROP, self.key, ["INVALIDATE", self.fate, self.key])
            if o.outcome == REFUSED and o.value.startswith("BUSY"):  # all nodes were asked, and only some were busy
                o = o._replace(outcome=UNKNOWN)
            if o.outcome != OK and not call.workload.plan.keeps(self.key):  # the node deletes the group's keys later
                self.operations.append(o._replace(kind=DEL, outcome=UNKNOWN))
        else:
            return
        self.operations.append(o)
        self.fate = None


class Fates(Callers):
    NAME = "fates"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.lives, self.numbers = [], itertools.count()
        self.fates = [fate for fate in FATES if self.rng.random() < OFTEN] or FATES
        for _ in range(CLIENTS):
            self.run(self.play, self.caller())

    def play(self, call):
        lives = []
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            for _ in range(min(KEYS - len(lives), 4)):
                key = "%s:%05d" % (call.rng.choice(["fate:kept", "fate:cache"]), next(self.numbers))
                self.lives.append(Life(key, call.rng.choice(self.fates), call.rng.uniform(0.01, LIFE / 2)))
                lives += self.lives[-1:] * self.lives[-1].store(call)
            for life in lives:
                if now() > life.turn:
                    life.meet_fate(call)
            reads = call.pipeline([(GET, life.key, [["GET", life.key]]) for life in lives])
            lives = [life for life, read in zip(lives, reads) if self.goes_on(call, life, read)]

    def goes_on(self, call, life, read):
        if read.outcome != OK or read.value is not None:
            life.operations.append(read)
            return now() < life.end
        why = call(WHY, life.key, ["CORRAL", "WHY", life.key])
        life.operations += [read._replace(outcome=MISS), why._replace(value=why.value.decode()) if why.outcome == OK else why]
        return False

    def wrong(self, upsets):
        w = self.weather
        kept, cached = Times(upsets, w.faulty, w.moves), Times(w.faulty, w.faulty, w.moves)
        return [violation for life in self.lives for violation in
                check(life.operations, kept if self.plan.keeps(life.key) else cached, self.plan.may_evict(life.key))]
