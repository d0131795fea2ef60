"""writes.py - clients that send all writing commands (write_cases.py) to kept keys. write_history.py has the rule.

The model is one more node, which has no cluster, no journal and no faults. It gets each case that was acknowledged.
Each case has new keys and changes them only once, because a later change could repair what the journal has missed."""
import contextlib
import itertools

import limits
import machine
from caller import CLIENT_TIMEOUT, Callers
from cluster import MEMCACHE_PORT
from dialects import line_of
from history import OK, Operation
from machine import now
from write_cases import CASES, FIRST_TTL, OTHER_DB, PARTS, TYPES, WORDS
from write_history import LOOK, WRITE, check

KEEP = "write:*"
CLIENTS = 3
PAUSE = 0.2   # seconds at most between two cases of a client
ROUNDS = 2    # how often each case is sent at most
PAD_LENGTH = 2500
# Replies of a request that has done nothing: a pop has timed out, or a token has become invalid while its key moved.
NO_EFFECT = (None, b"EXISTS", b"NOT_STORED", b"NOT_FOUND")
# Returns all that clients can see of a key, without what depends on the node or its clock.
SHOW = """local key, call = KEYS[1], redis.call
local function sorted(list) table.sort(list) return list end
local function digits(ttl) return ttl < 0 and ttl or ttl > 1e12 and 'far' or #tostring(ttl) end
local kind, all = call('TYPE', key).ok, {}
if kind == 'hash' then
  for i, f in ipairs(sorted(call('HKEYS', key))) do
    all[i] = {f, call('HGET', key, f), digits(call('HTTL', key, 'FIELDS', 1, f)[1])}
  end
elseif kind == 'stream' then
  all = {call('XRANGE', key, '-', '+'), {unpack(call('XINFO', 'STREAM', key), 7, 14)}}
  for _, g in ipairs(call('XINFO', 'GROUPS', key)) do
    table.insert(all, g)
    for _, p in ipairs(call('XPENDING', key, g[2], '-', '+', 99)) do table.insert(all, {p[1], p[2], p[4]}) end
  end
elseif kind == 'set' then all = sorted(call('SMEMBERS', key))
elseif kind == 'list' then all = call('LRANGE', key, 0, -1)
elseif kind == 'zset' then all = call('ZRANGE', key, 0, -1, 'WITHSCORES')
elseif kind ~= 'string' and kind ~= 'none' then
  for i, item in ipairs({'a', 'b', 'c'}) do all[i] = call(ARGV[1] == 'bloom' and 'BF.EXISTS' or 'QF.COUNT', key, item) end
end
return cjson.encode({kind, digits(call('TTL', key)), all})"""


class Failed(Exception):
    """It is unknown what a case has done."""


def ask_memcached(host, words):
    text = " ".join(word.decode() if isinstance(word, bytes) else str(word) for word in words)
    try:
        with machine.connect((host, MEMCACHE_PORT), CLIENT_TIMEOUT) as socket:
            socket.sendall(text.replace(" | ", "\r\n").encode() + b"\r\nmn\r\n")
            file = socket.makefile("rb")
            reply = b" ".join(iter(lambda: line_of(file), b"MN"))
    except OSError as error:
        raise Failed(error) from error
    if b"ERROR" in reply or reply == b"END":
        raise Failed(text, reply)
    return reply


