"""A standby has just taken over. It loses its power as soon as it says that it is protected."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, 5)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(4)
    keys = set(queues.at(4))
    standbys.kill(s, 4)
    sleep(1)
    with s.routes([(standby, s.nodes.standby_of(standby))], latency=standbys.DELAY):
        s.until(lambda: keys & set(queues.at(standby)) and standbys.is_protected(s, standby), 5, look=0.02)
        with s.cut([standby]):  # destroys what is on its way
            s.nodes.kill(standby)
            s.until_agreed()
    queues.check()
