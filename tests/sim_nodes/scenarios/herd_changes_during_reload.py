"""A key is changed or deleted while the last waiter reloads it. The reload must not bring the old value back."""
from machine import sleep
from scenarios.common.herds import new_key

SETUP = {"nodes": 2, "workers": 2, "options": {"herd-protect": "*"}}
LOAD, SLOW = 0.05, 2
STRING, HASH = (["GET"], ["SET", "1"]), (["HGET", "a"], ["HSET", "a", "1", "b", "1"])


def outcome(s, kind, form, change, is_pool, takes):
    """The connection that has stored the first value makes the change. Returns what stays in the cache."""
    def ask(client, request):
        return client(request[0], key, *request[1:])

    read, store = form
    first, last, spare = clients = [s.client(1) for _ in range(3)]
    for n in range(6):  # the node learns how this application uses its connections
        key = new_key(s, kind)
        assert ask(clients[n % 3], read) is None
        sleep(LOAD)
        ask(clients[(n + is_pool) % 3], store)
    key = new_key(s, kind)
    assert ask(first, read) is None
    sleep(LOAD / 2)
    reply = s.meanwhile(lambda: ask(last, read))
    sleep(LOAD / 2)
    ask(first, store)
    assert reply() is None
    ask(first, change)
    sleep(takes)
    ask(spare if is_pool else last, store)
    return ask(first, read)


def play(s):
    cases = [(STRING, ["DEL"], True, SLOW), (STRING, ["INCR"], True, SLOW), (HASH, ["DEL"], True, SLOW),
             (STRING, ["SET", "2"], True, LOAD), (HASH, ["HINCRBY", "a", 1], True, LOAD),
             (STRING, ["SET", "2"], False, SLOW), (HASH, ["HSET", "a", "2"], False, LOAD)]
    for number, case in enumerate(cases):
        assert outcome(s, "page%d" % number, *case) in (None, "2"), case
