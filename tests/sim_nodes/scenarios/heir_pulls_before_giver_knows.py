"""The heir of a taker asks a giver for the rest of the items, before the giver's routes say who has the granules now."""
from scenarios.common import heirs

SETUP = {**heirs.FIVE_VOTERS, "latency": 0.0004}


def play(s):
    heirs.begin(s, voters=5)
    queues = heirs.Queues(s)
    taker = next(k for k in (1, 2, 3, 5) if s.nodes.heir_of(k) != 4 and s.nodes.heir_of(4) != k)
    heirs.until_yielded(s, [4], lambda: s.nodes.stop(4))
    s.until(lambda: s.info(taker, "cluster_granules_pulling") > 0 and heirs.is_protected(s, taker), look=0.002)
    s.configure(s.nodes.heir_of(taker), "hz", 500)  # so it begins to pull at once
    s.nodes.kill(taker)
    s.until(lambda: s.agree(*s.nodes.serving()) or 4 not in s.nodes.running() and s.agree(), look=0.1)
    queues.check()
