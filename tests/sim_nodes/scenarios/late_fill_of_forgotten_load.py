"""A stale value is also refused if its load has left the table, or was never in it. Other values are stored."""
from machine import sleep

SETUP = {"nodes": 1, "options": {"herd-protect": "page:*"}}


def keys_of(kind):
    return ["%s:%d" % (kind, n) for n in range(20)]


def flood(s, kind, count):
    script = "for i = 1, ARGV[2] do redis.call('GET', ARGV[1] .. i) end"
    s.ask(1, "EVAL", script, 0, kind + ":absent", count)


def stored(client, kind):
    client.pipeline(["SET", key, "row", "TAGS", kind] for key in keys_of(kind))
    return client("EXISTS", *keys_of(kind))


def refuses_only_stale(reader, writer, kind):
    assert stored(writer, kind) == 0, kind
    reader("MGET", *keys_of(kind))
    assert stored(reader, kind) == 20, kind


def play(s):
    reader, slow = s.client(1), s.client(1)
    for _ in range(20):  # the node learns that flags are rarely stored, and that reports are quick
        s.read(1, ("flag:%d" % s.weather.plan.random.getrandbits(40) for _ in range(20)))
        reader("MGET", *keys_of("report"))
        stored(reader, "report")
        reader("DEL", *keys_of("report"))
        sleep(0.5)
    reader("MGET", *keys_of("flag"), *keys_of("report"))
    slow("MGET", *keys_of("overdue"))  # these loads stay in the table, but without their client
    sleep(5)
    s.ask(1, "DEL", *keys_of("report"))
    s.ask(1, "INVALIDATE", "TAG", "flag", "report", "overdue")
    assert stored(slow, "overdue") == 0
    for kind in "flag", "report":
        refuses_only_stale(reader, reader, kind)

    for kind in "page", "tag", "prefix", "key", "session":
        reader("MGET", *keys_of(kind))
    slow("MGET", *keys_of("reread"))
    sleep(0.1)
    flood(s, "page", 30000)
    s.pipeline(1, [["DEL", *keys_of("page"), *keys_of("session")], ["INVALIDATE", *keys_of("key")],
                   ["INVALIDATE", "TAG", "tag"], ["INVALIDATE", "PREFIX", "prefix:", "unread:"]])
    for kind in "page", "tag", "prefix", "key":
        refuses_only_stale(reader, s.client(1), kind)
    assert stored(reader, "session") == 20
    assert stored(reader, "unread") >= 19  # the Bloom filter may have a false positive
    s.ask(1, "INVALIDATE", "TAG", "reread")
    reader("MGET", *keys_of("reread"))
    assert stored(slow, "reread") == 0, "stale values were taken for those of a pool"
