"""model.py - what the kept keys must contain, according to the writes that were acknowledged, and how to read them.

A key is (database, name). The type of its value is the first word of its name."""
import collections

from nodes import ReplyError

ITEMS = [b"item%d" % i for i in range(24)]  # all that filters may contain
GROUP = b"workers"
TIME_STEP = 1000  # All expiry times are multiples of it, in seconds. A restore may shift them by less than half of it.

# `value` is never changed in place, so that states can be kept without a copy.
State = collections.namedtuple("State", "value expires tag", defaults=(None, None))
Stream = collections.namedtuple("Stream", "entries last delivered pending")
EMPTY = {b"string": b"", b"hash": {}, b"list": (), b"queue": (), b"set": frozenset(), b"zset": {}}


def type_of(name):
    word = name.partition(b":")[0]
    return {b"session": b"string", b"token": b"string"}.get(word, word)


def without(mapping, key):
    return {other: value for other, value in mapping.items() if other != key}


class Model:
    """Executes the requests that workload.py uses. Each method has the name of its command."""

    def __init__(self, states=()):
        self.states, self.db = dict(states), 0
        self.round, self.history = 0, None

    def begin_history(self):
        """From now on, `history` has the earlier states of each key, with the round that has ended them."""
        self.history = collections.defaultdict(list)

    def put(self, name, state):
        key = self.db, name
        if self.history is not None:
            self.history[key].append((self.states.get(key), self.round))
        if state is None:
            self.states.pop(key, None)
        else:
            self.states[key] = state

    def state(self, name):
        return self.states.get((self.db, name))

    def value(self, name):
        return state.value if (state := self.state(name)) else EMPTY.get(type_of(name))

    def change(self, name, value):
        is_gone = not value and type_of(name) in EMPTY
        self.put(name, None if is_gone else (self.state(name) or State(None))._replace(value=value))

    def execute(self, db, request, reply):
        self.db = db
        getattr(self, "on_" + request[0].lower().replace(".", "_"))(reply, *request[1:])

    # ---- any key ----

    def on_del(self, reply, name):
        assert reply == bool(self.state(name)), ("DEL", name, reply)
        self.put(name, None)

    def on_expireat(self, reply, name, moment):
        assert reply == bool(self.state(name)), ("EXPIREAT", name, reply)
        if reply:
            self.put(name, self.state(name)._replace(expires=moment))

    def on_persist(self, reply, name):
        if self.state(name):
            self.put(name, self.state(name)._replace(expires=None))

    def on_rename(self, reply, name, new):
        self.put(new, self.state(name))
        self.put(name, None)

    def on_tag(self, reply, name, tag):
        if self.state(name):
            self.put(name, self.state(name)._replace(tag=tag))

    def on_invalidate(self, reply, _, tag):
        for name in [name for (db, name), state in self.states.items() if db == self.db and state.tag == tag]:
            self.put(name, None)

    def on_flushdb(self, reply):
        for name in [name for db, name in self.states if db == self.db]:
            self.put(name, None)

    # ---- strings and collections ----

    def on_set(self, reply, name, value, *words):
        options = pairs(words)
        self.put(name, State(value, options.get("EXAT"), options.get("TAGS") or (self.state(name) and self.state(name).tag)))

    def on_append(self, reply, name, more):
        self.change(name, self.value(name) + more)
        assert reply == len(self.value(name)), ("APPEND", name, reply)

    def on_hset(self, reply, name, *words):
        self.change(name, self.value(name) | {field: (value, None) for field, value in zip(words[::2], words[1::2])})

    def on_hdel(self, reply, name, field):
        assert reply == (field in self.value(name)), ("HDEL", name, reply)
        self.change(name, without(self.value(name), field))

    def on_hexpireat(self, reply, name, moment, _, count, field):
        if field in self.value(name):
            self.change(name, self.value(name) | {field: (self.value(name)[field][0], moment)})

    def on_rpush(self, reply, name, *elements):
        self.change(name, self.value(name) + elements)
        assert reply == len(self.value(name)), ("RPUSH", name, reply)

    def on_lpop(self, reply, name):
        assert reply == next(iter(self.value(name)), None), ("LPOP", name, reply)
        self.change(name, self.value(name)[1:])

    def on_lrem(self, reply, name, count, element):
        elements = list(self.value(name))
        elements.remove(element)
        self.change(name, tuple(elements))

    def on_lmove(self, reply, source, target, *_):
        self.on_lpop(reply, source)
        if reply is not None:
            self.change(target, self.value(target) + (reply,))

    def on_fcall(self, reply, _, count, source, target):
        self.on_lmove(reply, source, target)

    def on_sadd(self, reply, name, *members):
        assert reply == len(set(members) - self.value(name)), ("SADD", name, reply)
        self.change(name, self.value(name) | set(members))

    def on_srem(self, reply, name, member):
        self.change(name, self.value(name) - {member})

    def on_zadd(self, reply, name, *words):
        self.change(name, self.value(name) | dict(zip(words[1::2], words[::2])))

    def on_zrem(self, reply, name, member):
        self.change(name, without(self.value(name), member))

    # ---- streams with one group. An ID is a number, with the sequence number 0. ----

    def on_xgroup(self, reply, _, name, *rest):
        self.change(name, Stream({}, 0, 0, {}))

    def on_xadd(self, reply, name, number, *words):
        stream = self.value(name)
        self.change(name, stream._replace(entries=stream.entries | {number: list(words)}, last=number))

    def on_xdel(self, reply, name, number):
        self.change(name, self.value(name)._replace(entries=without(self.value(name).entries, number)))

    def on_xreadgroup(self, reply, _, group, consumer, _count, count, _streams, name, new):
        stream = self.value(name)
        numbers = [number for number in stream.entries if number > stream.delivered][:count]
        assert numbers == [number_of(entry[0]) for entry in (reply[0][1] if reply else [])], ("XREADGROUP", name)
        if numbers:
            self.change(name, stream._replace(delivered=numbers[-1], pending=stream.pending | dict.fromkeys(numbers, consumer)))

    def on_xack(self, reply, name, group, number):
        assert reply == (number in self.value(name).pending), ("XACK", name, reply)
        self.change(name, self.value(name)._replace(pending=without(self.value(name).pending, number)))

    # ---- filters, whose error rate is so low that they are exact ----

    def on_bf_reserve(self, reply, name, *_):
        self.change(name, (0,) * len(ITEMS))

    on_qf_reserve = on_bf_reserve

    def count_item(self, name, item, count):
        self.change(name, tuple(count(old) if each == item else old for each, old in zip(ITEMS, self.value(name))))

    def on_bf_add(self, reply, name, item):
        self.count_item(name, item, lambda old: 1)

    def on_qf_add(self, reply, name, item):
        self.count_item(name, item, lambda old: old + 1)

    def on_qf_del(self, reply, name, item):
        self.count_item(name, item, lambda old: max(old - 1, 0))


