"""Only a voter that never returns could confirm the keys. After 30 s, the others go on without them."""
import os

from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    s.nodes.kill(1)
    s.nodes.kill(2)
    os.remove(s.nodes.vote_file(1))
    s.start(1)
    with s.within(42):
        s.until_agreed()
