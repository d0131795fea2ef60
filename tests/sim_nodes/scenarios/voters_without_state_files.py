"""Three nodes restart one by one without their files, as in a StatefulSet without a volume, and no key is lost."""
from steady import Steady

SETUP = {"state_files": False}


def play(s):
    s.until_voting()
    client = Steady([1, 2, 3], mortal=True)
    for k in (3, 2, 1):
        s.stop(k)
        s.start(k)
        s.until_voting()
    assert client.end(1) == (0, 0, 0)
