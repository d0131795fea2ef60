"""A recipient has pulled the last lists, and loses its power before its standby has them. The donors must still have them."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    queues = standbys.join_slowly(s)
    with s.routes([(4, s.nodes.standby_of(4))], latency=0.6):  # too short for a fence
        standbys.hurry(s)
        sleep(0.4)
        with s.cut([4]):
            s.nodes.kill(4)
            assert not s.logged("kept_unprotected", 4)  # a reply to INFO would wait for the standby
            s.until_agreed()
    queues.check()
