"""Only node 2 can confirm the keys. An existing node restarts at its address, so node 2 is still expected back."""
from machine import sleep
from scenarios.common import absent_voter, standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    keys = s.some_keys_of(3, 50, "kept:")
    s.store(3, keys, "value")
    absent_voter.begin(s)
    s.nodes.kill(4)
    absent_voter.swap_files(s, 2, 4)
    s.start(2)
    sleep(6)
    s.start(4)
    s.until_agreed()
    assert s.ask(3, "EXISTS", *keys) == len(keys)
