"""A pipeline stores the data of jobs and pushes their ids. No id is visible while a node delays the write of its data."""
import hashlib

from machine import sleep
from scenarios.common.near import borrow

JOBS = 8
PUSHES = [(lambda queue, job: ["RPUSH", queue, job], lambda queue: ["LLEN", queue]),
          (lambda queue, job: ["ZADD", queue, 1, job], lambda queue: ["ZCARD", queue]),
          (lambda queue, job: ["XADD", queue, "*", "job", job], lambda queue: ["XLEN", queue]),
          (lambda queue, job: ["RPUSH", queue, job.ljust(5000)], lambda queue: ["LLEN", queue])]  # too long for a bundle
FAN_OUTS = [lambda key: [["LPUSH", key, "post"]],
            lambda key: [["ZADD", key, 1, "post"], ["EXPIRE", key, 60]],
            lambda key: [["LPUSH", key, "post"], ["LTRIM", key, 0, 99], ["EXPIRE", key, 60]],
            lambda key: [["ZREMRANGEBYSCORE", key, 0, 0], ["ZADD", key, 1, "post"], ["PEXPIRE", key, 60000]]]


def push_behind_paused_node(s, name, queue_node, push, length):
    """The first job is at node 3, which is not paused. The client is at node 1."""
    queue, client = s.key_of(queue_node, name), s.client(1)
    jobs = [s.key_of(3, name + "job:"), *s.some_keys_of(2, JOBS - 1, name + "job:")]
    assert s.ask_alone(2, "CLIENT", "PAUSE", 10000, "WRITE") == "OK"
    client.send(*(words for job in jobs for words in (["HSET", job, "data", 1], push(queue, job))), length(queue))
    sleep(0.2)
    assert s.ask(queue_node, *length(queue)) == 1
    assert s.ask_alone(2, "CLIENT", "UNPAUSE") == "OK"
    assert [client.receive() for _ in range(2 * JOBS + 1)][-1] == JOBS


def publish_behind_paused_node(s, subscribe, publish, in_transaction):
    """The transaction only fills the cache, so it is split."""
    prefix = "news:%s:%d:" % (publish, in_transaction)
    subscriber, client, key, old = s.client(1), s.client(1), s.key_of(2, prefix), s.key_of(3, prefix)
    requests = [["DEL", old], ["SETEX", key, 60, "new"], [publish, prefix, key]]
    s.ask(1, "SET", old, "old")
    subscriber(subscribe, prefix)
    assert s.ask_alone(2, "CLIENT", "PAUSE", 200, "WRITE") == "OK"
    client.send(*([["MULTI"], *requests, ["EXEC"]] if in_transaction else requests))
    subscriber.receive()
    assert [s.ask(2, "GET", key), s.ask(3, "GET", old)] == ["new", None]


def push_behind_unknown_script(s):
    """Node 2 does not know the script, so its first answer does not mean that it has written the data."""
    script, client = "return redis.call('HSET', KEYS[1], 'data', 1)", s.client(1)
    (first, second), queue = s.some_keys_of(2, 2, "script:job:"), s.key_of(3, "script:queue:")
    s.ask(1, "EVAL", script, 1, s.key_of(1, "script:"))
    with s.routes([(1, 2)], latency=0.05):
        client.send(["HSET", first, "data", 1], ["RPUSH", queue, first],
                    ["EVALSHA", hashlib.sha1(script.encode()).hexdigest(), 1, second], ["RPUSH", queue, second])
        s.until(lambda: s.ask(3, "LLEN", queue) == 2, look=0.001)
        assert s.ask(2, "EXISTS", second) == 1


def push_behind_write_at_the_same_node(s):
    """Both are in one bundle. The write has to wait until the near copies of its key have ended."""
    job, queue, client = s.key_of(2, "same:job:"), s.key_of(2, "same:queue:"), s.client(1)
    s.ask(1, "SET", job, "old")
    borrow(s, 3, job)
    with s.routes([(2, 3)], latency=0.05):
        client.send(["SET", job, "new"], ["RPUSH", queue, job])
        s.until(lambda: s.ask(2, "LLEN", queue) == 1, look=0.001)
        assert s.ask(2, "GET", job) == "new"


