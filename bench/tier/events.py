"""events.py - what happens to the nodes."""
import itertools
import random
import signal
from collections.abc import Callable, Sequence
from typing import NamedTuple

from client import Client
from tasks import Task
from worlds import Pairs

VICTIM = 2  # a voter
MAX_WAIT_S = 120


class Tier:
    def __init__(self, client: Client, seed: int, voters: int) -> None:
        """memcached has no voters."""
        self.client, self.world, self.nodes, self.voters = client, client.world, client.nodes, voters
        self.seed, self.random = seed, random.Random(seed)
        self.running: set[int] = set()

    def start(self, node: int) -> None:
        self.world.start(node)
        self.running.add(node)

    def kill(self, node: int) -> None:
        self.world.kill(node)
        self.running.remove(node)

    def stop(self, node: int) -> Task[None]:
        self.world.signal(node, signal.SIGTERM)
        while not self.world.has_ended(node):
            yield 0.1
        self.kill(node)

    def is_ready(self, node: int) -> Task[bool]:
        if node in self.client.failed:
            return False
        if not self.voters:
            return (yield from self.client.answers(node))
        wanted = {"state": "ok", "members_alive": len(self.running), "granules_moving": 0, "granules_pulling": 0,
                  "seats": self.voters, "seats_vouching": self.voters}
        info = yield from self.client.cluster_info(node)
        return (all(info.get("cluster_" + name) == str(value) for name, value in wanted.items()) and
                info["cluster_granules_held"] != "0")

    def settle(self) -> Task[None]:
        deadline = self.world.now() + MAX_WAIT_S
        while self.world.now() < deadline:
            yield 0.5
            for node in sorted(self.running):
                if not (yield from self.is_ready(node)):
                    break
            else:
                return
        raise TimeoutError("the nodes did not become ready")

    def begin(self) -> Task[None]:
        for node in self.nodes:
            self.start(node)
            yield self.random.random() / 10
        yield from self.settle()

    def cable(self, node: int) -> Pairs:
        return [(node, other) for other in (0, *self.nodes) if other != node]

    def pair(self) -> tuple[int, int]:
        """With six nodes, 15 seeds in a row give all pairs."""
        pairs = list(itertools.combinations(self.nodes, 2))
        return pairs[self.seed * 11 % len(pairs)]

    # ---- events ----

    def rest(self) -> Task[None]:
        yield 1

    def crash(self, victims: Sequence[int], seconds: float) -> Task[None]:
        for node in victims:
            self.kill(node)
        yield seconds
        for node in victims:
            self.start(node)

    def freeze(self, victims: Sequence[int], seconds: float) -> Task[None]:
        for node in victims:
            self.world.signal(node, signal.SIGSTOP)
        yield seconds
        for node in victims:
            self.world.signal(node, signal.SIGCONT)

    def lose(self, pairs: Pairs, percent: int, seconds: float) -> Task[None]:
        self.world.drop_packets(pairs, percent, True)
        yield seconds
        self.world.drop_packets(pairs, percent, False)

    def reboot_switch(self, seconds: float, spread: float) -> Task[None]:
        for node in self.nodes:
            self.world.drop_packets(self.cable(node), 100, True)
        began = self.world.now()
        for moment, node in sorted((began + seconds + self.random.random() * spread, node) for node in self.nodes):
            yield max(0, moment - self.world.now())
            self.world.drop_packets(self.cable(node), 100, False)

    def restart_all(self) -> Task[None]:
        for node in self.nodes:
            yield from self.stop(node)
            yield 1
            self.start(node)
            yield from self.settle()

    def scale(self, seconds: float) -> Task[None]:
        self.start(new := len(self.nodes) + 1)
        yield from self.settle()
        self.client.use([*self.nodes, new])
        yield seconds
        self.client.use(self.nodes)
        yield from self.stop(new)


class Event(NamedTuple):
    title: str
    play: Callable[[Tier], Task[None]]


CALM = Event("nothing happens", Tier.rest)
EVENTS = {
    "rolling": Event("a rolling restart", Tier.restart_all),
    "scale": Event("one more node for 5 s", lambda tier: tier.scale(5)),
    "crash": Event("one node is down for 5 s", lambda tier: tier.crash([VICTIM], 5)),
    "two": Event("two are down for 30 s", lambda tier: tier.crash(tier.pair(), 30)),
    "stall": Event("one freezes for 0.7 s", lambda tier: tier.freeze([VICTIM], 0.7)),
    "freeze": Event("one freezes for 3 s", lambda tier: tier.freeze([VICTIM], 3)),
    "freeze-all": Event("all freeze for 3 s", lambda tier: tier.freeze(tier.nodes, 3)),
    "split": Event("the nodes lose each other for 5 s",
                   lambda tier: tier.lose(list(itertools.combinations(tier.nodes, 2)), 100, 5)),
    "switch": Event("the switch is away for 5 to 8 s", lambda tier: tier.reboot_switch(5, 3)),
    "lossy": Event("one loses 20% of its packets for 20 s", lambda tier: tier.lose(tier.cable(VICTIM), 20, 20)),
}
