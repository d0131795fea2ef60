"""borrowed_queues.py - for scenarios in which a worker keeps kept queues at the joint node."""
import contextlib

from machine import sleep
from scenarios.common import room
from workload import Gone

OPTIONS = {"keep": "queue:*", "pack": "no"}
JOBS = 10


def borrow(s, home: int, count: int, job_bytes: int) -> list[str]:
    """Returns queues of this home, which a worker needs at the joint node until its first error."""
    queues, client = s.some_keys_of(home, count, "queue:"), s.client(s.joint_node())
    request = ["EVAL", "return 1", count + 1, *queues, "{06S}"]
    room.send_all(s, home, (["RPUSH", queue, *[room.value(job_bytes)] * JOBS] for queue in queues))
    assert client(*request) == 1

    def work():
        with contextlib.suppress(Gone):
            while client(*request):
                sleep(0.05)
    s.meanwhile(work)
    return queues


def lengths(s, queues: list[str]) -> set[int]:
    return set(s.pipeline(s.nodes.running()[0], (["LLEN", queue] for queue in queues)))
