"""locks.py - clients that take, prolong and release locks. lock_history.py checks what they see."""
import itertools

from caller import Callers
from history import OK
from lock_history import PROLONG, RELEASE, TAKE, TTL, check

KEEP = "lock:*"
LOCKS = 5
CLIENTS = 4
PAUSE = 0.6     # seconds at most between two requests of a client
RELEASES = 0.2  # of the requests of a holder
IF_HELD = """if redis.call('GET', KEYS[1]) ~= ARGV[1] then return false end
local left = redis.call('PTTL', KEYS[1])
redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))
return left"""


class Locks(Callers):
    NAME = "locks"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.histories, self.tokens = {"lock:%d" % n: [] for n in range(LOCKS)}, itertools.count(1)
        for _ in range(CLIENTS):
            self.run(self.play, self.caller())

    def ask(self, call, kind, key, token, request, unit=1):
        o = call(kind, key, request)._replace(connection=token)
        self.histories[key].append(o._replace(value=int(o.value) * unit) if o.outcome == OK and o.value else o)
        return o

    def play(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            key, token = call.rng.choice(list(self.histories)), next(self.tokens)
            o = self.ask(call, TAKE, key, token, ["SET", key, token, "NX", "GET", "EX", TTL])
            if o.outcome == OK and o.value is None:
                self.hold(call, key, token)

    def hold(self, call, key, token):
        """A script with a second key takes the lock to the joint node."""
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            keys = [key] + [key + ":other"] * (call.rng.random() < 0.15)
            kind, words = (RELEASE, ["DEL"]) if call.rng.random() < RELEASES else (PROLONG, ["EXPIRE", TTL])
            o = self.ask(call, kind, key, token, ["EVAL", IF_HELD, len(keys), *keys, token, *words], unit=0.001)
            if kind == RELEASE or o.outcome == OK and o.value is None:
                return

    def wrong(self, upsets):
        return [violation for history in self.histories.values() for violation in check(history, upsets, self.plan.latency)]
