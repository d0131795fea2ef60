"""products.py MAX_AGE_MS PORT... - a shop with a database, which other programs change, and readers that use a cache.

The rows are numbers, and each change adds 1. The program also does what `corral follow` does: it deletes the key of each
changed row, and tells the nodes until when all changes have arrived. SIGTERM ends it. Then it prints
how old the answers were. Its result is 1 if an answer lacked a change that was committed more than MAX_AGE_MS ago."""
import random
import signal
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

MAX_AGE = int(sys.argv[1]) / 1000
PORTS = [int(port) for port in sys.argv[2:]]
ROWS, READERS = 60, 6

lock = threading.Lock()
committed = [[time.monotonic()] for _ in range(ROWS)]  # of each row: when each of its versions was committed
log = []  # the rows that have changed
unsure = set()  # values that may have been stored too late after they were read
ends = threading.Event()
totals = {"answers": 0, "misses": 0, "too_old": 0, "oldest": 0.0, "stored_late": 0}


class Node:
    """Sends commands to one node. Raises OSError if it does not answer."""

    def __init__(self, port):
        self.port, self.client = port, None

    def ask(self, *words):
        try:
            self.client = self.client or Client(self.port, 30)
            return self.client(*words)
        except (OSError, ReplyError):
            self.client = None
            raise OSError(f"no answer from {self.port}") from None


def change_rows():
    while not ends.wait(0.01):
        row = random.randrange(ROWS)
        with lock:
            committed[row].append(time.monotonic())
            log.append(row)


def follow():
    nodes, done = [Node(port) for port in PORTS], 0
    while not ends.wait(MAX_AGE / 20):
        tickets = {}
        for node in nodes:
            try:
                tickets[node] = node.ask("CORRAL", "FOLLOWED", "shop")[1]
            except OSError:
                pass
        with lock:
            rows = log[done:]
        while rows and not ends.is_set():
            try:
                random.choice(nodes).ask("DEL", *{f"product:{row}" for row in rows})
                done += len(rows)
                rows = []
            except OSError:
                time.sleep(0.01)
        for node, ticket in tickets.items():
            try:
                node.ask("CORRAL", "FOLLOWED", "shop", ticket, "FROM", "0/1", "TO", f"0/{done + 1:x}", "BY", "test")
            except OSError:
                pass


def load(node, row):
    with lock:
        version, read = len(committed[row]) - 1, time.monotonic()
    time.sleep(random.random() / 50)
    value = (row, version)
    try:
        node.ask("SET", f"product:{row}", version)
    except OSError:
        read = -1e9  # the value may still be on its way
    if time.monotonic() - read > MAX_AGE / 2:
        unsure.add(value)


def read_rows():
    nodes = [Node(port) for port in PORTS]
    while not ends.is_set():
        node, row, began = random.choice(nodes), random.randrange(ROWS), time.monotonic()
        try:
            version = node.ask("GET", f"product:{row}")
        except OSError:
            time.sleep(0.01)
            continue
        with lock:
            totals["misses" if version is None else "answers"] += 1
            later = committed[row][int(version) + 1 :] if version is not None else []
            age = began - later[0] if later else 0
            if age > MAX_AGE and (row, int(version)) in unsure:
                totals["stored_late"] += 1
            elif age > MAX_AGE:
                totals["too_old"] += 1
                print(f"product:{row} was {age:.3f} s old at {node.port}", flush=True)
            else:
                totals["oldest"] = max(totals["oldest"], age)
        if version is None:
            load(node, row)


signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
threads = [threading.Thread(target=run) for run in [change_rows, follow] + [read_rows] * READERS]
for thread in threads:
    thread.start()
signal.sigwait({signal.SIGTERM})
ends.set()
for thread in threads:
    thread.join()
print(" ".join(f"{name}={value:.3f}" if isinstance(value, float) else f"{name}={value}" for name, value in totals.items()))
sys.exit(totals["too_old"] > 0 or totals["answers"] == 0)
