"""causes.py KEYS MEMCACHED_PORT PID PORT... - removes KEYS keys in all ways, and asks why they are missing.

The ports are those of a cluster, and PID is its last node, which this program kills. After the removals, it asks for
each key with CORRAL WHY, and then with GET. It prints how many answers and how many misses of INFO have the wrong cause,
and ends with 1 if more than 2 % are wrong.

INFO counts the misses of one key in 64. After FLUSHALL, and when a node has died, the nodes can only estimate how many of
these keys were there, so chance matters. With 30,000 keys, about 36 misses are counted for each way, and up to a third of
those from both sides of an estimate may be on the wrong side."""
import os
import random
import re
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402

AT_ONCE = 500
ESTIMATED = {"never_stored", "flushed", "lost_with_node"}
FILL = 16384  # bytes of a value that makes the nodes evict others


class Node(Client):
    def __init__(self, port):
        super().__init__(port, text=True, raises=False)

    def all(self, requests):
        """Sends the requests in pipelines, and returns all replies."""
        return [reply for at in range(0, len(requests), AT_ONCE) for reply in self.pipeline(requests[at:at + AT_ONCE])]


def delete_in_memcached(port, keys):
    assert set(MemcachedClient(port).pipeline(["delete " + key] for key in keys)) == {b"DELETED"}


def eventually(what):
    end = time.monotonic() + 60
    while not what():
        if time.monotonic() > end:
            sys.exit("this never happened: " + what.__name__)


