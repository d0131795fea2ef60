"""A node loses 30% of its packets for 20 s, and then dies. With min-replicas-to-write, no kept key is lost."""
from machine import sleep
from scenarios.common import illness
from steps import between

SETUP = illness.NEEDS_REPLICA


def play(s):
    with illness.losing_nothing(s) as ill, s.routes(between([ill], s.nodes.places), loss=30):
        sleep(20)
        s.nodes.kill(ill)
