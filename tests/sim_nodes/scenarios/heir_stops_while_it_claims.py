"""An heir is stopped just after the crash of its holder. It stays until it has inherited, and hands everything over."""
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS | {"spares": 1}


def play(s):
    s.start(6)  # it is no voter, so nothing else keeps it
    heirs.begin(s, voters=5)
    s.until(lambda: any(s.nodes.heir_of(k) == 6 for k in range(1, 6)))
    holder = heirs.holder_for(s, 6)
    queues = heirs.Queues(s)
    heirs.kill(s, holder)
    s.stop(6)
    s.until_agreed()
    queues.check()
