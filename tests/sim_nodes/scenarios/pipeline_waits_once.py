"""Pipelines of all kinds take few round trips, also with a rule, and also if a node leaves out some of their requests."""
import struct

from machine import sleep

SETUP = {"socket_buffer": 2 << 20, "options": {"herd-protect": "page:*", "maxmemory": "256mb", "near-copies": 0}}
LATENCY, COUNT, LARGE = 0.02, 96, "x" * 10000
# The most round trips, and for each key the requests with their replies
KINDS = [(1, lambda k: [(["MSET", k, k, k + "b", 2, k + "c", 3], "OK")]),
         (1, lambda k: [(["MGET", k, k + "b", k + "c", k], [k, "2", "3", k])]),
         (1, lambda k: [(["DEL", k + "b", k + "c"], 2), (["EXISTS", k, k + "b"], 1)]),
         (1, lambda k: [(["GET", k], k), (["UNLINK", k], 1)]),
         (2, lambda k: [(["MULTI"], "OK"), (["INCR", k], "QUEUED"), (["EXPIRE", k, 60], "QUEUED"), (["EXEC"], [1, 1])]),
         (1, lambda k: [(["GET", k], "1")]),
         (3, lambda k: [(["SETEX", k, 60, LARGE], "OK")]),
         (3, lambda k: [(["GET", k], LARGE)]),
         (5, lambda k: [(["MGET", k, k], [LARGE, LARGE])])]


def time_for(trips):
    """The network adds up to half of the latency, and now and then delivers a pipeline in pieces."""
    return (trips + 2) * 1.5 * LATENCY


def count_round_trips(s, client, prefix):
    for trips, kind in KINDS:
        requests, replies = zip(*(pair for n in range(COUNT) for pair in kind("%s%d" % (prefix, n))))
        with s.routes([(1, 2), (1, 3)], latency=LATENCY):
            with s.frozen(1):  # each piece of a pipeline would take its own locks
                client.send(*requests)
                sleep(0.02)
            with s.within(time_for(trips)):
                assert [client.receive() for _ in requests] == list(replies)


def memcached_multi_gets(s):
    client, keys = s.memcached_client(1), ["page:text:%d" % n for n in range(COUNT)]
    s.store(1, keys, "v")
    with s.routes([(1, 2), (1, 3)], latency=LATENCY), s.within(time_for(1)):
        client.write(*("mg %s v k q" % key for key in keys), "mn", *("get %s no%s %s" % (key, key, keys[0]) for key in keys))
        lines = [line for key in keys for line in ("VA 1 k" + key, "v")] + ["MN"]
        lines += [line for key in keys for line in ("VALUE %s 0 1" % key, "v", "VALUE %s 0 1" % keys[0], "v", "END")]
        assert [client.line() for _ in lines] == lines


def binary_multi_get(s):
    """GETKQ of missing keys has no reply, so only that of NOOP arrives. The keys share a few frames."""
    def packet(opcode, key=b"", magic=0x80):
        return struct.pack(">BBH4xI12x", magic, opcode, len(key), len(key)) + key

    client, before = s.memcached_client(1), s.info(1, "cluster_call_sent")
    client.socket.sendall(b"".join(packet(0x0d, b"page:binary:%d" % n) for n in range(COUNT)) + packet(0x0a))
    assert client.file.read(24) == packet(0x0a, magic=0x81)
    assert s.info(1, "cluster_call_sent") - before < 10


def large_values_between_waits(s):
    """The node has read far ahead, but each DBSIZE ends a round."""
    values = {"wide:%d" % n: str(n) * 5000 for n in range(COUNT)}
    s.pipeline(1, (words for key, value in values.items() for words in (["SET", key, value], ["DBSIZE"])))
    assert s.read(2, values) == list(values.values())


def jobs_follow_their_data(s):
    """Node 2 delays the data, however it is written. Nothing that announces the job may overtake it."""
    job, queue, client = s.key_of(2, "job:"), s.key_of(3, "queue:"), s.client(1)
    push = ["LPUSH", queue, job]
    for store in [["MSET", job, 1, s.key_of(3, "job:"), 1]], [["MULTI"], ["SET", job, 1], ["EXEC"]]:
        for announce in [push], [["MULTI"], push, ["EXEC"]], [["EVAL", "redis.call('LPUSH', KEYS[1], 1)", 1, queue]]:
            assert s.ask_alone(2, "CLIENT", "PAUSE", 100, "WRITE") == "OK"
            client.send(*store, *announce, ["LLEN", queue])
            sleep(0.05)
            assert s.ask(3, "LLEN", queue) == 0
            assert [client.receive() for _ in range(len(store + announce) + 1)][-1] == client("DEL", queue) == 1


