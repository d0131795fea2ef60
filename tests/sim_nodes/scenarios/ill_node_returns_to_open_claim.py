"""One voter has missed a node's new data epochs, so its standby gets only one vote, and keeps asking for a long time.
When the node returns, that vote must not make it drop its keys."""
from machine import sleep
from scenarios.common import illness

SETUP = illness.SETUP


def play(s):
    with illness.losing_nothing(s) as ill, s.cut([ill], [s.nodes.standby_of(ill)]):
        sleep(2.8)
        with s.cut([ill]):
            sleep(10)
