"""The standby of a recipient asks a donor for the rest of the items, before the donor's routes say who has the granules now."""
from scenarios.common import standbys

SETUP = {**standbys.FIVE_VOTERS, "latency": 0.0004}


def play(s):
    standbys.begin(s, voters=5)
    queues = standbys.Queues(s)
    recipient = next(k for k in (1, 2, 3, 5) if s.nodes.standby_of(k) != 4 and s.nodes.standby_of(4) != k)
    standbys.until_yielded(s, [4], lambda: s.nodes.stop(4))
    s.until(lambda: s.info(recipient, "cluster_granules_pulling") > 0 and standbys.is_protected(s, recipient), look=0.002)
    s.configure(s.nodes.standby_of(recipient), "hz", 500)  # so it begins to pull at once
    s.nodes.kill(recipient)
    s.until(lambda: s.agree(*s.nodes.serving()) or 4 not in s.nodes.running() and s.agree(), look=0.1)
    queues.check()
