"""trial.py - runs one event against one new cache tier."""
import itertools
from pathlib import Path
from typing import NamedTuple

from application import Application, zipf_requests
from client import Client
from events import CALM, EVENTS, VICTIM, Tier
from tasks import Loop, Task
from worlds import Real, Simulated, World

WARM_UP = 4000  # requests
COUNTED = 8000
TICK_S, REQUESTS_PER_TICK = 0.1, 10
GRACE_S = 2  # after an event, until stale keys count


class Case(NamedTuple):
    system: str
    nodes: int
    event: str
    seed: int


class Result(NamedTuple):
    queries: int
    failures: int
    stale_keys: int
    reads: int  # during the event, at the nodes other than VICTIM
    late_reads: int


class Trial:
    def __init__(self, case: Case, directory: Path, programs: Path) -> None:
        voters = 0 if case.system == "memcached" else 5 if case.nodes >= 5 else 3
        if voters:
            self.world: World = Simulated(directory, programs, case.seed, voters)
        else:
            self.world = Real(directory)
        self.loop, self.event = Loop(self.world), EVENTS.get(case.event, CALM)
        self.client = Client(self.loop, range(1, case.nodes + 1))
        self.application, self.tier = Application(self.client), Tier(self.client, case.seed, voters)
        self.requests = zipf_requests(case.seed, WARM_UP + COUNTED)
        self.is_over, self.reads = False, 0

    def send_requests(self) -> Task[None]:
        due = self.world.now()
        while not self.is_over:
            if not (batch := list(itertools.islice(self.requests, REQUESTS_PER_TICK))):
                raise TimeoutError("the cache has not recovered")
            for request in batch:
                self.loop.spawn(self.application.serve(*request))
            due += TICK_S
            yield max(0, due - self.world.now())

    def play(self) -> Task[None]:
        application = self.application
        yield from self.tier.begin()
        yield from application.serve_quickly(itertools.islice(self.requests, WARM_UP))
        application.queries = 0
        self.loop.spawn(self.send_requests())
        yield 0.5 + self.tier.random.random() / 2

        self.client.reads.clear()
        yield from self.event.play(self.tier)
        self.reads = self.client.reads.total() - self.client.reads[VICTIM]
        yield GRACE_S
        application.stale.clear()
        yield from application.read_updated_keys()

        yield 1
        while self.client.failed & self.tier.running or self.world.now() < application.failed_at + GRACE_S:
            yield TICK_S
        self.is_over = True
        while application.running:
            yield TICK_S
        yield from application.read_updated_keys()
        yield from application.serve_quickly(self.requests)

    def run(self) -> Result:
        try:
            self.loop.run(self.play())
        finally:
            for node in list(self.tier.running):
                self.tier.kill(node)
        application, late = self.application, self.client.late_reads
        return Result(application.queries, application.failures, len(application.stale), self.reads, late.total() - late[VICTIM])
