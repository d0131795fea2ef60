"""workload.py - a client that writes keys of all types through all nodes, and keeps the model."""
import base64

from model import GROUP, ITEMS, TIME_STEP, type_of
from nodes import ReplyError

# Sessions share database 0 with the cache. All keys of the others are kept, and database 3 is sometimes flushed.
KEEP, DATABASES = "session:* db:1 db:2 db:3", range(4)
TYPES = b"string", b"hash", b"list", b"set", b"zset", b"stream", b"bloom", b"quotient"
TAGS = b"red", b"green", b"blue"
QUEUES, JOBS, TOKENS, KEYS_OF_A_TYPE, USERS = 8, 120, 4, 4, 500
LARGE_BYTES = 600 * 1000  # `corral restore` sends such a key in parts
FAR = 4102444000  # the year 2099
LIBRARY = """#!lua name=jobs
redis.register_function('move', function(keys)
    local job = redis.call('LPOP', keys[1])
    if job then redis.call('RPUSH', keys[2], job) end
    return job
end)
redis.register_function{function_name='seed', callback=function() return %d end, flags={'no-writes'}}"""


def is_refusal(reply):
    return isinstance(reply, ReplyError) and str(reply).startswith("OOM ")


class Workload:
    def __init__(self, rng, model):
        self.rng, self.model, self.connections = rng, model, []
        self.serial = self.writes = self.refusals = self.moves = 0
        self.parts = [b'{"product": %d, "name": "%s", "price": "%d.90", "currency": "EUR", "gift": false, "stock": "many"}'
                      % (rng.randrange(10 ** 5), rng.choice([b"shirt", b"lamp", b"chair"]), rng.randrange(99)) for _ in range(40)]
        self.page = rng.randbytes(1 << 16)
        self.large, self.sessions = [], []

    def unique(self):
        self.serial += 1
        return self.serial

    def document(self, parts):
        """Returns JSON that differs from all others, and shrinks to about half."""
        return b'{"id": %d, "token": "%s", "cart": [%s]}' % (
            self.unique(), base64.b64encode(self.rng.randbytes(75 * parts)), b", ".join(self.rng.choices(self.parts, k=parts)))

    def moment(self):
        return FAR + self.rng.randrange(1000) * TIME_STEP

    def send(self, db, requests):
        """Sends one round through any node. Returns how many requests were refused for lack of memory."""
        refusals = 0
        self.model.round += 1
        for request, reply in zip(requests, self.rng.choice(self.connections).pipeline(db, requests)):
            if is_refusal(reply):
                refusals += 1
            else:
                assert not isinstance(reply, ReplyError), (db, request[:2], reply)
                self.model.execute(db, request, reply)
        self.writes += len(requests) - refusals
        self.refusals += refusals
        return refusals

    def send_all(self, db, requests):
        assert self.send(db, requests) == 0, "a write was refused although there is room: %r" % (requests[0][:2],)

    def value(self, db, name):
        self.model.db = db
        return self.model.value(name)

    # ---- the first keys ----

    def creation(self, name):
        """Returns the request that must create a key of this type, if any."""
        return {b"stream": [("XGROUP", "CREATE", name, GROUP, 0, "MKSTREAM")],
                b"bloom": [("BF.RESERVE", name, "0.000001", 130000 if name in self.large else 2000)],
                b"quotient": [("QF.RESERVE", name, "0.000000001", 200)]}.get(type_of(name), [])

    def addition(self, name, members):
        kind, rng = type_of(name), self.rng
        if kind == b"stream":
            return [("XADD", name, self.unique(), b"job", member) for member in members]
        if kind in (b"bloom", b"quotient"):
            return [("BF.ADD" if kind == b"bloom" else "QF.ADD", name, rng.choice(ITEMS))]
        if kind == b"string":
            return [("APPEND", name, b"".join(members))]
        if kind == b"hash":
            return [("HSET", name, *(word for member in members for word in (b"field%d" % self.unique(), member)))]
        if kind == b"zset":
            return [("ZADD", name, *(word for member in members for word in (rng.uniform(-9, 9), member)))]
        return [("SADD" if kind == b"set" else "RPUSH", name, *members)]

    def begin(self, seed, large_types):
        self.connections[0].ask(0, "FUNCTION", "LOAD", LIBRARY % seed)
        self.large = [kind + b":large" for kind in large_types]
        for name in self.large:
            self.send_all(1, self.creation(name) + self.addition(name, [self.document(20) for _ in range(LARGE_BYTES // 3800)]))
        for db in DATABASES[1:]:
            names = [b"%s:%d" % (kind, i) for kind in TYPES for i in range(KEYS_OF_A_TYPE)]
            self.send_all(db, [request for name in names for request in self.creation(name) + self.addition(
                name, [self.document(1) for _ in range(self.rng.choice([1, 3, 30]))])])
        self.send_all(1, [("RPUSH", b"queue:%d" % (job % QUEUES), b"job%d" % job) for job in range(JOBS)])
        self.send_all(1, [("SET", b"token:%d:0" % i, b"token%d" % i) for i in range(TOKENS)])

    def new_session(self):
        return ("SET", b"session:%d" % self.unique(), self.document(self.rng.randrange(8, 24)),
                *["EXAT", self.moment()] * (self.rng.random() < 0.7), "TAGS", self.user())

    def user(self):
        return b"user%d" % self.rng.randrange(USERS)

    def fill_cache(self, size):
        """Stores pages that cannot be compressed. They are not in the model."""
        for _ in range(size // (16 << 16) + 1):
            replies = self.rng.choice(self.connections).pipeline(0, [
                ("SET", b"page:%d" % self.unique(), self.page) for _ in range(16)])
            assert replies == [b"OK"] * 16, replies

    # ---- changes ----

    def removal(self, db, name):
        kind, value, rng = type_of(name), self.value(db, name), self.rng
        if kind == b"stream":
            number = rng.choice([*value.pending, *list(value.entries)[:3], 1])
            return rng.choice([("XACK", name, GROUP, number), ("XDEL", name, number)] + 2 * [
                ("XREADGROUP", "GROUP", GROUP, rng.choice([b"anna", b"bob"]), "COUNT", 3, "STREAMS", name, ">")])
        if kind in (b"bloom", b"quotient"):
            return ("BF.ADD" if kind == b"bloom" else "QF.DEL", name, rng.choice(ITEMS))
        if kind == b"string":
            return ("APPEND", name, b"x") if name in self.large else ("SET", name, self.document(2))
        if kind == b"list":
            return ("LPOP", name)
        member = rng.choice(sorted(value) or [b"none"])
        if kind == b"hash" and rng.random() < 0.5:
            return ("HEXPIREAT", name, self.moment(), "FIELDS", 1, member)
        return ({b"hash": "HDEL", b"set": "SREM", b"zset": "ZREM"}[kind], name, member)

    def change(self, db, name):
        rng, luck = self.rng, self.rng.random()
        if self.value(db, name) is None:
            return self.creation(name)
        if luck < 0.15:
            return [rng.choice([("EXPIREAT", name, self.moment()), ("PERSIST", name), ("TAG", name, rng.choice(TAGS))])]
        if luck < 0.18 and name not in self.large:
            return [("DEL", name)]
        return [self.removal(db, name)] if luck < 0.65 else self.addition(name, [self.document(1)])

    def change_collections(self):
        db = self.rng.choice(DATABASES[1:])
        names = self.rng.sample([b"%s:%d" % (kind, i) for kind in TYPES for i in range(KEYS_OF_A_TYPE)], 16)
        self.send(db, [request for name in names + self.large * (db == 1) for request in self.change(db, name)])

    def change_sessions(self):
        rng = self.rng
        old, renewed, changed = (self.sessions.pop(rng.randrange(len(self.sessions))) for _ in range(3))
        new = self.new_session()
        self.send(0, [("DEL", old), new, ("EXPIREAT", renewed, self.moment()), ("SET", changed, self.document(8)),
                      ("INVALIDATE", "TAG", self.user())])
        self.sessions += [new[1], renewed, changed]

    def move_jobs(self):
        """Most pairs of queues are at different nodes."""
        rng = self.rng
        pairs = [[b"queue:%d" % i for i in rng.sample(range(QUEUES), 2)] for _ in range(4)]
        self.moves += 4 - self.send(1, [rng.choice([("LMOVE", *pair, "LEFT", "RIGHT"), ("FCALL", "move", 2, *pair)])
                                        for pair in pairs])

    def hand_over(self):
        """Moves a job with two requests, so that the queues stay at their nodes."""
        source, target = (b"queue:%d" % i for i in self.rng.sample(range(QUEUES + 4), 2))
        if (jobs := self.value(1, source)) and self.send(1, [("RPUSH", target, jobs[0])]) == 0:
            self.send_all(1, [("LREM", source, 1, jobs[0])])
            self.moves += 1

    def rename_token(self):
        names = [b"token:%d:%d" % (i, place) for i in [self.rng.randrange(TOKENS)] for place in range(5)]
        [name] = [name for name in names if self.value(1, name)]
        self.send(1, [("RENAME", name, self.rng.choice([other for other in names if other != name]))])

    def drop_many(self):
        self.send(*self.rng.choice([(3, [("FLUSHDB",)]), (2, [("INVALIDATE", "TAG", self.rng.choice(TAGS))])]))

    def step(self):
        steps = {self.change_collections: 30, self.change_sessions: 20, self.move_jobs: 20, self.hand_over: 20,
                 self.rename_token: 6, lambda: self.fill_cache(0): 2, self.drop_many: 2}
        self.rng.choices(list(steps), list(steps.values()))[0]()

    def use(self, model, connections):
        self.model, self.connections = model, connections
        self.sessions = [name for db, name in model.states if db == 0]
