"""Only a voter that never returns could confirm the keys. After 30 s, the others go on without them."""
from scenarios.common import absent_voter

SETUP = absent_voter.SETUP


def play(s):
    absent_voter.begin(s)
    with s.within(42):
        s.until_agreed()
