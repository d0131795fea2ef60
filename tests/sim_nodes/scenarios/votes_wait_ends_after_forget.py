"""Nobody waits for a forgotten voter, even if no other node can get its vote."""
from machine import sleep
from scenarios.common import absent_voter

SETUP = absent_voter.SETUP


def play(s):
    node_id = absent_voter.begin(s)
    sleep(6)
    assert not s.agree()
    for k in 1, 3:
        assert s.ask(k, "CLUSTER", "FORGET", node_id) == "OK"
    with s.within(10):
        s.until_agreed()
