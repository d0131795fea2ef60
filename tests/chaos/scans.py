"""scans.py - clients that scan collections while a script moves and changes them. scan_history.py checks what they see.

Each scan has a new key, and no request creates this key again. So a collection that was lost stays missing."""
import collections
import itertools

from history import OK
from scan_history import check, is_miss
from workload import Workload

MEMBERS = 600   # that stay. The collection must be too large to come in one reply
VISITORS = 900  # members at most that the script adds or removes, so that the table grows and shrinks
COUNT = 100     # of each call
PAUSE = 0.2     # seconds at most between two calls
RETURN = 1.5    # seconds in which a collection returns from the joint node
STAYED = frozenset("member:%d" % n for n in range(MEMBERS))
VISITED = frozenset("visitor:%d" % n for n in range(VISITORS))

# For each command that scans: the commands that add and remove, and the words of a member.
Kind = collections.namedtuple("Kind", "add remove words")
KINDS = {"HSCAN": Kind("HSET", "HDEL", lambda member: [member, 1]),
         "SSCAN": Kind("SADD", "SREM", lambda member: [member]),
         "ZSCAN": Kind("ZADD", "ZREM", lambda member: [1, member])}
# The other keys probably belong to other nodes, so the collection moves to the joint node.
SCRIPT = "if redis.call('EXISTS', KEYS[1]) == 1 then redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2)) end"
OTHERS = ["scanned:other:%d" % n for n in range(3)]


class Scans(Workload):
    NAME = "scans"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.found, self.scans = [], []  # scans: for each one, whether it ended with a miss
        for command in KINDS:
            self.run(self.play, self.client(), command)

    def ask(self, client, key, *words):
        return self.attempt(client, words[0], key, lambda: client(*words))

    def play(self, client, command):
        kind, leftovers = KINDS[command], []
        for number in itertools.count():
            key = "scanned:%s:%d" % (command, number)
            if self.over.wait(PAUSE):
                return
            if self.ask(client, key, kind.add, key, *itertools.chain(*map(kind.words, sorted(STAYED)))).outcome == OK:
                self.scan(client, command, key)
            leftovers.append(key)
            if self.ask(client, key, "DEL", *leftovers).outcome == OK:
                leftovers.clear()

    def scan(self, client, command, key):
        calls, cursor = [], "0"
        while not self.over.wait(RETURN if client.random.random() < 0.05 else client.random.uniform(0, PAUSE)):
            o = self.ask(client, key, command, key, cursor, "COUNT", COUNT)
            if o.outcome != OK:
                continue
            cursor, words = o.value
            calls.append(o._replace(value=words if command == "SSCAN" else words[::2]))
            if cursor == "0":
                self.found += check(calls, STAYED, VISITED)
                self.scans.append(is_miss(calls))
                return
            if client.random.random() < 0.3:
                self.change(client, KINDS[command], key)

    def change(self, client, kind, key):
        visitors = sorted(VISITED)[:client.random.choice([1, VISITORS])]
        words = client.random.choice([[kind.add, *itertools.chain(*map(kind.words, visitors))], [kind.remove, *visitors]])
        self.ask(client, key, "EVAL", SCRIPT, 1 + len(OTHERS), key, *OTHERS, *words)

    def violations(self, upsets):
        return self.found

    def summary(self):
        return "%d were complete, %d ended with a miss" % (self.scans.count(False), self.scans.count(True))
