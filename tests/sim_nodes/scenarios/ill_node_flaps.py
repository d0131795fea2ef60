"""The network of one node comes and goes, at times that the seed chooses. No kept key is lost."""
from illness_steps import flapping, suffer
from scenarios.common import illness

SETUP = illness.SETUP


def play(s):
    with illness.losing_nothing(s) as ill:
        suffer(s.weather, ill, flapping, needs_replica=s.weather.plan.seed % 3 == 0)
