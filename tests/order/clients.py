"""clients.py - concurrent clients of real servers."""
import itertools
import random
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from lib import client
from lib.waiting import until

from .forms import Maker
from .history import Request
from .recorder import Connection, Recorder

# Keys change often, because a cluster soon gathers hot keys at the joint node, where their order is easy to keep.
REQUESTS_PER_KEY_SET = 400


class Workload(NamedTuple):
    forms: Sequence[str]
    prefix: str
    requests: int
    clients: int
    keys: int
    depth: int
    value_bytes: int
    seed: int


class Record(NamedTuple):
    history: list[Request]
    errors: list[tuple[Request, str]]
    reconnects: int


def record(workload: Workload, ports: Sequence[tuple[int, int]], now: Callable[[], float], may_end: Callable[[], bool]) -> Record:
    """Spreads the clients over the nodes. Each node has a port for RESP, and one for memcached's protocol."""
    attempts = [[itertools.count(), itertools.count()] for _ in range(workload.clients)]
    reconnects = []

    def recorder_of(number: int) -> Recorder:
        def try_next_node(is_memcached: bool) -> Connection:
            attempt = next(attempts[number][is_memcached])
            node = (number + attempt) % len(ports)
            opened = client.Connection(ports[node][is_memcached])
            reconnects.extend([number] * (attempt > 0))
            name = f"client {number}.{attempt} at node {node}" + " (memcached)" * is_memcached
            return Connection(name, opened.socket, opened.file)

        def connect(is_memcached: bool) -> Connection:
            return until("a node accepts a client", lambda: try_next_node(is_memcached), ignoring=(ConnectionError,))

        values = itertools.count(number, workload.clients)
        return Recorder(Maker(random.Random(f"{workload.seed} {number}"), values, workload.value_bytes), connect, now)

    def run(recorder: Recorder) -> None:
        while (sent := sum(len(other.history) for other in recorders)) < workload.requests or not may_end():
            keys = [f"{workload.prefix}{sent // REQUESTS_PER_KEY_SET}:{i}" for i in range(workload.keys)]
            recorder.step(workload.forms, keys, workload.depth)
        recorder.close(False)
        recorder.close(True)

    recorders = list(map(recorder_of, range(workload.clients)))
    with ThreadPoolExecutor(workload.clients) as pool:
        list(pool.map(run, recorders))
    return Record([request for one in recorders for request in one.history],
                  [error for one in recorders for error in one.errors], len(reconnects))
