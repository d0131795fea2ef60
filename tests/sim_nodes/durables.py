"""durables.py - clients that change and watch accounts, which are kept keys. durable_history.py has the rules.

An upset may lose some keys of an account. So requests during an upset are not judged, and later ones use new accounts."""
import contextlib
from collections.abc import Callable
from typing import Any

import durable_history
import machine
from caller import CLIENT_TIMEOUT, Caller, Callers
from cluster import MEMCACHE_PORT
from dialects import DIALECTS
from durable_history import READ, STEP, SYNCED, TOLD
from history import GET, MISS, OK, Operation, Violation
from job_history import is_upset
from machine import now

# The accounts, and the seconds at most between two requests of each of their clients
ACCOUNTS = {"0": 0.1, "1": 0.1}
IN_A_CLUSTER = {"{home}": 0.15, "guest": 0.15, "commuter": 2.5}  # the last one goes to the joint node and returns
PARTS = ["number", "list", "hash", "sorted", "stream", "text", "news"]
# The collections become large, so that the journal has steps for them. They do not grow for ever.
ADD = """#!lua
local n = redis.call('INCR', KEYS[1])
redis.call('LPUSH', KEYS[2], n .. ARGV[1])
redis.call('LTRIM', KEYS[2], 0, 99)
redis.call('HSET', KEYS[3], 'last', n, n % 100, ARGV[1])
redis.call('ZADD', KEYS[4], n, n % 100 .. ARGV[1])
redis.call('XADD', KEYS[5], 'MAXLEN', 100, n .. '-1', 'f', ARGV[1])
redis.call('SETRANGE', KEYS[6], 9000, string.format('%9d', n))
redis.call('DEL', KEYS[7])
redis.call('LPUSH', KEYS[7], n)
return n"""
LOOK = """local entry = redis.call('XREVRANGE', KEYS[5], '+', '-', 'COUNT', 1)[1]
return {redis.call('GET', KEYS[1]) or 0, redis.call('LINDEX', KEYS[2], 0) or 0, redis.call('HGET', KEYS[3], 'last') or 0,
  redis.call('ZRANGE', KEYS[4], -1, -1, 'WITHSCORES')[2] or 0, entry and entry[1] or 0,
  tonumber(redis.call('GETRANGE', KEYS[6], 9000, -1)) or 0}"""
MEMCACHED = ["text", "meta", "binary"]
PADDING = "-" + "x" * 60


def number_in(text: bytes | None) -> int:
    return int((text or b"0").partition(b"-")[0])


class Durables(Callers):
    NAME = "durables"

    def __init__(self, *scene: Any) -> None:
        super().__init__(*scene)
        self.history: list[Operation] = []
        for name, pause in ACCOUNTS.items() if self.plan.has_journal else IN_A_CLUSTER.items():
            for task in self.add, self.look, self.listen:
                self.run(self.repeat, task, self.caller(), name, pause)

    def repeat(self, task: Callable[[Caller, str, list[str]], None], call: Caller, name: str, pause: float) -> None:
        while not self.over.wait(call.rng.uniform(0, pause)):
            account = "durable:%s:%d" % (name, sum(end < now() for _, end in self.weather.upsets))
            task(call, account, ["%s:%s" % (account, part) for part in PARTS])

    def note(self, o: Operation, number_of: Callable[[Any], Any] = number_in) -> None:
        if o.outcome == OK:
            self.history.append(o._replace(value=number_of(o.value)))

    def add(self, call: Caller, account: str, keys: list[str]) -> None:
        calls = [(STEP, account, [["EVAL", ADD, len(keys), *keys, PADDING]])]
        syncs = self.plan.has_journal and call.rng.random() < 0.02
        step, *wait = call.pipeline(calls + [(SYNCED, account, [["WAITAOF", 1, 0, 5000]])] * syncs)
        self.note(step)
        if step.outcome == OK and wait and wait[0].value == [b"1", b"0"]:
            self.note(wait[0]._replace(value=step.value))

    def look(self, call: Caller, account: str, keys: list[str]) -> None:
        how = call.rng.randrange(4)
        if how == 0:
            self.note(call(READ, account, ["EVAL_RO", LOOK, len(keys), *keys]), lambda reply: tuple(map(number_in, reply)))
        elif how == 1:
            self.look_by_memcached(call.rng.choice(self.hosts), account, keys[0], DIALECTS[call.rng.choice(MEMCACHED)])
        else:
            request = call.rng.choice([["GET", keys[0]], ["LINDEX", keys[1], 0], ["HGET", keys[2], "last"]])
            self.note(call(READ, account, request))

    def look_by_memcached(self, host: str, account: str, key: str, dialect: Any) -> None:
        with contextlib.suppress(OSError), machine.connect((host, MEMCACHE_PORT), CLIENT_TIMEOUT) as socket:
            begin = now()
            socket.sendall(dialect.request(GET, key, b""))
            outcome, value = dialect.read(GET, socket.makefile("rb"))
            self.note(Operation(READ, account, value, begin, now(), OK if outcome == MISS else outcome, "memcached"))

    def listen(self, call: Caller, account: str, keys: list[str]) -> None:
        """Often another worker serves this client."""
        if (o := call(TOLD, account, ["BRPOP", keys[-1], 0.5])).value is not None:
            self.note(o, lambda reply: int(reply[1]))

    def wrong(self, upsets: Any) -> list[Violation]:
        history = [o for o in self.history if not is_upset(upsets, o.begin, o.end)]
        last_cut = self.weather.nodes.last_power_cut
        if spans := durable_history.unsynced_spans(self.weather.restarts, self.weather.failing_syncs, last_cut):
            return durable_history.check_unsynced(history, spans)
        return durable_history.check(history, self.plan.options.get("appendfsync", "always"), self.weather.power_cuts)
