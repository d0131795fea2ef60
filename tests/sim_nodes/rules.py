"""rules.py - operators who change rules about keys with CONFIG SET. rule_history.py checks the result."""
import itertools

from caller import Operators
from history import GET, OK, SET, Operation
from machine import now, sleep
from rule_history import check

OPTIONS = ["keep", "herd-protect"]
OPERATORS = 2
PAUSE = 20    # seconds at most between two changes of an operator
SPREADS = 2   # seconds in which all nodes get a value


class Rules(Operators):
    """Only a word that matches no key changes, because the other judges rely on the rules of the plan."""
    NAME = "rules"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.writes, self.numbers = {option: [] for option in OPTIONS}, itertools.count()
        for _ in range(OPERATORS):
            self.run(self.play, self.caller())

    def play(self, call):
        pause = call.rng.choice([0, 1]) * call.rng.random()
        while not self.over.wait(pause):
            option, pause = call.rng.choice(OPTIONS), call.rng.uniform(0, PAUSE)
            words = ["unused%d:*" % next(self.numbers), self.plan.options.get(option)]
            value = (" " if option == "keep" else "; ").join(filter(None, words))
            call.close()  # its node may have stopped since the last change
            self.writes[option].append(call(SET, option, ["CONFIG", "SET", option, value])._replace(value=value))

    def read(self, k, option):
        return Operation(GET, option, self.weather.nodes.ask(k, "CONFIG", "GET", option)[1], now(), now(), OK, "node %d" % k)

    def wrong(self, _):
        sleep(SPREADS)
        return [violation for option in OPTIONS for violation in check(
            self.writes[option], [self.read(k, option) for k in self.weather.nodes.running()], self.weather.faulty)]
