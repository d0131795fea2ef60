"""ballast.py - a client that keeps the memory of all nodes full."""
import contextlib
import itertools

from workload import Gone, Workload

VALUE_BYTES = 8000
FIRST = 175  # values for each MB at the beginning
MORE = 20    # values in each later step
PAUSE = 1    # seconds at most between two steps
FREES = 0.2  # of the steps also delete old values, so that a node that evicts nothing has room for a moment


class Ballast(Workload):
    NAME = "ballast"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.numbers, client = itertools.count(), self.client()
        self.freed = itertools.count()
        plan = self.weather.plan
        for _ in range(FIRST * sum(plan.megabytes(k) for k in range(1, plan.nodes + 1)) // MORE):
            self.store(client)
        self.run(self.play, client)

    def store(self, client):
        ttl = ["EX", 1000] * self.weather.plan.options.get("maxmemory-policy", "").startswith("volatile-")
        requests = [["SET", "ballast:%d" % next(self.numbers), client.random.randbytes(VALUE_BYTES // 2).hex(), *ttl]
                    for _ in range(MORE)]
        try:
            client.send(*requests)
        except Gone:
            return
        for _ in requests:
            try:
                client.receive()
            except Gone:
                if client.file is None:
                    return

    def play(self, client):
        while not self.over.wait(client.random.uniform(0, PAUSE)):
            self.store(client)
            if client.random.random() < FREES:
                with contextlib.suppress(Gone):
                    client("DEL", *("ballast:%d" % next(self.freed) for _ in range(MORE)))

    def violations(self, upsets):
        return []

    def summary(self):
        return "%d values" % next(self.numbers)
