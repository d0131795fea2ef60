"""An heir has just inherited. It loses its power as soon as it says that it is protected."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, 5)
    queues, heir = heirs.Queues(s), s.nodes.heir_of(4)
    keys = set(queues.at(4))
    heirs.kill(s, 4)
    sleep(1)
    with s.routes([(heir, s.nodes.heir_of(heir))], latency=heirs.DELAY):
        s.until(lambda: keys & set(queues.at(heir)) and heirs.is_protected(s, heir), 5, look=0.02)
        with s.cut([heir]):  # destroys what is on its way
            s.nodes.kill(heir)
            s.until_agreed()
    queues.check()