def locks_outlast_their_writes(s):
    """Node 2 delays the data. Neither the release of a lock nor PUBLISH may overtake it."""
    data, lock, client, subscriber = s.key_of(2, "data:"), s.key_of(3, "lock:"), s.client(1), s.client(3)
    subscriber("SUBSCRIBE", "done")
    for store in [["MSET", data, 1, s.key_of(3, "data:"), 1]], [["MULTI"], ["SET", data, 1], ["EXEC"]]:
        for last, wait in ((["DEL", lock], lambda: s.until(lambda: not s.ask(3, "EXISTS", lock))),
                           (["PUBLISH", "done", 1], subscriber.receive)):
            client("MSET", data, 0, lock, 1)
            assert s.ask_alone(2, "CLIENT", "PAUSE", 100, "WRITE") == "OK"
            client.send(*store, last)
            wait()
            assert s.ask(2, "GET", data) == "1"
            for _ in range(len(store) + 1):
                client.receive()


def scripts_keep_their_place(s):
    """Each script is new, and writes a key that it does not declare."""
    for node in 1, 2, 3:
        key = s.key_of(node, "undeclared:")
        read, script = ["MGET", key, key], ["EVAL", "return redis.call('INCR', '%s')" % key, 1, s.key_of(node % 3 + 1)]
        assert s.client(1).pipeline([read, script, read]) == [[None, None], 1, ["1", "1"]]


def parts_are_not_resent_in_vain(s):
    """A node leaves out the bundled requests for a slot while the joint node has one of its keys."""
    joint = s.joint_node()
    entry, home = (node for node in (1, 2, 3) if node != joint)
    key, client = "page:{%s}" % s.key_of(home), s.client(entry)
    client("SET", key, "v")
    assert client("MSETNX", "lent:" + key, 1, s.key_of(joint, "lent:"), 1) == 1
    before = s.info(entry, "cluster_gather_calls")
    assert client.pipeline([["MGET", key, key]] * COUNT) == [["v", "v"]] * COUNT
    calls = s.info(entry, "cluster_gather_calls") - before
    assert calls <= 3 * COUNT, calls


def refused_requests_change_nothing(s, client):
    key, secret = s.key_of(2, "plain:refused:"), s.key_of(3, "secret:")
    for requests in ([["MSET", key, 1, secret, 1]], [["MULTI"], ["SET", key, 1], ["GET"], ["EXEC"]],
                     [["MULTI"], ["SET", key, 1], ["SET", "{%s}" % key, 1], ["EXEC"]]):
        client.send(["GET", key], *requests, ["GET", key])
        replies = [client.reply() for _ in range(len(requests) + 2)]
        assert replies[-2].startswith("-") and replies[-1] is None, replies


def replies_stay_bounded(s):
    """The client waits for node 2, while node 3 has 20 MB of replies for it."""
    key, client = s.key_of(3, "hash:"), s.client(1)
    client("HSET", key, "field", LARGE * 10)
    before = s.info(3, "keyspace_hits")
    with s.routes([(2, 1)], latency=0.04):
        client.send(["SET", s.key_of(2), 1], *[["HGETALL", key]] * 100, ["GET", s.key_of(2)], *[["HGETALL", key]] * 100)
        s.until(lambda: s.info(3, "keyspace_hits") > before, look=0.001)
        sleep(0.02)
        assert s.info(3, "keyspace_hits") - before == 3
    client.close()


def play(s):
    sleep(2)  # a new cluster still changes its routes, and the rest of a round is then sent one by one
    client = s.client(1)
    client("DEL", *range(50))  # connects the nodes
    count_round_trips(s, client, "page:")
    client("ACL", "SETUSER", "app", "on", "nopass", "~plain:*", "+@all", "-@dangerous")
    assert client("AUTH", "app", "any") == "OK"
    count_round_trips(s, client, "plain:")
    refused_requests_change_nothing(s, client)
    memcached_multi_gets(s)
    binary_multi_get(s)
    large_values_between_waits(s)
    jobs_follow_their_data(s)
    locks_outlast_their_writes(s)
    replies_stay_bounded(s)
    scripts_keep_their_place(s)
    parts_are_not_resent_in_vain(s)
