#!/usr/bin/env python3
"""Takes one large key through a compaction, a backup, a restart, a planned stop, a join and a failover.

steps.py SUBJECT [single|cluster]

A client changes the key all the time, and a cache is beside it. After each step, the key must be complete, the cache
must be there, and the kernel must not have seen any node above 1.1 times its maxmemory. Prints one line for each step."""
import hashlib
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.client import Client  # noqa: E402
from lib.process import flags  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import BIN, Cluster, Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

MB = 1 << 20
WAIT_S = int(os.environ.get("WAIT_S", 300))
PEAK_MAX = 1.1
CACHE_PART = 0.3  # of maxmemory. During a move, a node has the key and a replica of it
PAGE_BYTES = 4000
nodes = []


def eventually(what, condition):
    until(what, condition, WAIT_S, 0.1, (OSError, ReplyError), logs)


def logs():
    return "".join(node.server.log_tail() for node in nodes)


def options_for(subject, **more):
    return flags({"memcache_port": 0, "threads": 2, "keep": "kept:*", "pack": "no", "maxmemory": subject.memory,
                  **subject.options, **more})


class Node:
    """A server with its client and its peak memory."""

    def __init__(self, server):
        self.server, self.port, self.peak = server, server.port, 0
        self.start()
        nodes.append(self)

    def start(self):
        self.server.start(wait=False).until_ready(WAIT_S)
        self.process, self.ask = self.server.popen, Client(self.port, WAIT_S)

    def look(self):
        """Returns False if the process has ended. The peak begins again."""
        with open(f"/proc/{self.process.pid}/status") as status:
            peaks = [int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM")]
        self.peak = max([self.peak, *peaks])
        return bool(peaks)

    def take_peak(self):
        if self.process.returncode is None and self.look():
            with open(f"/proc/{self.process.pid}/clear_refs", "w") as file:
                file.write("5")
        peak, self.peak = self.peak, 0
        return peak

    def end(self, how):
        self.look()
        self.process.send_signal(how)
        while self.look():
            time.sleep(0.005)
        assert self.process.wait() == (0 if how == signal.SIGTERM else -how), self.server.log_tail()


def text(number, length):
    """Half of it does not compress."""
    return (b"%012d" % number + hashlib.shake_128(b"%d" % number).digest(length // 2)).ljust(length, b".")


# ---- subjects ----

class Subject:
    memory, options, cache_part = 256 * MB, {}, CACHE_PART

    def name(self, tag):
        return f"kept:{tag}"

    def change(self, ask):
        """Makes a change that check() expects. After an exception, the next call is recover()."""

    def recover(self, ask):
        pass


class Collection(Subject):
    """Has the members from `first` up to `end`. A change adds the next one, or removes the oldest one."""
    member_bytes, batch = 1000, 500

    def __init__(self, **settings):
        vars(self).update(settings)
        self.first = self.end = 1

    def member(self, number):
        return text(number, self.member_bytes)

    def fill(self, ask):
        while (ask("MEMORY", "USAGE", self.key) or 0) < getattr(self, "bytes", self.memory // 4):
            ask.pipeline(self.add(number) for number in range(self.end, self.end + self.batch))
            self.end += self.batch
        self.length = self.end - self.first

    def change(self, ask):
        if self.end - self.first < self.length:
            ask(*self.add(self.end))
            self.end += 1
        else:
            assert ask(*self.remove(self.first)) in (1, self.member(self.first))
            self.first += 1

    def recover(self, ask):
        more = ask(self.COUNT, self.key) - (self.end - self.first)
        assert more in (0, 1 if self.end - self.first < self.length else -1), f"it has {more} more members"
        self.end += more > 0
        self.first += more < 0

    def check(self, ask):
        assert ask(self.COUNT, self.key) == self.end - self.first
        for first in range(self.first, self.end, self.batch):
            assert self.has(ask, range(first, min(first + self.batch, self.end))), f"members from {first} on differ"


class List(Collection):
    COUNT = "LLEN"

    def add(self, number):
        return "RPUSH", self.key, self.member(number)

    def remove(self, number):
        return "LPOP", self.key

    def has(self, ask, numbers):
        return ask("LRANGE", self.key, numbers[0] - self.first, numbers[-1] - self.first) == list(map(self.member, numbers))


class Hash(Collection):
    COUNT = "HLEN"

    def add(self, number):
        return "HSET", self.key, number, self.member(number)

    def remove(self, number):
        return "HDEL", self.key, number

    def has(self, ask, numbers):
        return ask("HMGET", self.key, *numbers) == list(map(self.member, numbers))


class TimedHash(Hash):
    def add(self, number):
        return "HSETEX", self.key, "EX", 9000, "FIELDS", 1, number, self.member(number)

    def has(self, ask, numbers):
        times = ask("HTTL", self.key, "FIELDS", len(numbers), *numbers)
        return super().has(ask, numbers) and all(0 < left <= 9000 for left in times)


class Set(Collection):
    COUNT = "SCARD"

    def add(self, number):
        return "SADD", self.key, self.member(number)

    def remove(self, number):
        return "SREM", self.key, self.member(number)

    def has(self, ask, numbers):
        return all(ask("SMISMEMBER", self.key, *map(self.member, numbers)))


class SortedSet(Collection):
    COUNT = "ZCARD"

    def add(self, number):
        return "ZADD", self.key, number, self.member(number)

    def remove(self, number):
        return "ZREM", self.key, self.member(number)

    def has(self, ask, numbers):
        return ask("ZRANGE", self.key, numbers[0], numbers[-1], "BYSCORE") == list(map(self.member, numbers))


class Stream(Collection):
    COUNT = "XLEN"

    def fill(self, ask):
        super().fill(ask)
        ask("XGROUP", "CREATE", self.key, "workers", 0)
        self.pending = sum(len(ask("XREADGROUP", "GROUP", "workers", name, "COUNT", 1000, "STREAMS", self.key, ">")[0][1])
                           for name in range(10))

    def add(self, number):
        return "XADD", self.key, number, "job", self.member(number)

    def remove(self, number):
        return "XDEL", self.key, number

    def has(self, ask, numbers):
        return ask("XRANGE", self.key, numbers[0], numbers[-1]) == [[b"%d-0" % n, [b"job", self.member(n)]] for n in numbers]

    def check(self, ask):
        super().check(ask)
        assert ask("XPENDING", self.key, "workers")[0] == self.pending


class String(Subject):
    """A value that is as long as max-item-size allows. It is written in parts, and then rests."""

    def __init__(self, item_bytes, **settings):
        vars(self).update(settings, item_bytes=item_bytes)

    def parts(self):
        length = self.item_bytes - len(self.key)
        return [(at, min(MB, length - at)) for at in range(0, length, MB)]

    def fill(self, ask):
        for at, length in reversed(self.parts()):
            ask("SETRANGE", self.key, at, text(at, length))

    def check(self, ask):
        assert ask("STRLEN", self.key) == self.item_bytes - len(self.key)
        for at, length in self.parts():
            assert ask("GETRANGE", self.key, at, at + length - 1) == text(at, length)


class Filter(Subject):
    """The largest one that the node accepts. A change adds an element."""
    memory = 512 * MB

    def __init__(self, family):
        self.family, self.end = family, 0

    def fill(self, ask):
        capacity = 100e6
        while not ask("EXISTS", self.key):
            try:
                ask(self.family + ".RESERVE", self.key, 0.001, int(capacity := capacity * 0.99))
            except ReplyError:
                assert capacity > 1e6
        assert ask("MEMORY", "USAGE", self.key) > 31 * MB

    def change(self, ask):
        ask(self.family + ".ADD", self.key, self.end)
        self.end += 1

    def check(self, ask):
        for first in range(0, self.end, 1000):
            assert all(ask.pipeline((self.family + ".EXISTS", self.key, n) for n in range(first, min(first + 1000, self.end))))


class LongKey(List):
    def name(self, tag):
        return super().name(tag).ljust(32767, "k")


SUBJECTS = {
    "queue": List, "hash": Hash, "timed-hash": TimedHash, "set": Set, "sorted-set": SortedSet,
    "stream": Stream,
    "queue-in-full-cache": lambda: List(cache_part=1.2),
    "longest-key": lambda: LongKey(bytes=5 * MB, batch=100),
    "largest-queue": lambda: List(memory=4000 * MB, bytes=997 * MB, member_bytes=16000, batch=100, cache_part=0.02),
    "largest-hash": lambda: Hash(memory=4000 * MB, bytes=997 * MB, member_bytes=16000, batch=100, cache_part=0.02),
    "default-value": lambda: String(64 * MB),
    "largest-value": lambda: String(512 * MB, memory=2048 * MB, options={"max_item_size": "512mb"}, cache_part=0.02),
    "bloom-filter": lambda: Filter("BF"), "quotient-filter": lambda: Filter("QF"),
}


# ---- steps ----

class Trial:
    def __init__(self, subject):
        self.subject, self.failures, self.caches = subject, [], {}

    def fill(self, node, tag):
        self.subject.key = self.subject.name(tag)
        self.subject.fill(node.ask)

    def fill_cache(self, node, tag):
        pages = int(self.subject.memory * self.subject.cache_part / PAGE_BYTES)
        for first in range(0, pages, 200):
            node.ask.pipeline(("SET", f"page:{tag}{n}", text(n % 64, PAGE_BYTES)) for n in range(first, min(first + 200, pages)))
        self.caches[tag] = pages

    def cached(self, ask):
        return sum(ask("EXISTS", *(f"page:{tag}{n}" for n in range(first, min(first + 1000, pages))))
                   for tag, pages in self.caches.items() for first in range(0, pages, 1000))

    def keep_busy(self, port, done, waits, errors):
        ask = Client(port, WAIT_S)
        while not done.wait(0.001):
            began = time.monotonic()
            try:
                self.subject.change(ask)
            except (OSError, ReplyError) as error:
                errors.append(error)
                eventually("the key is served again", lambda: self.subject.recover(Client(port, WAIT_S)) is None)
                ask = Client(port, WAIT_S)
            waits.append(time.monotonic() - began)
        waits.append(0)

    def step(self, name, node, action, is_busy=True, may_fail=False):
        """The clients use `node`."""
        done, waits, errors = threading.Event(), [], []
        before = self.cached(node.ask)
        client = threading.Thread(target=self.keep_busy, args=(node.port, done, waits, errors), daemon=True)
        for other in nodes:
            other.take_peak()
        if is_busy:
            client.start()
        action()
        if is_busy:
            done.set()
            client.join()
            assert waits[-1:] == [0], "the client has failed"
        peak = max(other.take_peak() for other in nodes) / self.subject.memory
        self.subject.check(node.ask)
        after = self.cached(node.ask)
        print(f"{name:12} peak {peak:.2f} of maxmemory, {after} of {before} pages, {len(waits)} changes, "
              f"longest {max(waits, default=0) * 1000:.0f} ms, {len(errors)} errors", *errors[:1], flush=True)
        if peak > PEAK_MAX or (after < before and self.subject.cache_part < 1) or (errors and not may_fail):
            self.failures.append(name)


def compact(node):
    before = os.stat(node.server.directory / "journal.corral").st_ino
    eventually("a compaction begins", lambda: node.ask("BGREWRITEAOF"))
    eventually("the journal is replaced", lambda: os.stat(node.server.directory / "journal.corral").st_ino != before)


def corral(node, *words):
    subprocess.run([BIN + "/corral", "-p", str(node.port), *words], check=True, stdout=subprocess.DEVNULL)


def restart(node):
    node.end(signal.SIGTERM)
    node.start()


def restore(node, file):
    node.ask("DEL", *node.ask("KEYS", "kept:*"))
    corral(node, "restore", file)


def play_single(trial):
    node = Node(Corral(*options_for(trial.subject, appendonly="yes", appendfsync="everysec", save_file="saved",
                                    dbfilename="backup.corral")))
    file = node.server.home / "backup.corral"
    trial.fill(node, "")
    trial.fill_cache(node, "")
    trial.step("compaction", node, lambda: compact(node))
    trial.step("SAVE", node, lambda: node.ask("SAVE"))
    trial.step("backup", node, lambda: corral(node, "backup", file))
    trial.step("journal", node, lambda: restart(node), is_busy=False)
    node.ask("CONFIG", "SET", "appendonly", "no")
    node.server.arguments += ["--appendonly", "no"]
    eventually("the journal is removed", lambda: not os.path.exists(node.server.directory / "journal.corral"))
    trial.step("save-file", node, lambda: restart(node), is_busy=False)
    os.unlink(file)
    corral(node, "backup", file)
    trial.step("restore", node, lambda: restore(node, file), is_busy=False)
    node.end(signal.SIGKILL)
    nodes.remove(node)


def slots_of(node):
    return Client(node.server.client_port)("CLUSTER", "SLOTS")


def tag_of(node):
    rows = [row for row in slots_of(node) if row[2][1] == node.server.client_port]
    own = {slot for row in rows for slot in range(row[0], row[1] + 1)}
    return next("{%d}" % i for i in range(1000) if node.ask("CLUSTER", "KEYSLOT", "{%d}" % i) in own)


def is_calm(members):
    """Two nodes have replicas, but not the voters for a failover."""
    gap = "none" if len(members) == 3 else "voters"
    return ({row[2][1] for row in slots_of(members[0])} == {node.server.client_port for node in members} and
            all(node.ask.info("all")["cluster_granules_moving"] == node.ask.info("all")["cluster_granules_pulling"] == "0" and
                node.ask.info("all")["kept_unprotected_reason"] == gap for node in members))


def settle(members):
    """A standby is replaced a moment after the slots have moved."""
    eventually("the cluster has settled", lambda: is_calm(members) and (time.sleep(1.5) or is_calm(members)))


def play_cluster(trial):
    cluster = Cluster(3, *options_for(trial.subject, standby="kept", cluster_drain_timeout=WAIT_S))
    *others, home = members = [Node(server) for server in cluster.nodes]
    settle(members)
    trial.caches = {}
    trial.fill(home, tag_of(home))
    for node in others:
        trial.fill_cache(node, tag_of(node))
    settle(members)
    trial.step("planned stop", others[0], lambda: (home.end(signal.SIGTERM), settle(others)))
    trial.step("join", others[0], lambda: (home.start(), settle(members)))
    trial.step("backup", others[0], lambda: corral(others[0], "backup", home.server.home / "cluster.corral"))
    trial.step("failover", others[0], lambda: (home.end(signal.SIGKILL), settle(others)), may_fail=True)


def main(name, *parts):
    failures = []
    for part in parts or ("single", "cluster"):
        trial = Trial(SUBJECTS[name]())
        {"single": play_single, "cluster": play_cluster}[part](trial)
        failures += trial.failures
    if failures:
        print(logs(), file=sys.stderr)
        sys.exit("failed: " + ", ".join(failures))


main(*sys.argv[1:])
