"""A read after WATCH, in a transaction or in a script gets no early miss, unless the rule says `early on`.
Otherwise, a client that adds 1 to a watched counter would reset it. It does not matter which node has the key."""
from machine import sleep

SETUP = {"options": {"herd-protect": "on:* early on; off:* early off; plain:*"}}
RULES = {"on", "off", "plain"}
LOAD, TTL = 0.3, 2
HOLDER = 2


def get(client, key):
    return client("GET", key)


def watched(client, key):
    client("WATCH", key)
    return client("GET", key)


def watched_in_pipeline(client, key):
    return client.pipeline([["WATCH", key], ["GET", key], ["GET", "{%s}:other" % key]])[1]


def watched_with_other_keys(client, key):
    client("WATCH", key, "a", "b", "c")
    return client("MGET", key, "a", "b", "c")[0]


def after_unwatch(client, key):
    return client.pipeline([["WATCH", key], ["UNWATCH"], ["GET", key]])[-1]


def after_exec(client, key):
    return client.pipeline([["WATCH", key], ["MULTI"], ["EXEC"], ["GET", key]])[-1]


def in_transaction(client, key):
    return client.pipeline([["MULTI"], ["GET", key], ["EXEC"]])[-1][0]


def in_script(client, key):
    return client("EVAL", "return redis.call('GET', KEYS[1])", 1, key)


def getex(client, key):
    return client("GETEX", key, "EX", TTL)


def gat(client, key):
    client.write("gat %d %s" % (TTL, key))
    return None if client.line() == "END" else client.line()


# The rules with which each read gets the early miss.
MISSES = {**dict.fromkeys([get, after_unwatch, after_exec], {"on", "plain"}),
          **dict.fromkeys([watched, watched_in_pipeline, watched_with_other_keys, in_transaction, in_script], {"on"}),
          **dict.fromkeys([getex, gat], set())}


def fill_until_refresh_is_due(s, keys):
    loaders = {key: s.client(HOLDER) for key in keys}
    for key, loader in loaders.items():
        assert loader("GET", key) is None
    sleep(LOAD)
    for key, loader in loaders.items():
        assert loader("SET", key, "value", "EX", TTL) == "OK"
        loader.close()
    sleep(TTL - 2.5 * LOAD)


def check_reads(s, k, keys, reads=MISSES):
    cases = {next(keys[rule]): (read, rule) for read in reads for rule in sorted(RULES)}
    fill_until_refresh_is_due(s, cases)
    wrong = []
    for key, (read, rule) in cases.items():
        client = s.memcached_client(k) if read is gat else s.client(k)
        if read(client, key) != (None if rule in MISSES[read] else "value"):
            wrong.append((read.__name__, rule))
        client.close()
    assert not wrong, "at node %d: %s" % (k, wrong)


def play(s):
    s.until_voting()
    keys = {rule: s.keys_of(HOLDER, rule + ":") for rule in RULES}
    check_reads(s, HOLDER, keys)
    check_reads(s, 1, keys)
    with s.cut([1], [HOLDER]):  # node 3 passes the requests on
        s.until(lambda: s.nodes.ask(1, "SET", next(keys["off"]), "value", timeout=5))
        check_reads(s, 1, keys, [get, watched])