# ---- reading the keys as a client does ----

def number_of(stream_id):
    assert stream_id.endswith(b"-0"), stream_id
    return int(stream_id[:-2])


def moment_of(reply):
    return None if reply < 0 else round(reply / TIME_STEP) * TIME_STEP


def pairs(words):
    return dict(zip(words[::2], words[1::2]))


def read_value(ask, name):
    kind = type_of(name)
    if kind == b"hash":
        fields = pairs(ask("HGETALL", name))
        moments = map(moment_of, ask("HEXPIRETIME", name, "FIELDS", len(fields), *fields))
        return dict(zip(fields, zip(fields.values(), moments)))
    if kind in (b"list", b"queue"):
        return tuple(ask("LRANGE", name, 0, -1))
    if kind == b"set":
        return frozenset(ask("SMEMBERS", name))
    if kind == b"zset":
        return {member: float(score) for member, score in pairs(ask("ZRANGE", name, 0, -1, "WITHSCORES")).items()}
    if kind == b"bloom":
        return tuple(ask("BF.MEXISTS", name, *ITEMS))
    if kind == b"stream":
        [group] = map(pairs, ask("XINFO", "GROUPS", name))
        return Stream({number_of(entry[0]): entry[1] for entry in ask("XRANGE", name, "-", "+")},
                      number_of(pairs(ask("XINFO", "STREAM", name))[b"last-generated-id"]),
                      number_of(group[b"last-delivered-id"]),
                      {number_of(row[0]): row[1] for row in ask("XPENDING", name, GROUP, "-", "+", 10 ** 6)})
    raise AssertionError("no client has written the key %r" % name)


def read_states(connection, db, names):
    """Returns the states of existing keys, without their tags, which no command shows."""
    def many(requests):
        replies = [reply for at in range(0, len(requests), 500) for reply in connection.pipeline(db, requests[at:at + 500])]
        assert not (errors := [reply for reply in replies if isinstance(reply, ReplyError)]), errors[0]
        return replies

    strings = [name for name in names if type_of(name) == b"string"]
    values = dict(zip(strings, many([("GET", name) for name in strings])))
    for name in set(names) - set(strings):
        values[name] = (tuple(many([("QF.COUNT", name, item) for item in ITEMS])) if type_of(name) == b"quotient"
                        else read_value(lambda *words: connection.ask(db, *words), name))
    moments = many([("EXPIRETIME", name) for name in names])
    return {(db, name): State(values[name], moment_of(moment)) for name, moment in zip(names, moments)}
