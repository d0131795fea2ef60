"""Clients fill a key with several commands. No value appears that nobody wrote, and a fresh one is stored."""
import itertools

import batch_forms
from machine import sleep

SETUP = {"nodes": 2, "spares": 1, "workers": 2,
         "options": {"herd-protect": "page_awaited* lease 900; page*"}}
LOAD, LEASE_MAX = 0.05, 10
TEA = {"name": "tea", "price": "4", "stock": "9"}
FILLS = [  # the read, the writes, their replies, and the whole value
    ("HGETALL", [["HSET", "name", "tea", "price", 4], ["HSET", "stock", 9], ["EXPIRE", 600]], [2, 1, 1], TEA),
    ("HGETALL", [["HMSET", "name", "tea", "price", 4], ["HINCRBY", "stock", 9]], ["OK", 9], TEA),
    ("GET", [["SET", 500, "EX", 600], ["INCR"]], ["OK", 501], "501"),
    ("GET", [["SET", "green "], ["APPEND", "tea"]], ["OK", 9], "green tea"),
]
FIELD_BY_FIELD = [["HSET", *pair] for pair in TEA.items()]
NUMBERS = itertools.count()


def new_key(s, k, kind="page"):
    return s.key_of(k, "%s:%d-" % (kind, next(NUMBERS)))


def read(client, command, key, *words):
    reply = client(command, key, *words)
    return dict(zip(reply[::2], reply[1::2])) or None if command == "HGETALL" else reply


def send(clients, form, key, writes, gap=0.002):
    """Returns the replies. The commands of the form `plain` take the connections in turn."""
    requests = [[words[0], key, *words[1:]] for words in writes]
    if wrapped := batch_forms.wrap(form, requests):
        return clients[0].pipeline(wrapped)[-1]
    if form == "pipeline":
        return clients[0].pipeline(requests)
    return [(client(*words), sleep(gap))[0] for client, words in zip(itertools.cycle(clients), requests)]


def whole_or_nothing(s, k, kind, form, fill, is_stale, pool):
    command, writes, replies, whole = fill
    clients, key = [s.client(1) for _ in range(pool)], new_key(s, k, kind)
    assert read(clients[0], command, key) is None
    sleep(LOAD)
    if is_stale:
        s.ask(2, *(["DEL"] if kind == "page" else ["INVALIDATE", "PREFIX"]), key)
    got = send(clients, form, key, writes)
    story = k, kind, form, writes, is_stale, pool, got
    assert got == replies or (is_stale and form not in batch_forms.ATOMIC), story
    assert read(s.client(2), command, key) == (None if is_stale else whole), story


def others_stay(s, k):
    """Only the stale key of a transaction goes. MSETEX and MSETNX leave none of their copies."""
    client = s.client(1)
    for request, reply, stay in (("MULTI", ["OK"] * 3, 2), ("MSETEX", 1, 1), ("MSETNX", 0, 0)):
        key = new_key(s, k)
        others = ["page{%s}" % key, "session{%s}" % key]
        assert client("GET", key) is None
        s.ask(2, "DEL", key)
        pairs = [word for name in (others[0], key, others[1]) for word in (name, 1)]
        if request == "MULTI":
            assert client.pipeline(batch_forms.wrap("MULTI", [["SET", name, 1] for name in pairs[::2]]))[-1] == reply
        else:
            assert client(request, *[3] * (request == "MSETEX"), *pairs) == reply
        assert (client("EXISTS", key), client("EXISTS", *others)) == (0, stay), request


def slow_rest(s, k):
    """The rest of a stale fill does not get into a fresh value, and a delete between two commands leaves no part."""
    stale, fresh, key = s.client(1), s.client(2), new_key(s, k)
    assert read(stale, "HGETALL", key) is None
    s.ask(2, "DEL", key)
    stale("HSET", key, "name", "old")
    assert read(fresh, "HGETALL", key) is None
    send([fresh], "plain", key, FIELD_BY_FIELD)
    assert s.ask(1, "HLEN", key) == 3
    sleep(2)
    stale("HSET", key, "price", "old")
    assert read(fresh, "HGETALL", key) is None
    fresh("HSET", key, "name", "tea")
    s.ask(2, "DEL", key)
    send([fresh], "plain", key, FIELD_BY_FIELD[1:])
    assert s.ask(1, "EXISTS", key) == 0


