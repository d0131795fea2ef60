"""counters.py - clients that increment pairs of counters with a script. counter_history.py checks what they see.

The counters of most pairs belong to different nodes, so they are at the joint node."""
import itertools
import math

from counter_history import COUNT, DROP, check
from history import OK
from machine import now
from workload import Workload, tally

CLIENTS = 12
PAIRS = 3       # of each client
PAUSE = 0.1     # seconds at most between two requests of a client
HURRIED = 0.01  # the same while the second to last node hands over its slots
DROPS = 0.01    # of all requests
LIFE = 10 ** 7  # a counter is its life plus 1 times this number, plus its count. So a skipped SET shows as life -1
SCRIPT = """local counts = {}
for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1], 'NX') counts[i] = redis.call('INCR', key) end
return counts"""


class Counters(Workload):
    NAME = "counters"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.histories = {("pair:{%d}:" if n % 5 == 4 else "pair:%d:") % n: [] for n in range(CLIENTS * PAIRS)}
        # Only these pairs are dropped by their prefix. They may be lost at any time, because a node deletes the items of a
        # dropped group that it gets until it knows that all nodes have noted the drop (server/groups/groups.h).
        self.groups = set(list(self.histories)[:CLIENTS])
        for n in range(CLIENTS):
            self.run(self.count, self.client(), list(self.histories)[n::CLIENTS])

    def count(self, client, pairs):
        while not self.over.wait(client.random.uniform(0, HURRIED if now() < self.weather.hurry_until else PAUSE)):
            self.step(client, client.random.choice(pairs))

    def step(self, client, pair):
        history, keys = self.histories[pair], [pair + "a", pair + "b"]
        if client.random.random() < DROPS:
            words = ["PREFIX", pair] if pair in self.groups and not self.weather.is_quiet else keys
            history.append(self.attempt(client, DROP, pair, lambda: client("INVALIDATE", *words)))
            return
        o = self.attempt(client, COUNT, pair, lambda: client("EVAL", SCRIPT, 2, *keys, (len(history) + 1) * LIFE))
        history.append(o._replace(value=tuple(divmod(n - LIFE, LIFE) for n in o.value)) if o.outcome == OK else o)

    def violations(self, upsets):
        return [violation for pair, history in self.histories.items()
                for violation in check(history, [(-math.inf, math.inf)] if pair in self.groups else upsets)]

    def summary(self):
        return tally(itertools.chain(*self.histories.values()))
