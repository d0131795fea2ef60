"""part_herds.py - a part of the clients `herds`: readers that fill a key with several commands, or with rare ones.
The key has a rule. Rules (2) and (6) of herd_history.py apply."""
import batch_forms
from herd_history import FILL, PART, QUERY, old_versions, parts
from history import DEL, GET, OK
from job_history import is_upset
from machine import sleep

LOAD = 0.03
FIELDS = "abc"
HASH_FILLS = [lambda v: [["HSET", field, v] for field in FIELDS],
              lambda v: [["HSETNX", field, v] for field in FIELDS],
              lambda v: [["HMSET", "a", v, "b", v], ["HSETEX", "FIELDS", 1, "c", v]]]
# These are only right in one step, also with Redis.
ATOMIC_HASH_FILLS = [lambda v: [["DEL"], ["HSET", "a", v, "b", v], ["HINCRBY", "c", v]]]
ATOMIC_STRING_FILLS = [lambda v: [["SET", v], ["APPEND", v], ["APPEND", v]]]


class PartHerd:
    def __init__(self, rng, number):
        self.key, self.form = "ruled:parts:%d" % number, rng.choice(["plain", "pipeline", *batch_forms.ATOMIC])
        self.is_atomic = self.form in batch_forms.ATOMIC
        self.writes = rng.choice(HASH_FILLS + (ATOMIC_HASH_FILLS + ATOMIC_STRING_FILLS) * self.is_atomic)
        self.is_hash = self.writes not in ATOMIC_STRING_FILLS
        self.delete = rng.choice([["DEL"], ["DELEX"], ["PEXPIRE", 0], ["HDEL", *FIELDS] if self.is_hash else ["GETDEL"]])
        self.version, self.operations = 1, []

    def read(self, call):
        sleep(call.rng.uniform(0, 3 * LOAD))
        words = call.rng.choice([["HVALS"], ["HMGET", *FIELDS]]) if self.is_hash else ["GET"]
        o = call(GET, self.key, [words[0], self.key, *words[1:]])
        if o.outcome != OK:
            return
        versions = [int(v) for v in (o.value if self.is_hash else (o.value or b"").decode()) if v is not None]
        if versions:
            self.operations.append(o._replace(kind=GET if len(versions) == len(FIELDS) else PART, value=min(versions)))
            return
        self.operations.append(o._replace(kind=QUERY, value=(version := self.version)))
        sleep(LOAD)
        stored = batch_forms.send(call, self.form, FILL, [[w[0], self.key, *w[1:]] for w in self.writes(version)])
        self.operations.append(stored[0]._replace(value=version, end=stored[-1].end))

    def change(self, call):
        sleep(call.rng.uniform(0, 2 * LOAD))
        self.version += 1
        self.operations.append(call(DEL, self.key, [self.delete[0], self.key, *self.delete[1:]])._replace(value=self.version))

    def wrong(self, faults, moves):
        """Only the node that has seen the first command of a fill knows that the next one is its rest."""
        upsets = faults if self.is_atomic else faults + moves
        if is_upset(upsets, min(o.begin for o in self.operations), max(o.end for o in self.operations)):
            return []
        return old_versions(self.operations) + parts(self.operations, self.is_atomic)
