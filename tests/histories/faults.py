"""faults.py - makes nodes lose or move their records of misses, one node at a time, while histories are played."""
import collections
import contextlib
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from lib.servers import Cluster, Corral

FLOOD = "for i = 1, 40000 do redis.call('GET', KEYS[1] .. i) end"  # more misses than a node can count


def strike(fault: str, node: Corral, rng: random.Random, done: threading.Event) -> None:
    if fault == "flood":
        node.ask("EVAL", FLOOD, 1, "flood:{%d}" % rng.randrange(10**6))
    elif fault == "freeze":
        node.freeze()
        done.wait(rng.uniform(0.2, 4))
        node.resume()
    else:
        if fault == "kill":
            node.kill()
        else:
            assert node.stop() == 0, node.log_tail()
        done.wait(rng.choice((0, 0, 3)))
        node.start()


@contextlib.contextmanager
def faults(server: Corral | Cluster, seed: int, pause_max_s: float, counts: collections.Counter[str]) -> Iterator[None]:
    rng, done = random.Random(seed), threading.Event()

    def keep_striking() -> None:
        while not done.wait(rng.uniform(0, pause_max_s)):
            fault = rng.choice(("kill", "restart", "freeze", "flood"))
            strike(fault, rng.choice(server.nodes) if isinstance(server, Cluster) else server, rng, done)
            counts["faults: " + fault] += 1
            if isinstance(server, Cluster):
                server.until_settled()

    with ThreadPoolExecutor(1) as thread:
        striking = thread.submit(keep_striking)
        try:
            yield
        finally:
            done.set()
        striking.result()
