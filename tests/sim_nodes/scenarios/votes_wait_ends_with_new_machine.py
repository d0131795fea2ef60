"""Nobody waits for a voter whose address belongs to a new node. The voters cannot change before all slots are served."""
from machine import sleep
from scenarios.common import absent_voter

SETUP = absent_voter.SETUP


def play(s):
    absent_voter.begin(s)
    sleep(6)
    assert not s.agree()
    s.nodes.replace_machine(2)
    s.start(2)
    with s.within(10):
        s.until_agreed()
