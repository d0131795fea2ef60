"""A busy hash tag returns to its home once no request combines it with other keys, and not before."""
import itertools

from machine import sleep
from scenarios.common import standbys
from scenarios.common.split_tags import borrow, roles, split_pair

SETUP = {"workers": 2, "latency": 0.002, "options": standbys.OPTIONS}
DECLARED = "for _, key in ipairs(KEYS) do redis.call('APPEND', key, ARGV[1]) end return 0"
UNDECLARED = "redis.call('GET', ARGV[1]) return redis.call('INCR', KEYS[1]) - redis.call('INCR', ARGV[1])"
LARGE = "x" * 20000  # such a value is not idle for several seconds


def script(client, _, new):
    assert client("EVAL", DECLARED, 1, new, LARGE) == 0


def script_with_undeclared_key(client, pair, _):
    assert client("EVAL", UNDECLARED, 1, *pair) == 0


def script_in_transaction(client, pair, _):
    assert client.pipeline([["MULTI"], ["EVAL", UNDECLARED, 1, *pair], ["EXEC"]])[-1] == [0]


def fill(client, pair, new):
    assert client.pipeline([["MULTI"], ["SETEX", pair[1], 60, 1], ["SETEX", new, 60, 1], ["EXEC"]])[-1] == ["OK", "OK"]


def costs(s):
    return s.total("cluster_joined_keys_taken"), s.total("cluster_joint_requests")


def busy_tags_return(s, home, prefix):
    def work(k, request, pair):
        client = s.client(k)
        while not is_over:
            request(client, pair, "%s:%d" % (pair[0], next(numbers)))
            sleep(0.05)

    is_over, numbers, workers = False, itertools.count(), []
    for request in script, script_with_undeclared_key, script_in_transaction, fill:
        pair = split_pair(s, home, prefix)
        workers += [s.meanwhile(lambda args=(k, request, pair): work(*args)) for k in (1, 2, 3)]
    sleep(2)
    before = costs(s)
    sleep(1)
    assert costs(s) == before, (before, costs(s))
    is_over = True
    for wait in workers:
        wait()


def needed_tag_stays(s, home):
    pair, client = split_pair(s, home), s.client(home)
    moved = s.total("cluster_joined_keys_taken")
    for _ in range(10):
        borrow(client, pair[1])
        script_with_undeclared_key(client, pair, None)
        sleep(0.3)
    assert s.total("cluster_joined_keys_taken") == moved + 1


def play(s):
    standbys.begin(s)
    _, home, _ = roles(s)
    for prefix in "cached:", "kept:":
        busy_tags_return(s, home, prefix)
    needed_tag_stays(s, home)