class Trial:
    """A case with its keys. Each method gets a Caller of the cluster or of the model."""

    def __init__(self, name, kind, case, is_large, key_length=0, pad_length=PAD_LENGTH):
        self.name, self.kind, self.case, self.is_large = name, kind, case, is_large
        self.keys = {word: ("%s:%s" % (name, word)).ljust(key_length, "_")
                     for word in "KJN" if word in case.replace(";", "").split()}
        self.pad = "x" * pad_length
        self.write, self.looks = None, []

    def words(self, request, **more):
        meanings = {**WORDS, **self.keys, "T": self.name, "PAD": self.pad, **more}
        return [meanings.get(word, word) for word in request.split()]

    def ask(self, call, kind, requests):
        operations = call.pipeline([(kind, self.name, [words]) for words in requests])
        if failed := [o for o in operations if o.outcome != OK]:
            raise Failed(self.case, failed[0].value)
        return [o.value for o in operations]

    def create(self, call):
        create, pad, _ = TYPES[self.kind]
        requests = [*create.split(";"), *[pad] * bool(pad and self.is_large), "EXPIRE K %d" % FIRST_TTL]
        keys = [key for word, key in self.keys.items() if word != "N"]
        for request in requests:  # if memory is full, the next one would fail for another reason
            self.ask(call, WRITE, [self.words(request, K=key) for key in keys])

    def change(self, call):
        """Returns the last reply."""
        part = []
        for request in self.case.split(";"):
            words = [one for word in self.words(request) for one in (part if word == "$" else [word])]
            reply = ask_memcached(call.host, words) if words[0].islower() else self.ask(call, WRITE, [words])[0]
            if reply in NO_EFFECT or words[0] == "SETLEASE" and reply != b"OK":
                raise Failed(reply)
            part = PARTS[words[0]](reply) if words[0] in PARTS else []
        return reply

    def show(self, call):
        """CORRAL DUMP of a string includes its flags and tags."""
        requests = [["EVAL_RO", SHOW, 1, key, self.kind] for key in self.keys.values()]
        if self.kind in ("number", "string", "hyperloglog"):
            requests += [["CORRAL", "DUMP", key] for key in self.keys.values()]
        if "OTHER" in self.case:
            requests += [["SELECT", OTHER_DB], *requests, ["SELECT", 0]]
        try:
            return str(self.ask(call, LOOK, requests)).replace(self.pad, "PAD")
        except Failed:
            call.close()  # a SELECT may have failed
            raise

    def play(self, call, model):
        begin = now()
        self.create(call)
        reply = self.change(call)
        self.create(model)
        if self.case == "SPOP K":  # the model would choose another member
            self.ask(model, WRITE, [["SREM", self.keys["K"], reply]])
        else:
            self.change(model)
        self.write = Operation(self.case, self.name, self.show(model), begin, now(), OK, call.host)

    def look(self, call):
        begin = now()
        with contextlib.suppress(Failed):
            self.looks.append(Operation(LOOK, self.name, self.show(call), begin, now(), OK, call.host))


class Model(Callers):
    """The connections to the model."""
    NAME = "model"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.hosts = [self.weather.nodes.start_model()]


class Writes(Callers):
    NAME = "writes"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.trials, model = [], Model(*scene)
        cases = enumerate(itertools.chain(*(self.rng.sample(CASES, len(CASES)) for _ in range(ROUNDS))))
        for _ in range(CLIENTS):
            self.run(self.play, self.caller(), model.caller(), cases)

    def play(self, call, model, cases):
        """Without a hash tag, the keys of a case usually meet at the joint node."""
        rng, large = call.rng, 0.1 if self.plan.is_full else 0.7
        for number, (kind, case) in cases:
            if self.over.wait(rng.uniform(0, PAUSE)):
                return
            longest = limits.MEMCACHE_KEY_MAX if case[0].islower() else limits.STORE_KEY_MAX
            trial = Trial(rng.choice(["write:%d", "write:{%d}"]) % number, kind, case, rng.random() < large,
                          limits.key_length(self.plan, rng, longest), limits.value_length(self.plan, rng, PAD_LENGTH))
            with contextlib.suppress(Failed):
                trial.play(call, model)
                self.trials.append(trial)
                rng.choice(self.trials).look(call)

    def wrong(self, upsets):
        call = self.caller()
        for trial in self.trials:
            trial.look(call)
        return [violation for trial in self.trials for violation in check(trial.write, trial.looks, upsets)]

    def summary(self):
        return "%d of %d cases, %s" % (len({(t.kind, t.case) for t in self.trials}), len(CASES), super().summary())
