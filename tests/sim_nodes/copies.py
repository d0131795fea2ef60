"""copies.py - copies of database rows, and a program that follows the changes. copy_history.py checks their age."""
import batch_forms
from caller import Callers
from copy_history import COMMIT, FILL, check
from history import DEL, GET, MISS, OK, Operation
from machine import now, sleep

LIMIT = 2  # seconds
RULE = "rows %ds row:" % LIMIT
KEYS = ["row:%d" % n for n in range(24)]
READERS = 2
PAUSE = 0.4   # seconds at most between two changes, two reads of a client, or two rounds of the follower
QUERY = 0.1   # seconds at most until a client stores what it has read
OUTAGES = 0.04  # of the rounds are followed by an outage of the follower, after which it may skip changes


class Copies(Callers):
    NAME = "copies"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.versions, self.log = [], dict.fromkeys(KEYS, 1), []
        self.run(self.change, self.caller().rng)
        self.run(self.follow, self.caller())
        for _ in range(READERS):
            self.run(self.read, self.caller())

    def change(self, rng):
        while not self.over.wait(rng.uniform(0, PAUSE)):
            self.log.append(key := rng.choice(KEYS))
            self.versions[key] += 1
            self.history.append(Operation(COMMIT, key, self.versions[key], now(), now(), OK))

    def read(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            read, store = map(call.rng.choice, self.plan.forms)
            gets = [["GET", key] for key in call.rng.sample(KEYS, 6)]
            reads = [o._replace(value=o.value and int(o.value), outcome=OK if o.value else MISS)
                     for o in batch_forms.send(call, read, GET, gets) if o.outcome == OK]
            self.history += reads
            begin, rows = now(), {o.key: self.versions[o.key] for o in reads if o.outcome == MISS}
            sleep(call.rng.uniform(0, QUERY))
            fills = batch_forms.send(call, store, FILL, [["SET", *row] for row in rows.items()]) if rows else []
            self.history += [o._replace(value=rows[o.key], begin=begin) for o in fills]

    def follow(self, call):
        """Takes the steps of server/tool/follow/README.md for other databases."""
        nodes, first, done = self.weather.nodes, 0, 0
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            tickets = {k: nodes.ask(k, "CORRAL", "FOLLOWED", "rows") for k in nodes.running()}
            changed, position = self.log[done:], len(self.log)
            if changed and call(DEL, "row:*", ["DEL", *changed]).outcome != OK:
                continue
            done = position
            for k, reply in tickets.items():
                if reply:
                    nodes.ask(k, "CORRAL", "FOLLOWED", "rows", reply[1], "FROM", "0/%X" % (first + 1), "TO", "0/%X" % (done + 1))
            if call.rng.random() < OUTAGES:
                self.over.wait(call.rng.uniform(0, 2 * LIMIT))
                first, done = call.rng.choice([(first, done), (len(self.log), len(self.log))])

    def wrong(self, _):
        return check(self.history, LIMIT)
