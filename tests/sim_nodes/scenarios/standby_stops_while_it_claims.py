"""A standby is stopped just after the crash of its holder. It stays until it has taken over, and then transfers everything."""
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS | {"spares": 1}


def play(s):
    s.start(6)  # it is no voter, so nothing else keeps it
    standbys.begin(s, voters=5)
    s.until(lambda: any(s.nodes.standby_of(k) == 6 for k in range(1, 6)))
    holder = standbys.holder_for(s, 6)
    queues = standbys.Queues(s)
    standbys.kill(s, holder)
    s.stop(6)
    s.until_agreed()
    queues.check()
