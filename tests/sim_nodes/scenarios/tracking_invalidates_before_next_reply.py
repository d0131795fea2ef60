"""Once a write has its reply, the invalidation comes before the next reply of each client with a copy. A node that is frozen or
cut off delays the writer once, and its clients then drop all their copies."""
import itertools

from machine import sleep
from scenarios.common.scripts import FINAL
from scenarios.common.tracking import DROP_ALL, call, tracking_client

SETUP = {"workers": 2, "latency": 0.002}
LATE_WRITE = FINAL + "redis.call('SET', KEYS[1], 1) return redis.call('SET', ARGV[1], 1)"


def pushes_before_reply(client):
    client.send(["PING"])
    return [*itertools.takewhile(lambda reply: reply not in ("PONG", ["pong", ""]), iter(client.receive, None))]


def play(s):
    s.until_voting()
    key, other, untracked = s.some_keys_of(1, 3)
    writer, second = s.client(1), s.client(1)
    for k in 1, 2:
        reader, prefixes, redirects, target = tracking_client(s, k), s.client(k), s.client(k), s.client(k)
        prefixes("HELLO", 3)
        call(prefixes, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", key)
        redirects("CLIENT", "TRACKING", "ON", "REDIRECT", target("CLIENT", "ID"))
        target("SUBSCRIBE", "__redis__:invalidate")
        sleep(0.1)
        for client in prefixes, target:
            pushes_before_reply(client)
        for _ in range(10):
            for client in reader, redirects:
                call(client, "GET", key)
            writer("SET", key, 1)
            assert pushes_before_reply(target) == [["message", "__redis__:invalidate", [key]]]
            assert pushes_before_reply(reader) == pushes_before_reply(prefixes) == [["invalidate", [key]]]
        for client in prefixes, redirects, target:
            client.close()

    sleep(0.1)
    pushes_before_reply(reader)
    call(reader, "GET", key)
    with s.routes([(1, 2)], latency=0.05):
        writer.send(["SET", key, 2])
        sleep(0.01)
        second("SET", key, 3)  # by now, the key has left the table
        assert pushes_before_reply(reader) == [["invalidate", [key]]]
        writer.receive()

    call(reader, "GET", key)
    with s.routes([(1, 2)], latency=0.05):
        writer.send(["DEL", key])
        sleep(0.01)
        assert second("DEL", key) == 0
        assert pushes_before_reply(reader) == [["invalidate", [key]]]
        writer.receive()

    source, target = "{%s}source" % key, "{%s}target" % key
    call(reader, "LLEN", target)
    second.send(["BLMOVE", source, target, "LEFT", "LEFT", 0])
    sleep(0.1)
    with s.routes([(1, 2)], latency=0.05):  # another client's request executes this write
        writer.send(["LPUSH", source, "job"])
        assert second.receive() == "job"
        assert pushes_before_reply(reader) == [["invalidate", [target]]]
        writer.receive()

    for k, home in itertools.permutations((1, 3)):  # a script that has written cannot wait for its next key
        first, late = s.key_of(k, "first:"), s.key_of(home, "late:")
        call(reader, "GET", late)
        with s.routes([(home, 2)], latency=0.05):
            assert s.ask(k, "EVAL", LATE_WRITE, 1, first, late) == "OK"
            assert ["invalidate", [late]] in pushes_before_reply(reader)

    for fault in s.frozen(2), s.cut([1], [2]):
        sleep(2)
        call(reader, "MGET", key, other)
        with fault:
            with s.within(0.01):
                writer("SET", untracked, 1)
            with s.within(0.25):
                writer("SET", key, 4)
            with s.within(0.01):
                writer("SET", other, 4)
            reader.send(["PING"])
            sleep(0.1)
        assert reader.receive() in (DROP_ALL, ["invalidate", [key]])
        while reader.receive() != "PONG":
            pass
