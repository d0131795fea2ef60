"""wholes.py - clients that change three keys in one request. whole_history.py checks what they see.

As in a job library, the scripts first pop a job, which a full node allows, and then need memory to note it elsewhere."""
import itertools
import math
import random

from caller import Callers
from history import GET, OK, SET, UNKNOWN
from whole_history import check, may_break_off

GROUPS = 4
CLIENTS = 2   # of each group
PAUSE = 0.25  # seconds at most between two requests of a client
SIZES = [1, 1, 3000, 20000]
SMALL_LINKS = {"cluster-calls-max", "cluster-link-buffer"}  # a full link refuses the question for a key

READ = """local numbers = {}
for i, key in ipairs(KEYS) do
    local kind = redis.call('TYPE', key).ok
    local value = kind == 'list' and redis.call('LINDEX', key, 0) or kind == 'hash' and redis.call('HGET', key, 'job')
                  or kind == 'string' and redis.call('GET', key)
    numbers[i] = value and string.match(value, '^%d+')
end
return numbers"""
# Reads some missing keys first, so that the node reads the group ahead, and also the last argument, which is not used.
READ_AHEAD = """for i = 1, #ARGV - 4 do redis.call('EXISTS', ARGV[i]) end
local KEYS = {unpack(ARGV, #ARGV - 3, #ARGV - 1)}
""" + READ
WRITE = """redis.call('RPOP', KEYS[1])
redis.call('LPUSH', KEYS[1], ARGV[1])
redis.call('HSET', KEYS[2] or ARGV[2], 'job', ARGV[1])
redis.call('SET', KEYS[3] or ARGV[3], ARGV[1])
return 1"""


def script(keys, value):
    return [["EVAL", WRITE, 3, *keys, value]]


def undeclared(keys, value):
    """Bull builds the names of its keys in the script."""
    return [["EVAL", WRITE, 1, keys[0], value, *keys[1:]]]


def publishing(keys, value):
    """The long message makes its writes final."""
    return [["EVAL", "redis.call('PUBLISH', 'whole', string.rep('x', 40000)) " + WRITE, 1, keys[0], value, *keys[1:]]]


def transaction(keys, value):
    return [["MULTI"], ["RPOP", keys[0]], ["LPUSH", keys[0], value], ["HSET", keys[1], "job", value], ["SET", keys[2], value],
            ["EXEC"]]


def mset(keys, value):
    """Other clients may see the keys of a plain MSET one by one."""
    return [["MULTI"], ["MSET", *(word for key in keys for word in (key, value))], ["EXEC"]]


def reading_transaction(write, keys):
    reads = [["GET", key] for key in keys[:2]] if write is mset else [["LINDEX", keys[0], 0], ["HGET", keys[1], "job"]]
    return [["MULTI"], *reads, ["GET", keys[2]], ["EXEC"]]


def number_in(value):
    return value and int(value.split(b":")[0])


class Wholes(Callers):
    NAME = "wholes"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.stopped, self.numbers = [], {undeclared: {}, publishing: {}}, itertools.count(1)
        self.reads_ahead = random.Random("read ahead %d" % self.seed).random() < 0.5
        for group in range(GROUPS):
            write = self.rng.choice([script, undeclared, publishing, transaction, mset])
            name = "whole:{%d}:" % group if write is mset or self.rng.random() < 0.4 else "whole:%d:" % group
            for _ in range(CLIENTS):
                self.run(self.play, self.caller(), write, name, [name + part for part in "abc"])

    def read(self, name, keys):
        if self.reads_ahead and "{" in name:
            return ["EVAL", READ_AHEAD, 0, name + "x", name + "y", *keys, name + "z"]
        return ["EVAL", READ, 3, *keys]

    def play(self, call, write, name, keys):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            if call.rng.random() < 0.5:
                in_place = self.plan.options.get("cluster-transactions") != "split" and call.rng.random() < 0.5
                o = call(GET, name, *(reading_transaction(write, keys) if in_place else [self.read(name, keys)]))
                self.history.append(o._replace(value=tuple(map(number_in, o.value))) if o.outcome == OK else o)
                continue
            number = next(self.numbers)
            o = call(SET, name, *write(keys, ("%d:" % number).ljust(call.rng.choice(SIZES), "x")))
            if write in (undeclared, publishing) and o.outcome != OK and (o.value is None or "CLUSTERDOWN" in o.value):
                self.stopped[write][number] = o
                o = o._replace(outcome=UNKNOWN)
            self.history.append(o._replace(value=number))

    def violations(self, upsets):
        faults = self.weather.faulty + [(0, math.inf)] * bool(SMALL_LINKS & set(self.plan.options))
        self.broken_off = may_break_off(self.stopped[undeclared], [], faults)
        self.broken_off |= may_break_off(self.stopped[publishing], [o for o in self.history if o.kind == SET],
                                         faults + self.weather.moves + self.weather.new_links)
        excused = [o for stopped in self.stopped.values() for number, o in stopped.items() if number in self.broken_off]
        self.failed = [(o, text) for o, text in self.failed if o not in excused]
        return super().violations(upsets)

    def wrong(self, upsets):
        return check(self.history, upsets, self.broken_off)
