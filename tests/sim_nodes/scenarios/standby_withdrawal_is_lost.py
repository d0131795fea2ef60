"""A frozen holder wakes up, and its voter grants a claim that has been waiting. The standby withdraws, but some packets are
lost. The holder needs this vote, because the third voter has missed its fence, so it must wait for the withdrawal."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "latency": 0.002}
SCHEDULES = 6


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    old = s.nodes.standby_of(1)
    new = 5 - old
    with s.cut([1], [old]):
        s.until(lambda: s.nodes.standby_of(1) == new, look=0.1)
        sleep(2)
        with s.frozen(1):
            sleep(5)
    with s.routes([(new, 1)], loss=30):
        sleep(0.1)
    s.until_agreed()
    queues.check()
