"""Runs `corral import --follow` while seeded writers change keys of all types, and then compares both servers.

    writers.py CORRAL SOURCE NODE [--memcache SOURCE NODE] [--seeds FIRST COUNT] [--requests N] [--stories ...]

SOURCE is a list of ports, with one for each master of a redis cluster. --memcache says that both servers are Corral, so
values also get flags and tags. Each seed plays three stories:

    source   No client has moved. The import must write nothing at the source.
    apart    Each key has its writers at one server. The import must end with 0.
    shared   Both servers get writes for the same keys. The import must name each key that it has not copied correctly.

Afterwards, each key that the import has not named must be equal at both servers. Such a counter must have all confirmed
increments, and such a list exactly the jobs that no worker has taken.
"""
import argparse
import collections
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

HOST = "127.0.0.1"
TAGS = ["red", "green", "blue"]
KEYS_EACH = 4
TIMEOUT_S = 120


class Server:
    """Sends each request to the master of its key."""

    def __init__(self, ports, memcache_port):
        self.masters = {port: Client(port, text=True) for port in ports}
        self.name = ports[0]
        self.first = self.masters[ports[0]]
        self.memcache = memcache_port and MemcachedClient(memcache_port)

    def __call__(self, *words):
        try:
            return self.first(*words)
        except ReplyError as error:
            if not str(error).startswith("MOVED"):
                raise
            return self.masters[int(str(error).rsplit(":", 1)[1])](*words)

    def everywhere(self, *words):
        return [master(*words) for master in self.masters.values()]

    def has(self, command):
        return self.first("COMMAND", "INFO", command) != [None]

    def calls(self, command):
        return sum(int(n) for text in self.everywhere("INFO", "commandstats")
                   for n in re.findall(rf"cmdstat_{command}:calls=(\d+)", text))

    def keys(self):
        return {key for some in self.everywhere("KEYS", "*") for key in some}

    def state(self, key, timed):
        """Returns all that a client can see of a key, without DUMP."""
        kind = self("TYPE", key)
        value = None
        if kind == "string":
            value = self("GET", key)
        elif kind == "list":
            value = self("LRANGE", key, 0, -1)
        elif kind == "set":
            value = sorted(self("SMEMBERS", key))
        elif kind == "zset":
            value = self("ZRANGE", key, 0, -1, "WITHSCORES")
        elif kind == "hash":
            words = self("HGETALL", key)
            value = [(field, text, timed and round(self("HTTL", key, "FIELDS", 1, field)[0], -4))
                     for field, text in sorted(zip(words[::2], words[1::2]))]
        elif kind == "stream":
            groups = [dict(zip(words[::2], words[1::2])) for words in self("XINFO", "GROUPS", key)]
            value = self("XRANGE", key, "-", "+"), [
                (g["last-delivered-id"], [row[:2] for row in self("XPENDING", key, g["name"], "-", "+", 10**6)])
                for g in groups]
        extras = self.memcache and kind == "string" and self.memcache(f"mg {key} f L{','.join(TAGS)}")
        return kind, value, round(self("TTL", key), -4), extras


