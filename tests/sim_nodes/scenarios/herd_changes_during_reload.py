"""A key is changed or deleted while the last waiter reloads it. The reload must not bring the old value back."""
import itertools

from machine import sleep

SETUP = {"nodes": 2, "workers": 2, "preempt_max": 0.005, "options": {"herd-protect": "*"}}
LOAD, SLOW = 0.05, 2
FIELD = ["HGET", "a"], ["HSET", "a", "1"]
STRING, HASH = (["GET"], ["SET", "1"]), (["HGET", "a"], ["HSET", "a", "1", "b", "1"])


def outcome(s, kind, form, change, is_pool, times, moves):
    """The connection that has stored the first value makes the change. Returns what stays in the cache."""
    def ask(client, request):
        return client(request[0], key, *request[1:])

    read, store = form
    keys = (s.key_of(s.joint_node() % 2 + 1, "%s:%d-" % (kind, n)) for n in itertools.count())
    first, last, spare = clients = [s.client(1) for _ in range(3)]
    for n in range(6):  # the node learns how this application uses its connections
        key = next(keys)
        assert ask(clients[n % 3], read) is None
        sleep(LOAD)
        ask(clients[(n + is_pool) % 3], store)
    key = next(keys)
    assert ask(first, read) is None
    sleep(LOAD / 2)
    reply = s.meanwhile(lambda: ask(last, read))
    sleep(LOAD / 2)
    ask(first, store)
    reloads = reply() is None
    assert reloads or (is_pool and form == FIELD)
    sleep(times[0])
    if moves:
        first("EVAL", "return 1", 2, key, s.key_of(s.joint_node(), "other:"))
    ask(first, change)
    sleep(times[1])
    if reloads:
        ask(spare if is_pool else last, store)
    return ask(first, read)


def play(s):
    changes = [(STRING, ["DEL"]), (STRING, ["INCR"]), (STRING, ["SET", "2"]), (HASH, ["DEL"]), (HASH, ["HINCRBY", "a", 1]),
               (HASH, ["HSET", "a", "2"]), (HASH, ["HSET", "a", "2", "b", "2"]), (FIELD, ["HSET", "a", "2"])]
    times = [(0, LOAD), (0, SLOW), (SLOW, LOAD)]  # before and after the change
    for number, (change, *how) in enumerate(itertools.product(changes, [False, True], times, [False, True])):
        assert outcome(s, "page%d" % number, *change, *how) in (None, "2"), (change, how)