def begin_stale_fill(s, k, fill, is_refused=True):
    """Sends the first command, after or before a delete. Returns a function that sends the rest, and checks the result."""
    command, (first, second, *_), _, _ = fill
    client, key = s.client(1), new_key(s, k)
    assert read(client, command, key) is None
    steps = [lambda: s.ask(2, "DEL", key), lambda: send([client], "plain", key, [first])]
    for step in steps if is_refused else steps[::-1]:
        step()

    def finish():
        send([s.client(1)], "plain", key, [second])
        assert s.ask(2, "TTL", key) in (-2, *range(LEASE_MAX + 1)), (k, fill, is_refused)
    return key, finish


def slow_pool(s, k):
    """If the rest cannot be recognised, it does not stay."""
    for fill, is_refused in [*itertools.product(FILLS, [True]), *itertools.product(FILLS[:2], [False])]:
        _, finish = begin_stale_fill(s, k, fill, is_refused)
        sleep(4 * LOAD)
        finish()


def moves_to_joint_node(s, k):
    for fill in FILLS:
        key, finish = begin_stale_fill(s, k, fill)
        sleep(4 * LOAD)
        s.client(1).pipeline(batch_forms.wrap("MULTI", [["PERSIST", key], ["SET", new_key(s, 3 - k, "other"), 1]]))
        finish()


def moves_to_new_node(s):
    fills = [begin_stale_fill(s, k, fill) for k in (1, 2) for fill in FILLS * 4]
    with s.within(LEASE_MAX - 2):
        s.start(3)
        s.until_agreed()
    for _, finish in fills:
        finish()


def deleted_by_other_means(s, k):
    """Between two commands, another thread of the connection deletes the key in a transaction, or an invalidation does."""
    client, key = s.client(1), new_key(s, k)
    assert read(client, "HGETALL", key) is None
    client("HSET", key, "name", "old")
    send([client], "MULTI", key, [["DEL"]])
    client("HSET", key, "price", "old")
    assert s.ask(1, "EXISTS", key) == 0
    fresh, key = s.client(2), new_key(s, k)
    assert read(client, "HGETALL", key) is None
    client("HSET", key, "name", "old")
    s.ask(2, "INVALIDATE", "PREFIX", key)
    assert read(fresh, "HGETALL", key) is None
    send([fresh], "plain", key, FIELD_BY_FIELD)
    client("HSET", key, "price", "old")
    assert s.ask(1, "HGET", key, "price") != "old"


def same_first_field(s, k):
    stale, key = s.client(1), new_key(s, k)
    assert read(stale, "HGETALL", key) is None
    s.ask(2, "DEL", key)
    s.ask(2, "HINCRBY", key, "stock", 9)
    send([stale], "plain", key, [["HSET", "stock", 9], ["HSET", "price", "old"]])
    assert s.ask(1, "HGET", key, "price") is None


def fields_in_another_order(s, k):
    """A new fill follows a refused one so closely that its first field looks like the rest."""
    client, key = s.client(1), new_key(s, k)
    assert read(client, "HGETALL", key) is None
    s.ask(2, "DEL", key)
    send([client], "plain", key, FIELD_BY_FIELD)
    assert read(client, "HGETALL", key) is None
    send([client], "plain", key, FIELD_BY_FIELD[::-1])
    assert read(client, "HGETALL", key) in (None, TEA)


def keys_of_two_nodes(s, k):
    client = s.client(1)
    for form in batch_forms.ATOMIC:
        key, other = new_key(s, k), new_key(s, 3 - k)
        assert client("GET", key) is None
        s.ask(2, "DEL", key)
        requests = batch_forms.wrap(form, [["SET", other, 1], ["SET", key, 500], ["INCR", key]])
        assert client.pipeline(requests)[-1] == ["OK", "OK", 501]
        assert (s.ask(2, "EXISTS", key), s.ask(2, "GET", other)) == (0, "1"), (k, form)