class Test:
    # way -> (what CORRAL WHY says, the reason in INFO misses)
    WAYS = {
        "never": ("^never stored", "never_stored"),
        "flushed": ("^never stored since its database was emptied", "flushed"),
        "lost": ("^lost when the node 127.0.0.1:[0-9]+ failed", "lost_with_node"),
        "evicted": ("^evicted", "evicted"),
        "expired": ("^expired", "expired"),
        "del": ("^deleted .* with DEL$", "deleted"),
        "unlink": ("^deleted .* with UNLINK$", "deleted"),
        "memcached": ("^deleted .* with DELETE$", "deleted"),
        "invalidated": ("^deleted .* with INVALIDATE$", "deleted"),
        "renamed": ("^deleted .* with RENAME$", "deleted"),
        "prefix": ("^dropped with the prefix prefix: by", "dropped"),
        "tag": ("^dropped with the tag red by", "dropped"),
        "refused": ("^its value was refused", "refused"),
    }

    def __init__(self, keys, memcached, pid, ports):
        self.each = keys // len(self.WAYS)
        self.memcached, self.pid = memcached, pid
        self.nodes = [Node(port) for port in ports]
        self.client, self.other = self.nodes[0], Node(ports[0])
        self.asked, self.misnamed, self.missed, self.misplaced = 0, 0, 0, 0
        self.estimated, self.misjudged = 0, 0

    def keys(self, way):
        return ["{%d}%s" % (i, way) for i in range(self.each)]

    def store(self, way, *options):
        assert set(self.client.all([("SET", key, "v", *options) for key in self.keys(way)])) == {"OK"}

    def missing(self, way):
        keys = self.keys(way)
        there = self.client.all([("EXISTS", key) for key in keys])
        missing = [key for key, is_there in zip(keys, there) if is_there == 0]
        assert len(missing) > len(keys) / 5
        return missing

    def misses(self):
        sums = {}
        for node in self.nodes:
            for name, value in re.findall(r"sampled_misses_(\w+):(\d+)", node("INFO", "misses")):
                sums[name] = sums.get(name, 0) + int(value)
        return sums

    def look(self, *groups):
        """Each group is a way and its keys. The misses of all groups are compared with INFO together."""
        expected, begin = {}, self.misses()
        for way, keys in groups:
            pattern, reason = self.WAYS[way]
            texts = self.client.all([("CORRAL", "WHY", key) for key in keys])
            odd = [text for text in texts if not re.search(pattern, text)]
            before = sum(self.misses().values())
            assert set(self.client.all([("GET", key) for key in keys])) == {None}
            expected[reason] = expected.get(reason, 0) + sum(self.misses().values()) - before
            print("%-10s %6d keys, %d with another cause %s" % (way, len(keys), len(odd), odd[:1] or ""))
            self.asked += len(keys)
            self.misnamed += len(odd)
        for reason, count in self.misses().items():
            surplus = count - begin[reason] - expected.get(reason, 0)
            if reason in ESTIMATED:
                self.estimated += expected.get(reason, 0)
                self.misjudged += abs(surplus) / 2  # each of these misses is missing in one place, and too much in another
            else:
                self.misplaced += abs(surplus)
            if surplus != 0:
                print("INFO misses has %+d %s" % (surplus, reason))
        self.missed += sum(expected.values())

    def flush(self):
        self.store("flushed")
        assert self.client("FLUSHALL") == "OK"
        self.look(("flushed", self.keys("flushed")), ("never", self.keys("never")))

    def lose_node(self):
        self.store("lost")
        os.kill(self.pid, signal.SIGKILL)
        self.nodes.pop()

        def others_have_taken_over():
            return all("cluster_members_alive:%d\r" % len(self.nodes) in (text := node("INFO", "cluster")) and
                       "cluster_state:ok" in text for node in self.nodes)
        eventually(others_have_taken_over)
        # Unlike a read, a write waits until the successor also has its serving leases.
        eventually(lambda: set(self.client.all([("PERSIST", key) for key in self.keys("lost")])) == {0})
        self.look(("lost", self.missing("lost")))

    def evict(self):
        self.store("evicted")
        memory = [node("CONFIG", "GET", "maxmemory")[1] for node in self.nodes]
        # The values are random, because a node with time to spare packs others, and then has enough memory for all.
        fills = 2 * sum(map(int, memory)) // FILL
        assert set(self.client.all([("SET", "fill:%d" % i, os.urandom(FILL // 2).hex()) for i in range(fills)])) == {"OK"}
        for node in self.nodes:  # so that nothing else is evicted
            assert node("CONFIG", "SET", "maxmemory", "1gb") == "OK"

    def remove(self):
        self.evict()
        self.store("expired", "PX", 1)
        for way in ("del", "unlink", "memcached", "invalidated", "renamed"):
            self.store(way)
        self.store("tag", "TAGS", "red")
        self.client.all([("SET", "prefix:" + key, "v") for key in self.keys("prefix")])
        self.client.all([("DEL", key) for key in self.keys("del")])
        self.client.all([("UNLINK", key) for key in self.keys("unlink")])
        self.client.all([("INVALIDATE", key) for key in self.keys("invalidated")])
        delete_in_memcached(self.memcached, self.keys("memcached"))
        self.client.all([("RENAME", key, key + ":new") for key in self.keys("renamed")])
        assert self.client("INVALIDATE", "TAG", "red") == "OK"
        assert self.client("INVALIDATE", "PREFIX", "prefix:") == "OK"
        self.refuse()
        groups = [(way, self.keys(way)) for way in list(self.WAYS)[4:] if way != "prefix"]
        groups.append(("prefix", ["prefix:" + key for key in self.keys("prefix")]))
        groups.append(("evicted", self.missing("evicted")))
        random.shuffle(groups)
        self.look(*groups)

    def refuse(self):
        """Another client deletes the keys while this one loads them."""
        keys = self.keys("refused")
        tokens = self.client.all([("GETLEASE", key) for key in keys])
        self.other.all([("DEL", key) for key in keys])
        late = self.client.all([("SETLEASE", key, token[5], "v") for key, token in zip(keys, tokens)])
        assert set(late) == {None}

    def run(self):
        self.flush()
        self.lose_node()
        self.remove()
        print("CORRAL WHY: %.2f %% of %d answers are wrong" % (100 * self.misnamed / self.asked, self.asked))
        print("INFO misses: %.2f %% of %d misses have a wrong cause" % (100 * (self.misplaced + self.misjudged) / self.missed, self.missed))
        return self.misnamed > .02 * self.asked or self.misplaced > .02 * self.missed or self.misjudged > self.estimated / 3


if __name__ == "__main__":
    numbers = [int(word) for word in sys.argv[1:]]
    sys.exit(Test(numbers[0], numbers[1], numbers[2], numbers[3:]).run())
