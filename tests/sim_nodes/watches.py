"""watches.py - clients that compete for a key with WATCH. watch_history.py checks what they see."""
import itertools

from caller import Callers
from history import GET, MISS, OK, SET
from machine import sleep
from watch_history import Attempt, check

KEYS = ["watched:%d" % n for n in range(3)]
CLIENTS = 5
PAUSE = 0.3  # seconds at most between two attempts of a client


class Watches(Callers):
    NAME = "watches"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.attempts, self.numbers = {key: [] for key in KEYS}, itertools.count(1)
        for _ in range(CLIENTS):
            self.run(self.play, self.caller())

    def play(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            if not self.try_once(call, call.rng.choice(KEYS)):
                call.close()

    def try_once(self, call, key):
        """Returns false if the connection may still watch a key."""
        other = [key + ":other"] * call.rng.randrange(2)  # it is probably on another node
        if (watch := call("WATCH", key, ["WATCH", key, *other])).outcome != OK:
            return False
        if (read := call(GET, key, ["GET", key])).outcome != OK:
            return False
        sleep(call.rng.choice([0, 0.05, 0.05, 1.5]) * call.rng.random())
        number = next(self.numbers)
        write = call(SET, key, ["MULTI"], ["SET", key, number], *(["INCR", name] for name in other), ["EXEC"])
        self.attempts[key].append(Attempt(
            watch, read._replace(value=int(read.value)) if read.value else read._replace(outcome=MISS),
            write._replace(value=number, outcome=MISS if write.outcome == OK and write.value is None else write.outcome)))
        return write.outcome == OK

    def wrong(self, _):
        return [violation for attempts in self.attempts.values() for violation in check(attempts)]