def single_fields(s, k):
    """Each field is an entry of its own. No reader waits for it, and a stale one does not take the others with it."""
    first, second, key = s.client(1), s.client(2), new_key(s, k)
    s.ask(1, "HSET", key, "en", "old")
    parked = s.total("herd_parked")
    assert first("HGET", key, "fr") is None and second("HGET", key, "fr") is None and s.total("herd_parked") == parked
    second("HSET", key, "fr", "old")
    s.ask(1, "HDEL", key, "fr")
    first("HSET", key, "fr", "old")
    assert read(first, "HGETALL", key) == {"en": "old"}
    for field in "fr", "de":
        assert first("HGET", key, field) is None
        first("HSET", key, field, "new")
    assert s.ask(1, "HLEN", key) == 3


def optional_field(s, k):
    """Reads of a field that never exists look like loads. They must not keep the hash out of the cache after a delete."""
    client, key = s.client(1), new_key(s, k)
    s.ask(1, "HSET", key, "name", "tea", "price", 4)
    for _ in range(30):
        assert client("HMGET", key, "name", "discount") == ["tea", None]
    s.ask(2, "DEL", key)
    assert client("HMGET", key, "name", "discount") == [None, None]
    client("HSET", key, "name", "tea", "price", 5)
    assert client("HGET", key, "price") == "5" and 0 < client("TTL", key) <= LEASE_MAX


def replaces_in_one_transaction(s, k):
    clients, key = [s.client(1), s.client(2)], new_key(s, k)
    for client in clients:
        client.pipeline([["MULTI"], ["HGETALL", key], ["EXEC"]])
    for client in clients:
        send([client], "MULTI", key, [["DEL"], *FIELD_BY_FIELD])
        assert s.ask(1, "HLEN", key) == 3
    key = new_key(s, k)
    assert read(clients[0], "HGETALL", key) is None
    send(clients[1:], "MULTI", key, [["DEL"], *FIELD_BY_FIELD])  # a writer
    clients[0]("HSET", key, "name", "old", "price", "old")
    assert s.ask(1, "HGET", key, "name") != "old"


def readers_wait(s, k, form, writes, gap):
    """All readers come at once, so none of them reloads."""
    loader, key = s.client(1), new_key(s, k, "page_awaited")
    whole = {str(field): str(value) for words in writes for field, value in zip(words[1::2], words[2::2])}
    assert read(loader, "HGETALL", key) is None
    everything = [s.meanwhile(lambda n=n: read(s.client(n), "HGETALL", key)) for n in (1, 2, 1, 2)]
    some = s.meanwhile(lambda: s.client(2)("HMGET", key, *whole))
    sleep(4 * LOAD)
    send([loader], form, key, writes, gap)
    got = [result() for result in [*everything, some]]
    assert got == [*[whole] * 4, list(whole.values())], (k, form, writes, got)


def play(s):
    for k in 1, 2:
        for kind, form, fill, is_stale in itertools.product(["page", "other"], ["plain", "pipeline", *batch_forms.ATOMIC],
                                                            FILLS, [False, True]):
            whole_or_nothing(s, k, kind, form, fill, is_stale, 1)
        for story in (others_stay, slow_rest, same_first_field, fields_in_another_order, keys_of_two_nodes, single_fields,
                      optional_field, replaces_in_one_transaction, slow_pool, moves_to_joint_node, deleted_by_other_means):
            story(s, k)
        for form, writes, gap in [("plain", FIELD_BY_FIELD, 0.06), ("plain", FIELD_BY_FIELD[:1], 0), ("MULTI", FIELD_BY_FIELD, 0),
                                  ("plain", FILLS[0][1][:2], 0.005), ("plain", FILLS[0][1][:1], 0)]:
            readers_wait(s, k, form, writes, gap)
    for k, fill, is_stale in itertools.product([1, 2], FILLS, [False, True]):
        whole_or_nothing(s, k, "page", "plain", fill, is_stale, 2)
    moves_to_new_node(s)
