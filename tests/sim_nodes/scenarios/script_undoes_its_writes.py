"""A script writes, needs a key of another node, and starts again at the joint node. The result is that of a single run, for
values of each kind, messages, keyspace events and fills. A script that needs no other node stays at its own."""
from machine import sleep
from scenarios.common.scripts import FORMS, first_run, result

SETUP = {"workers": 2, "options": {"notify-keyspace-events": "KA", "herd-protect": "page*"}}
LARGE, ELSEWHERE = "x" * 100000, "{06S}"
# How a key is made, what the script does with it, and how it is read
CASES = [
    ([], "INCR", ["GET"]),
    ([["SET", 1, "EX", 9000]], "INCR", ["GET"]),
    ([["SET", "old", "EX", 9000]], "PERSIST", ["TTL"]),
    ([["SET", LARGE]], "SET new GET", ["GET"]),
    ([["SET", LARGE]], "APPEND more", ["GET"]),
    ([["RPUSH", "only"]], "LPOP", ["EXISTS"]),
    ([["RPUSH", *range(20000)]], "LPOP", ["LRANGE", 0, 3]),
    ([["RPUSH", *range(20000)]], "DEL", ["EXISTS"]),
    ([["HSET", "a", 1, "b", 2], ["HEXPIRE", 9000, "FIELDS", 1, "a"]], "HPERSIST FIELDS 1 a", ["HGETALL"]),
    ([["ZADD", 1, "a", 2, "b"]], "ZPOPMIN", ["ZRANGE", 0, -1]),
    ([["XADD", "1-1", "a", "b"]], "XADD 1-* c d", ["XRANGE", "-", "+"]),
    ([["BF.ADD", "a"]], "BF.ADD b", ["BF.EXISTS", "b"]),
]
# The loop leaves it without a proof.
SCRIPT = """local replies = {}
for i = 1, 2 do
    replies[i] = {redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3)), redis.call('PUBLISH', '__keyspace@0__:' .. KEYS[1], i)}
end
redis.call('EXISTS', ARGV[1]) return replies"""


def run(client, form, key, other, command):
    client.send(*(requests := first_run(client, form, SCRIPT, key, other, *command.split())))
    return result(client, requests)


def observe(s, home, form, key, other, case):
    """Returns all that clients see of the script."""
    client, listener = s.client(home), s.client(home)
    for name, *words in case[0]:
        client(name, key, *words)
    listener("SUBSCRIBE", channel := "__keyspace@0__:" + key)
    seen = [run(client, form, key, other, case[1]), client(case[2][0], key, *case[2][1:]), client("TTL", key) > 0]
    assert [receivers for _, receivers in seen[0]] == [1, 1]
    client("PUBLISH", channel, "end")
    return seen + list(iter(lambda: listener.receive()[2], "end"))


def fill(s, home, form, key, is_stale):
    client = s.client(home)
    assert client("GET", key) is None
    if is_stale:
        s.ask(home, "DEL", key)
    run(client, form, key, ELSEWHERE, "SET row")
    return client("EXISTS", key)


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the scripts back
    home = s.joint_node() % 3 + 1
    keys, pages = s.keys_of(home), s.keys_of(home, "page:")
    for form in FORMS:
        for case in CASES:
            key, taken = next(keys), s.total("cluster_joined_keys_taken")
            once = observe(s, home, form, key, key, case)
            assert s.total("cluster_joined_keys_taken") == taken, (form, case[1])
            assert observe(s, home, form, next(keys), ELSEWHERE, case) == once, (form, case[1])
        assert [fill(s, home, form, next(pages), is_stale) for is_stale in (False, True)] == [1, 0], form
    client, key = s.client(home), next(keys)
    multi, *rest = first_run(client, "MULTI", SCRIPT, key, ELSEWHERE, "INCR")
    assert client.pipeline([multi, ["INCR", key], ["SELECT", 1], ["INCR", key], *rest])[-1] == [1, "OK", 1, [[2, 0], [3, 0]]]
    assert s.info(home, "cluster_joined_keys_taken") == 0, "a script has waited at its own node"
