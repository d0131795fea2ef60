"""giants.py - clients whose hashes are so large that another thread builds them when they move."""
import itertools

import history
import value_history
from caller import Callers
from history import GET, MISS, OK, SET, Violation

KEYS = ["giant:%d" % n for n in range(4)]
FIELDS = 300
PAUSE = 0.5  # seconds at most between two requests of a client
# The field `number` changes. The other ones are only written if the hash is missing.
WRITE = """if redis.call('EXISTS', KEYS[1]) == 0 then
    for i = 1, ARGV[2] do redis.call('HSET', KEYS[1], i, string.rep('x', ARGV[3])) end
    redis.call('HEXPIRE', KEYS[1], 100 * 24 * 3600, 'FIELDS', 1, 1)
end
return redis.call('HSET', KEYS[1], 'number', ARGV[1])"""
READ = """return {redis.call('HGET', KEYS[1], 'number'), redis.call('HLEN', KEYS[1]),
                  redis.call('HTTL', KEYS[1], 'FIELDS', 1, 1)[1]}"""


class Giants(Callers):
    NAME = "giants"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.damaged, self.numbers = [], [], itertools.count(1)
        self.field_bytes = 100 if self.plan.is_full else 1000  # a full node has only a few MB
        for key in KEYS:
            self.run(self.play, self.caller(), key)

    def play(self, call, key):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            if call.rng.random() < 0.2:
                number = next(self.numbers)
                o = call(SET, key, ["EVAL", WRITE, 1, key, number, FIELDS, self.field_bytes])
                self.history.append(o._replace(value=number))
            elif (o := call(GET, key, ["EVAL", READ, 1, key])).outcome == OK:
                number, fields, ttl = o.value
                self.history.append(o._replace(value=int(number)) if number else o._replace(value=None, outcome=MISS))
                self.damaged += [o] * (int(fields) > 0 and (int(fields) != FIELDS + 1 or int(ttl) <= 0))

    def wrong(self, upsets):
        return (history.check(self.history) + value_history.lost(self.history, upsets) +
                [Violation(o.key, "a hash has lost fields or their times", [o]) for o in self.damaged])
