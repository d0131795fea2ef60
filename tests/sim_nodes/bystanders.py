"""bystanders.py - a client that writes keys before the faults of voter_steps.py, and reads them afterwards."""
import binascii
import contextlib

import bystander_history
from caller import Callers
from history import GET, MISS, OK, SET, UNKNOWN
from machine import sleep

KEYS = ["bystander:%s:%d" % (kind, n) for kind in ("kept", "cache") for n in range(150)]
KEEP = "bystander:kept:*"
ATTEMPTS = 20
SAMPLE = 10  # overwrite() takes every tenth key


class Bystanders(Callers):
    NAME = "bystanders"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.call, self.incidents = self.caller(), []
        self.weather.bystanders.append(self)

    def send_all(self, kind, command, *words):
        """The connection may lead to a process that has ended."""
        for _ in range(ATTEMPTS):
            operations = self.call.pipeline([(kind, key, [[command, key, *words]]) for key in KEYS])
            if all(o.outcome == OK for o in operations):
                return operations
            sleep(0.1)
        raise AssertionError("%s fails although the faults are over" % command)

    def holders(self, asked):
        """Yields each key with the set of nodes that serve it, as the asked node knows them."""
        ranges = self.weather.nodes.holders(asked)
        for key in KEYS:
            slot = binascii.crc_hqx(key.encode(), 0) % 16384
            yield key, {k for first, last, k in ranges if first <= slot <= last}

    def note_homes(self, asked):
        for key, holders in self.holders(asked):
            self.incidents[-1].homes[key] |= holders

    def note_transfers(self, k):
        """Donors send clients to node K before it has the lease and names itself. Only with standbys can they take
        these slots back with their keys."""
        for donor in sorted(set(self.weather.nodes.running()) - self.incidents[-1].victims - {k}):
            for key, holders in self.holders(donor):
                self.incidents[-1].homes[key] |= holders & {k}

    def read_moved_keys(self, donor):
        """Reads the keys whose slots have left the donor. After a hit, its crash no longer excuses their loss."""
        incident = self.incidents[-1]
        for key, holders in self.holders(donor):
            if donor not in incident.homes[key] or not holders or holders & {donor, *incident.victims}:
                continue
            if incident.homes[key] & incident.victims:
                continue
            if self.weather.nodes.ask(min(holders), "GET", key, timeout=0.2) != str(len(self.incidents)):
                return
            incident.homes[key].remove(donor)

    def overwrite(self, k):
        """Tries to give all keys a new value at node K. If that fails, a key may have either value."""
        incident, value = self.incidents[-1], -len(self.incidents)
        for n, key in enumerate(KEYS):
            if n % SAMPLE == 0:
                is_done = self.weather.nodes.ask(k, "SET", key, value, timeout=0.2) == "OK"
                incident.writes[n] = incident.writes[n]._replace(value=value, outcome=OK if is_done else UNKNOWN)
        self.note_homes(k)

    def note_victim(self, k):
        """Call it just before node K stops or crashes."""
        self.note_homes(k)
        if self.incidents[-1].victims and "standby" not in self.plan.options:
            self.note_transfers(k)
        self.incidents[-1].victims.add(k)

    def note_failover(self, k):
        """Call it before a fault in which the standby of node K may take over."""
        self.note_homes(k)
        self.incidents[-1].replaced.add(k)

    @contextlib.contextmanager
    def incident(self):
        number, reads = len(self.incidents) + 1, []
        writes = [o._replace(value=number) for o in self.send_all(SET, "SET", number)]
        self.incidents.append(bystander_history.Incident(writes, {key: set() for key in KEYS}, set(), reads, set()))
        yield
        reads += [o._replace(value=o.value and int(o.value), outcome=OK if o.value else MISS) for o in self.send_all(GET, "GET")]

    def wrong(self, upsets):
        return bystander_history.check(self.incidents, self.plan.vote_files)