def many_jobs_share_round_trips(s):
    queue, jobs = s.key_of(2, "bulk:"), ["bulk:job:%d" % n for n in range(160)]
    with s.routes([(1, 2), (1, 3)], latency=0.01), s.within(len(jobs) / 4 * 0.01):
        replies = s.pipeline(1, (words for job in jobs for words in (["HSET", job, "data", 1], ["RPUSH", queue, job])))
    assert replies[1::2] == list(range(1, len(jobs) + 1))
    assert s.ask(2, "LRANGE", queue, 0, -1) == jobs


def fan_outs_share_round_trips(s):
    """Each post is stored first. The user has limited rights, which the rounds have to check."""
    client = s.client(1)
    client("ACL", "SETUSER", "feeds", "on", "nopass", "~fan:*", "+@all", "-@dangerous")
    assert client("AUTH", "feeds", "any") == "OK"
    for number, fan_out in enumerate(FAN_OUTS):
        requests = []
        for post in s.some_keys_of(2, 4, "fan:%d:" % number):
            requests += [["SET", post, 1], *(words for n in range(60) for words in fan_out("%s:%d" % (post, n)))]
        with s.routes([(1, 2), (1, 3)], latency=0.01), s.within(len(requests) / 6 * 0.01):
            client.send(*requests)
            assert {client.receive() for _ in requests} <= {"OK", 0, 1}


def push_beside_paused_push(s):
    """Neither the push at node 3 nor PUBLISH overtakes the push at node 2."""
    for number, fan_out in enumerate(FAN_OUTS):
        name, client, subscriber = "beside:%d:" % number, s.client(1), s.client(1)
        paused, free = s.key_of(2, name), s.key_of(3, name)
        subscriber("SUBSCRIBE", name)
        assert s.ask_alone(2, "CLIENT", "PAUSE", 500, "WRITE") == "OK"
        with s.frozen(1):  # the network may split the pipeline, and only requests that were read together can overtake
            client.send(*fan_out(paused), *fan_out(free), ["PUBLISH", name, "done"])
            sleep(0.01)
        sleep(0.2)
        assert s.ask(3, "EXISTS", free) == 0
        subscriber.receive()
        assert s.ask(2, "EXISTS", paused, free) == 2


def push_behind_other_writes(s):
    """The client has not pushed to the key of these writes, so even a trim or a TTL may belong to the job."""
    for number, write in enumerate([["SET", 1], ["EXPIRE", 60], ["LTRIM", 0, 9], ["ZREM", "job"], ["DEL"]]):
        name, client = "other:%d:" % number, s.client(1)
        (key, between), queue = s.some_keys_of(2, 2, name), s.key_of(3, name)
        assert s.ask_alone(2, "CLIENT", "PAUSE", 10000, "WRITE") == "OK"
        client.send([write[0], key, *write[1:]], ["LPUSH", between, "job"], ["LPUSH", queue, "job"])
        sleep(0.2)
        assert s.ask(3, "LLEN", queue) == 0
        assert s.ask_alone(2, "CLIENT", "UNPAUSE") == "OK"
        assert [client.receive() for _ in range(3)][1:] == [1, 1]


def push_behind_deferred_write(s):
    """The second SET is deferred, because it follows a deferred push to its key. The last push must wait for it, too."""
    (first, queue), reused, client = s.some_keys_of(3, 2, "deferred:"), s.key_of(2, "deferred:"), s.client(1)
    with s.routes([(1, 2)], latency=0.05):
        client.send(["SET", first, 1], ["LPUSH", reused, first], ["SET", reused, "data"], ["LPUSH", queue, reused])
        s.until(lambda: s.ask(3, "LLEN", queue) == 1, look=0.001)
        assert s.ask(2, "GET", reused) == "data"


def play(s):
    for number, (push, length) in enumerate(PUSHES):
        for queue_node in 1, 3:
            push_behind_paused_node(s, "%d:%d:" % (number, queue_node), queue_node, push, length)
    push_behind_write_at_the_same_node(s)
    many_jobs_share_round_trips(s)
    fan_outs_share_round_trips(s)
    push_beside_paused_push(s)
    push_behind_other_writes(s)
    push_behind_deferred_write(s)
    push_behind_unknown_script(s)
    for in_transaction in False, True:
        publish_behind_paused_node(s, "SUBSCRIBE", "PUBLISH", in_transaction)
        publish_behind_paused_node(s, "SSUBSCRIBE", "SPUBLISH", in_transaction)
