"""sessions.py - clients that change kept keys of all types with ordinary commands. session_history.py has the rules.

Some of their requests need a second key, so the keys go to the joint node and return all the time. Another client
flushes and invalidates a cache beside them, which must not harm them."""
import collections
import itertools

import limits
from caller import Callers
from history import DEL, OK, UNKNOWN
from session_history import ADD, READ, REMOVE, check

KEPT_DB, CACHE_DB = 5, 6
KEEP = "session:* db:%d" % KEPT_DB
CLIENTS = 3
KEYS = 8         # that a client changes at the same time
DELETED = 3      # keys that it still reads after their DEL
PAUSE = 0.08     # seconds at most between two requests of a client
SWEEP_PAUSE = 1  # the same for the client of the cache
LONG_TAGS = [str(n).ljust(400, "x") for n in range(45)]  # a standby applies so much by a scan
KEY_PADDING = "_"
CALL = "return redis.call(unpack(ARGV))"

# In the requests, K is the key, N a number, and M a member, which begins with this number. `members` parses a reply.
Type = collections.namedtuple("Type", "add remove read members")
TYPES = {
    "list": Type("RPUSH K M", "LREM K 0 M", "LRANGE K 0 -1", list),
    "hash": Type("HSET K N M", "HDEL K N", "HVALS K", list),
    "set": Type("SADD K M", "SREM K M", "SMEMBERS K", list),
    "sorted": Type("ZADD K N M", "ZREM K M", "ZRANGE K 0 -1", list),
    "stream": Type("XADD K N field M", "XDEL K N", "XRANGE K - +", lambda entries: [fields[1] for _, fields in entries]),
    "text": Type("APPEND K M", None, "GET K", lambda text: text.split(b";")[:-1]),
}


def plain(words, other):
    return [words]


def script(words, other):
    return [["EVAL", CALL, 1, words[1], *words]]


def declared(words, other):
    return [["EVAL", CALL, 2, words[1], other, *words]]


def undeclared(words, other):
    return [["EVAL", CALL, 1, other, *words]]


def transaction(words, other):
    return [["MULTI"], words, ["STRLEN", other.rstrip(KEY_PADDING) + ":text"], ["EXEC"]]


class Session:
    def __init__(self, name, rng, key_length):
        kind = rng.choice(list(TYPES))
        self.name, self.type, self.padding = "%s:%s" % (name, kind), TYPES[kind], "x" * rng.choice([0, 100, 600])
        self.key = self.name.ljust(key_length, KEY_PADDING)
        self.history, self.known, self.numbers = [], [], itertools.count(1)

    def words(self, request, number=0):
        meanings = {"K": self.key, "N": number, "M": "%d-%s;" % (number, self.padding)}
        return [meanings.get(word, word) for word in request.split()]


class Sessions(Callers):
    NAME = "sessions"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.owners, self.names = [], itertools.count()
        for db in [KEPT_DB] + [0] * (CLIENTS - 1):
            self.owners.append((self.caller(["SELECT", db]), []))
            self.run(self.play, *self.owners[-1], "own" if db else "session", self.rng.choice([0, 0.03, 0.1, 0.3]))
        if self.rng.random() < 0.6:
            self.run(self.sweep, self.caller(["SELECT", CACHE_DB]))

    def play(self, call, every, prefix, travels):
        """`travels` is the share of the requests that need a second key."""
        def new():
            every.append(Session("%s:%d" % (prefix, next(self.names)), rng, limits.key_length(self.plan, rng)))
            return every[-1]

        rng = call.rng
        live, deleted = [new() for _ in range(KEYS)], collections.deque(maxlen=DELETED)
        while not self.over.wait(rng.uniform(0, PAUSE)):
            way = rng.choice([declared, undeclared, transaction] if rng.random() < travels else [plain, plain, script])
            session, other = rng.sample(live, 2)
            kind = rng.choices([ADD, REMOVE, READ, "EXPIRE", DEL], [24, 6, 12, 2, 1])[0]
            if kind == READ:
                self.read(call, rng.choice([*live, *deleted]), way, other.key)
            elif kind == "EXPIRE":
                call(kind, session.name, *way(session.words("EXPIRE K 3600"), other.key))
            else:
                self.change(call, session, kind, way, other.key)
            if kind == DEL:
                live[live.index(session)] = new()
                deleted.append(session)

    def change(self, call, session, kind, way, other):
        if kind == DEL:
            request, number = "DEL K", 0
        elif kind == REMOVE and session.known and session.type.remove:
            request, number = session.type.remove, session.known.pop(call.rng.randrange(len(session.known)))
        else:
            kind, request, number = ADD, session.type.add, next(session.numbers)
        o = call(kind, session.name, *way(session.words(request, number), other))
        session.history.append(o._replace(value=number, outcome=UNKNOWN if o.value is None else o.outcome))
        session.known += [number] * (kind == ADD and o.outcome == OK)

    def read(self, call, session, way=script, other=None):
        o = call(READ, session.name, *way(session.words(session.type.read), other))
        if o.outcome != OK:
            return
        reply = o.value[0] if way is transaction else o.value
        members = session.type.members(reply) if reply else []
        session.history.append(o._replace(value=[int(member.partition(b"-")[0]) for member in members]))

    def sweep(self, call):
        drops = self.rng.sample([["FLUSHDB"], ["INVALIDATE", "PREFIX", "page:"], ["INVALIDATE", "TAG", "pages"],
                                 ["INVALIDATE", "TAG", "pages", *LONG_TAGS]], 2)
        while not self.over.wait(call.rng.uniform(0, SWEEP_PAUSE)):
            call("SET", "page:*", *(["SET", "page:%d" % n, "text", "TAGS", "pages"] for n in range(5)))
            call("DROP", "page:*", call.rng.choice(drops))

    def wrong(self, upsets):
        for call, every in self.owners:
            for session in every:
                self.read(call, session)
        return [violation for _, every in self.owners for session in every for violation in check(session.history, upsets)]
