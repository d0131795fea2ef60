"""ports.py - hands out ports that no other test uses. It locks the same ranges as take_ports in tests/system/helper.bash."""
import fcntl
import os
import random
import socket
import threading
from collections.abc import Iterable
from pathlib import Path

FIRST_PORT, RANGES, PORTS_EACH = 10240, 100, 200

_available: set[int] = set()
_mutex = threading.Lock()


def _lock_range() -> range:
    """The range stays locked until this process exits."""
    locks = Path(os.environ.get("TMPDIR") or "/tmp", f"corral-ports.{os.getuid()}")
    locks.mkdir(exist_ok=True)
    for number in random.Random().sample(range(RANGES), RANGES):  # leaves the script's own random numbers alone
        lock = os.open(locks / str(number), os.O_WRONLY | os.O_CREAT, 0o666)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return range(FIRST_PORT + number * PORTS_EACH, FIRST_PORT + (number + 1) * PORTS_EACH)
        except BlockingIOError:
            os.close(lock)
    raise OSError(f"all port ranges in {locks} are taken")


def _is_free(port: int) -> bool:
    """Lingering connections count, because a new node would take them for those of its predecessor."""
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def take_ports(count: int) -> range:
    """Returns consecutive free ports. No other call gets them until they are released."""
    if not 0 < count <= PORTS_EACH:
        raise ValueError(f"the number of ports must be between 1 and {PORTS_EACH}")
    with _mutex:
        while True:
            for ports in (range(first, first + count) for first in sorted(_available)):
                if _available.issuperset(ports) and all(map(_is_free, ports)):
                    _available.difference_update(ports)
                    return ports
            _available.update(_lock_range())


def release_ports(ports: Iterable[int]) -> None:
    with _mutex:
        _available.update(ports)


if _chosen := os.environ.get("BENCH_PORT"):
    release_ports(range(int(_chosen), int(_chosen) + PORTS_EACH))
