"""ballast.py - a client that keeps the memory of all nodes full."""
import itertools

from workload import Gone, Workload

VALUE_BYTES = 8000
FIRST = 700  # values for each node at the beginning
MORE = 20    # values in each later step
PAUSE = 1    # seconds at most between two steps


class Ballast(Workload):
    NAME = "ballast"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.numbers, client = itertools.count(), self.client()
        for _ in range(FIRST * self.weather.plan.nodes // MORE):
            self.store(client)
        self.run(self.play, client)

    def store(self, client):
        requests = [["SET", "ballast:%d" % next(self.numbers), client.random.randbytes(VALUE_BYTES // 2).hex()]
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

    def violations(self, upsets):
        return []

    def summary(self):
        return "%d values" % next(self.numbers)
