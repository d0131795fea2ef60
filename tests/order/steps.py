"""steps.py - what happens to real nodes while the clients run. Each step concerns one node, and ends when all have settled."""
import math
import random
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from lib.servers import Cluster, Member

STEPS = ("restart", "crash", "freeze")
AFTERMATH_S = 2  # after the nodes agree, requests may still be refused for what they have noticed before
CALM_S = 3       # after a fault, so that some requests are judged without any excuse
FREEZES_S = (0.3, 1, 8)  # the last one outlasts the failover


class Operator:
    """Plays the steps in turn, from `with` until its end."""

    def __init__(self, cluster: Cluster, names: Sequence[str], now: Callable[[], float], seed: int) -> None:
        self.cluster, self.names, self.now, self.random = cluster, names, now, random.Random(seed)
        self.faults: list[tuple[float, float]] = []
        self.played, self.over, self.pool = 0, threading.Event(), ThreadPoolExecutor(1)

    def __enter__(self) -> "Operator":
        self.task = self.pool.submit(self.play)
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        self.pool.shutdown()
        self.task.result()

    def has_played_all(self) -> bool:
        return self.played >= len(self.names) or self.task.done()

    def play(self) -> None:
        while self.names and not self.over.is_set():
            name, node = self.names[self.played % len(self.names)], self.random.choice(self.cluster.nodes)
            if name == "restart":
                self.restart(node)
            else:
                self.fail(self.crash if name == "crash" else self.freeze, node)
            self.played += 1

    def restart(self, node: Member) -> None:
        """The node hands its keys over, and joins without any."""
        assert node.stop() == 0, node.log_tail()
        self.cluster.until_settled(without=[node])
        self.cluster.start()

    def fail(self, fault: Callable[[Member], None], node: Member) -> None:
        self.faults.append((begin := self.now(), math.inf))
        fault(node)
        self.cluster.start()
        self.faults[-1] = begin, self.now() + AFTERMATH_S
        self.over.wait(AFTERMATH_S + CALM_S)

    def crash(self, node: Member) -> None:
        node.kill()
        if self.random.random() < 0.5:
            self.cluster.until_settled(without=[node])

    def freeze(self, node: Member) -> None:
        node.freeze()
        time.sleep(self.random.choice(FREEZES_S))
        node.resume()
