"""Copies answer all keys that a node has of a multi-get, or none, so no reply shows half of a transaction."""


def until_copied(s, read, keys):
    def uses_copies():
        before = s.info(1, "cluster_near_hits")
        read()
        return s.info(1, "cluster_near_hits") == before + keys
    s.until(uses_copies, look=0.002)


def all_hits(s):
    return sum(s.info(node, "keyspace_hits") for node in (1, 2, 3))


def play(s):
    (a, b, cold), own, third = s.some_keys_of(2, 3), s.key_of(1), s.key_of(3)
    keys, client, memcached = [a, own, third, b, a], s.client(1), s.memcached_client(1)
    values = {key: "of " + key for key in keys}

    def mget():
        assert client("MGET", *keys) == [values[key] for key in keys]

    def pipelined():
        assert client.pipeline([["MGET", *keys]] * 3) == [[values[key] for key in keys]] * 3

    def get():
        expected = "".join("VALUE %s 0 %d\r\n%s\r\n" % (key, len(values[key]), values[key]) for key in keys) + "END\r\n"
        memcached.write("get " + " ".join(keys))
        assert memcached.file.read(len(expected)).decode() == expected

    client.pipeline(["SET", key, value] for key, value in values.items())
    for read, copied in (mget, 4), (pipelined, 12), (get, 4):
        until_copied(s, read, copied)
        before = all_hits(s)
        read()
        assert all_hits(s) - before == copied // 4 * len(keys)
        values[b] += "!"
        assert s.ask(3, "SET", b, values[b]) == "OK"
        read()

    until_copied(s, mget, 4)
    assert client("GET", a) == values[a]
    hits = s.info(1, "cluster_near_hits")
    assert client("MGET", a, cold) == [values[a], None]
    assert s.info(1, "cluster_near_hits") == hits

    until_copied(s, mget, 4)
    with s.frozen(1), s.within(0.3):  # its loans expire
        assert s.ask(2, "MSET", a, "new", b, "new") == "OK"
        client.send(["MGET", a, b])
    assert client.receive() == ["new", "new"]