class Writers:
    """Each method named on_... changes a key of one kind."""

    def __init__(self, seed, timed):
        self.random, self.timed = random.Random(seed), timed
        self.serial = 0
        self.brief_until = 0
        self.increments, self.jobs = collections.Counter(), collections.defaultdict(list)
        self.kinds = [name[3:] for name in dir(self) if name.startswith("on_")]

    def write(self, choose_server):
        kind, number = self.random.choice(self.kinds), self.random.randrange(KEYS_EACH)
        key, server = f"{kind}:{number}", choose_server(number)
        self.serial += 1
        if kind in ("counter", "jobs", "stream") or self.random.random() < 0.85:
            getattr(self, "on_" + kind)(server, key)
        else:
            self.send_any(server, ("DEL", key), ("PERSIST", key), ("EXPIRE", key, self.long_s()),
                          ("PEXPIRE", key, self.brief_ms()))

    def send_any(self, server, *requests):
        return server(*self.random.choice(requests))

    def long_s(self):
        return self.random.randint(1, 9) * 10**4

    def brief_ms(self):
        ms = self.random.randint(1, 40)
        self.brief_until = max(self.brief_until, time.monotonic() + ms / 1000)
        return ms

    def member(self):
        return f"m{self.random.randrange(8)}" + self.random.choice(["", "", "x" * 80])  # long ones change the encoding

    def on_string(self, server, key):
        self.send_any(server, ("SET", key, self.serial), ("SET", key, "same"), ("APPEND", key, "x" * 30),
                      ("SET", key, self.serial, "EX", self.long_s()), ("SET", key, self.serial, "PX", self.brief_ms()))

    def on_page(self, server, key):
        if not server.memcache:
            server("SET", key, self.serial)
        elif self.random.random() < 0.3:
            server("TAG", key, *self.random.sample(TAGS, self.random.randrange(3)))
        else:
            flags, tags = self.random.choice([0, 17, 2**32 - 1]), ",".join(self.random.sample(TAGS, 2))
            assert server.memcache(f"ms {key} 1 F{flags} L{tags}", str(self.serial % 10)) == b"HD"

    def on_counter(self, server, key):
        server("HINCRBY", key, "count", 1)
        self.increments[key] += 1
        if self.timed:
            server("HSETEX", key, "PX", self.brief_ms(), "FIELDS", 1, self.member(), 1)

    def on_hash(self, server, key):
        requests = [("HSET", key, self.member(), self.serial), ("HDEL", key, self.member())]
        if self.timed:
            requests += [("HSETEX", key, "EX", self.long_s(), "FIELDS", 1, self.member(), self.serial),
                         ("HPEXPIRE", key, self.brief_ms(), "FIELDS", 1, self.member()),
                         ("HPERSIST", key, "FIELDS", 1, self.member())]
        self.send_any(server, *requests)

    def on_tokens(self, server, key):
        """The whole key ends with its last field."""
        if self.timed:
            server("HSETEX", key, "PX", self.brief_ms(), "FIELDS", 1, self.member(), self.serial)

    def on_set(self, server, key):
        self.send_any(server, ("SADD", key, self.member()), ("SADD", key, self.serial), ("SPOP", key))

    def on_sorted(self, server, key):
        self.send_any(server, ("ZADD", key, self.serial, self.member()), ("ZINCRBY", key, 0.5, self.member()),
                      ("ZPOPMIN", key))

    def on_renamed(self, server, key):
        draft = f"{{{key}}}:{server.name}"  # in the same slot. Clients of the other server do not touch it
        server("SET", draft, self.serial)
        server("RENAME", draft, key)

    def on_jobs(self, server, key):
        if self.random.random() < 0.55:
            server("RPUSH", key, self.serial)
            self.jobs[key].append(str(self.serial))
        elif job := server("LPOP", key):
            if job in self.jobs[key]:
                self.jobs[key].remove(job)
            else:
                self.jobs[key].append(f"{job} was taken twice")

    def on_stream(self, server, key):
        try:
            if self.random.random() < 0.4:
                server("XADD", key, "*", "job", self.serial)
            elif (read := server("XREADGROUP", "GROUP", "workers", "one", "COUNT", 1, "STREAMS", key, ">")) and \
                    self.random.random() < 0.7:
                server("XACK", key, "workers", read[0][1][0][0])
        except ReplyError as error:
            assert str(error).startswith("NOGROUP"), error
            try:
                server("XGROUP", "CREATE", key, "workers", 0, "MKSTREAM")
            except ReplyError as again:
                assert str(again).startswith("BUSYGROUP"), again  # the import has copied it meanwhile


