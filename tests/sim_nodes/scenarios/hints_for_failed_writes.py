"""A write fails because the node of its key is frozen or out of reach. The outdated value goes, but locks, kept keys and
the values of failed fills stay."""
from dialects import Binary
from history import SET
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"keep": "kept:*"}}
CHANGES = ["replace %s 0 0 1\r\n2", "append %s 0 0 1\r\n2", "prepend %s 0 0 1\r\n2", "cas %s 0 0 1 7\r\n2", "incr %s 1",
           "decr %s 1", "ma %s", "ms %s 1 MA\r\n2", "ms %s 1 C7\r\n2"]
REPLACEMENTS = ["set %s 0 0 1\r\n2", "ms %s 1\r\n2"]
HARMLESS = ["add %s 0 0 1\r\n2", "ms %s 1 ME\r\n2", "touch %s 100", "set %s 0 0 1\r\n1"]


def fail(client, line):
    client.write(line)
    assert client.line().startswith("SERVER_ERROR"), line


def until_delivered(s):
    s.until_voting()
    s.until(lambda: s.total("cluster_hints_waiting") == 0, 2, look=0.1)


def node_stalls(s):
    keys = s.keys_of(2)
    gone, staying, locks = ({next(keys): line for line in lines} for lines in (CHANGES + REPLACEMENTS, HARMLESS, CHANGES))
    of_binary, filled, updated = next(keys), next(keys), next(keys)
    s.store(2, [*gone, *staying, of_binary, filled, updated], "1")
    s.store(2, locks, "1", "NX")
    writes = [(s.memcached_client(1), line % key) for key, line in {**gone, **staying, **locks}.items()]
    binary, reader = s.memcached_client(1), s.memcached_client(1)
    with s.frozen(2):
        binary.socket.sendall(Binary().request(SET, of_binary, b"2"))
        reader.write("get " + filled, "get " + updated, *(REPLACEMENTS[0] % key for key in (filled, updated, updated)))
        for result in [s.meanwhile(lambda write=write: fail(*write)) for write in writes]:
            result()
        assert [reader.line().split()[0] for _ in range(5)] == ["END"] * 2 + ["SERVER_ERROR"] * 3
        sleep(0.3)
    until_delivered(s)
    assert set(s.read(2, [*gone, of_binary, updated])) == {None}
    assert set(s.read(2, [*staying, *locks, filled])) == {"1"}


def clients_node_is_cut_off(s):
    *gone, was_hash = s.some_keys_of(2, 6, "gone:")
    staying, kept = s.some_keys_of(2, 7, "stays:"), s.key_of(2, "kept:")
    s.store(2, [*gone, *staying, kept], "1")
    s.ask(2, "HSET", was_hash, "field", 1)
    client, text = s.client(1), s.memcached_client(1)
    with s.cut([1]):
        sleep(3)
        assert client("GET", staying[0]) is None and client("MGET", *staying[1:3]) == [None] * 2
        assert outages.memcached_get(text, *staying[3:5]) == [None] * 2
        for words in (["SET", gone[0], 2], ["SETEX", gone[1], 100, 2], ["MSET", gone[2], 2, gone[3], 2],
                      ["SET", gone[4], 2, "XX"], ["SET", was_hash, 2], ["SET", staying[0], 2],
                      ["MSET", staying[1], 2, staying[2], 2], ["SET", staying[5], 2, "NX"], ["INCR", staying[6]],
                      ["SET", kept, 2]):
            assert client.error(*words).startswith("CLUSTERDOWN")
        for key in staying[3], staying[4], kept:
            fail(text, REPLACEMENTS[0] % key)
    until_delivered(s)
    assert s.ask(2, "EXISTS", *gone, was_hash) == 0
    assert set(s.read(2, [*staying, kept])) == {"1"}


def play(s):
    s.until_voting()
    for k in 1, 3:  # a write over a new link would wait for longer
        s.read(k, [s.key_of(2)])
    node_stalls(s)
    clients_node_is_cut_off(s)
