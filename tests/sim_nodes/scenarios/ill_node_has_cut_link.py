"""A node cannot reach its standby, which is also a voter, and dies at some moment of the change to another one.
The two remaining voters may know different data epochs. With min-replicas-to-write, no kept key is lost."""
from machine import sleep
from scenarios.common import illness

SETUP = illness.NEEDS_REPLICA


def play(s):
    with illness.losing_nothing(s) as ill, s.cut([ill], [s.nodes.standby_of(ill)]):
        sleep(s.weather.random.uniform(1, 5))
        s.nodes.kill(ill)