def play(options, source, node, story, seed):
    """Returns the faults, and what the import has printed."""
    for server in (source, node):
        server.everywhere("FLUSHALL")
    timed = source.has("HSETEX")
    writers = Writers(f"{story} {seed}", timed)
    restores = source.calls("restore")
    for _ in range(options.requests // 4):
        writers.write(lambda _: source)
    with tempfile.TemporaryFile("a+") as log:
        def said():
            log.seek(0)
            return log.read()

        process = subprocess.Popen([options.corral, "-p", options.node, "import", f"{HOST}:{options.source[0]}",
                                    "--follow"], stdout=log, stderr=log)
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while "until Ctrl-C" not in said():
                if process.poll() is not None or time.monotonic() > deadline:
                    return ["the import never said that clients can move"], said()
                if story == "source":
                    writers.write(lambda _: source)
                time.sleep(0.005)
            choose = {"source": lambda _: source, "apart": lambda number: (source, node)[number % 2],
                      "shared": lambda _: writers.random.choice((source, node))}[story]
            for _ in range(options.requests):
                writers.write(choose)
                if writers.random.random() < 0.1:  # sometimes the import keeps up, and sometimes it does not
                    time.sleep(0.002)
            time.sleep(max(0, writers.brief_until + 0.05 - time.monotonic()))  # what is brief expires at the source
            process.send_signal(signal.SIGINT)
            code = process.wait(TIMEOUT_S)
        finally:
            process.kill()
        output = said()
    named = set(re.findall(r"the key (\S+) of database", output))
    faults = judge(source, node, writers, named)
    if code != bool(named) or (named and story != "shared"):
        faults.append(f"the import has ended with {code}, and has named {sorted(named)}")
    if story == "source" and (source.calls("restore") != restores or " 0 changes sent back" not in output):
        faults.append("the import has written at the source")
    if story == "apart" and " 0 changes sent back" in output:
        faults.append("the import has sent nothing back")
    return faults, output


def differences(source, node, keys, timed):
    states = ((key, source.state(key, timed), node.state(key, timed)) for key in sorted(keys))
    return {key: (there, here) for key, there, here in states if there != here}


def judge(source, node, writers, named):
    # A copy lives longer than its original by the time that copying has taken, which can be long on a busy machine.
    differing = differences(source, node, (source.keys() | node.keys()) - named, writers.timed)
    deadline = time.monotonic() + 5
    while differing and time.monotonic() < deadline:
        time.sleep(0.05)
        differing = differences(source, node, differing, writers.timed)
    faults = [f"{key} is {there} at the source, and {here} at the node" for key, (there, here) in differing.items()]
    for key, count in writers.increments.items():
        if key not in named and source("HGET", key, "count") != str(count):
            faults.append(f"{key} has {source('HGET', key, 'count')} of {count} increments")
    for key, jobs in writers.jobs.items():
        if key not in named and sorted(source("LRANGE", key, 0, -1)) != sorted(jobs):
            faults.append(f"{key} has the jobs {source('LRANGE', key, 0, -1)} instead of {jobs}")
    return faults


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("corral")
    parser.add_argument("source", type=lambda text: [int(port) for port in text.split()])
    parser.add_argument("node")
    parser.add_argument("--memcache", type=int, nargs=2, default=[None, None])
    parser.add_argument("--seeds", type=int, nargs=2, default=[1, 1])
    parser.add_argument("--requests", type=int, default=600)
    parser.add_argument("--stories", nargs="+", default=["source", "apart", "shared"])
    options = parser.parse_args()
    source, node = Server(options.source, options.memcache[0]), Server([int(options.node)], options.memcache[1])
    for seed in range(options.seeds[0], sum(options.seeds)):
        for story in options.stories:
            faults, output = play(options, source, node, story, seed)
            if faults:
                sys.exit("\n".join([f"IMPORT_SEED={seed}, story {story}:", *faults, output]))


main()
