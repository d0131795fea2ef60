"""impatient.py - cache clients of healthy nodes, while one other node has failed. They are idle at all other times."""
import random

import machine
import wait_history
from dialects import DIALECTS
from history import GET, MISS, SET, UNKNOWN, Operation
from machine import ADDRESS, now
from wait_history import PIPELINE
from workload import Workload, tally

KEYS = 20
PAUSE = 0.1    # seconds at most between two requests of a client
TIMEOUT_S = 30  # seconds until a client gives up


class Impatient(Workload):
    NAME = "impatient"

    def __init__(self, *scene):
        super().__init__(*scene)
        rng, self.history = random.Random("impatient %d" % self.seed), []
        for name, task in [(rng.choice(["text", "meta", "binary", "text several"]), self.look_aside),
                           (rng.choice(["resp2", "several"]), self.read), ("resp2", self.list_keys),
                           (rng.choice(["resp2", "several", "joint"]), self.write)]:
            self.run(self.play, name, task, random.Random(rng.random()))

    def play(self, name, task, rng):
        keys = ["impatient:%s:%d" % (task.__name__, n) for n in range(KEYS)]
        while not self.over.wait(rng.uniform(0, PAUSE)):
            if not self.weather.survivors:
                continue
            host = ADDRESS % rng.choice(self.weather.survivors)
            with machine.connect((host, DIALECTS[name].port), TIMEOUT_S) as socket:
                file = socket.makefile("rb")

                def send(kind, some, label=None):
                    return self.exchange(socket, file, name, Operation(label or kind, some[0], None, now(), None, UNKNOWN,
                                                                       "%s at %s" % (name, host)), kind, some)
                while self.weather.survivors and task(send, keys, rng) != UNKNOWN:
                    machine.sleep(rng.uniform(0, PAUSE))

    def exchange(self, socket, file, name, o, kind, keys):
        """Returns the outcome of the last request, or UNKNOWN."""
        dialect, outcome = DIALECTS[name], UNKNOWN
        try:
            socket.sendall(b"".join(dialect.request(kind, key, b"value") for key in keys))
            outcome = [dialect.read(kind, file) for _ in keys][-1][0]
        except OSError:
            pass
        self.history.append(o._replace(end=now(), outcome=outcome))
        return outcome

    def look_aside(self, send, keys, rng):
        key = rng.choice(keys)
        return send(SET, [key]) if (outcome := send(GET, [key])) == MISS else outcome

    def read(self, send, keys, rng):
        return send(GET, rng.sample(keys, rng.choice([1, 1, 8])))

    def write(self, send, keys, _):
        return send(SET, keys, PIPELINE)

    def list_keys(self, send, keys, _):
        return send("KEYS", keys[:6], PIPELINE)

    def violations(self, _):
        return wait_history.check(self.history, self.weather.lone_faults, self.weather.plan.delays_cache())

    def summary(self):
        return tally(self.history)
