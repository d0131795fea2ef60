"""clients.py - busy clients that know which values each key may have. They judge only by the replies that they get."""
import collections
import random
import threading
import time

from machines import Connection, Error, until

KEEP = "kept:*"
RESTING, BUSY = 3000, 200  # keys of each kind that are written once, and that each client changes
BATCH, PAUSE = 8, 0.005


class Key:
    """Only one client uses a key. A write that has failed may still be applied at any later time."""

    def __init__(self, name):
        self.name, self.version, self.value, self.failed = name, 0, None, set()
        self.is_kept = name.startswith("kept:")

    def request(self, command):
        self.version += command == "SET"
        return [command, self.name] + [str(self.version).ljust(100)] * (command == "SET")

    def judge(self, request, reply):
        """Returns what kind of reply this is."""
        written = request[2] if request[0] == "SET" else None
        if isinstance(reply, Error):
            if request[0] != "GET":
                self.failed.add(written)
            return "errors"
        if request[0] != "GET":
            self.value = written
            return "writes"
        if reply == self.value or reply in self.failed:
            return "reads"
        return "stale" if reply is not None else "lost" if self.is_kept else "misses"


class Clients:
    """One client for each node works during the block of `with`."""

    def __init__(self, cluster):
        self.cluster, self.is_over, self.lock = cluster, False, threading.Lock()
        self.counts, self.wrong = collections.Counter(), collections.defaultdict(set)
        self.resting = self.keys("resting", RESTING)
        self.busy = {k: self.keys(k, BUSY) for k in cluster.places}
        self.threads = [threading.Thread(target=self.work, args=[k], daemon=True) for k in cluster.places]

    @staticmethod
    def keys(owner, count):
        return [Key("%s:%s:%d" % (kind, owner, n)) for kind in ("kept", "cache") for n in range(count)]

    def __enter__(self):
        self.send_all("SET", self.resting)
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self.is_over = True
        for thread in self.threads:
            thread.join()

    def send(self, connection, commands, keys):
        """Returns the keys whose requests have failed."""
        requests = [key.request(command) for command, key in zip(commands, keys)]
        kinds = list(map(Key.judge, keys, requests, connection.pipeline(requests)))
        with self.lock:
            self.counts.update(kinds)
            for key, kind in zip(keys, kinds):
                if kind in ("stale", "lost", "misses"):
                    self.wrong[kind].add(key.name)
        return [key for key, kind in zip(keys, kinds) if kind == "errors"]

    def work(self, k):
        connection, rng = Connection(k, 5), random.Random(k)
        while not self.is_over:
            commands = rng.choices(["GET", "SET", "DEL"], [12, 7, 1], k=BATCH)
            has_failed = self.send(connection, commands, rng.sample(self.busy[k], BATCH))
            time.sleep(0.1 if has_failed else PAUSE)
        connection.close()

    def send_all(self, command, keys):
        connection = Connection(min(self.cluster.processes), 10)
        for at in range(0, len(keys), 200):
            left = keys[at:at + 200]

            def is_done():
                left[:] = self.send(connection, [command] * len(left), left)
                return not left
            until("%s works for all keys" % command, is_done)
        connection.close()

    def read_resting(self):
        self.send_all("GET", self.resting)

    def read_all(self):
        """Call it only when the clients have stopped."""
        self.send_all("GET", self.resting + [key for keys in self.busy.values() for key in keys])

    def summary(self):
        return "%d kept keys lost, %d keys stale; %d reads, %d writes, %d errors" % (
            len(self.wrong["lost"]), len(self.wrong["stale"]), *(self.counts[kind] for kind in ("reads", "writes", "errors")))

    def check(self, may_lose=lambda name: False):
        lost = sorted(name for name in self.wrong["lost"] if not may_lose(name))
        assert not self.wrong["stale"], "stale values were read: %s" % sorted(self.wrong["stale"])[:5]
        assert not lost, "%d kept keys were lost: %s" % (len(lost), lost[:5])
