"""A node that stops waits for the last replies of other nodes, and reports no key as missing."""
SETUP = {"options": {"cluster-drain-timeout": 0, "cluster-forward-timeout": 60000, "cluster-hold-ms": 60000,
                     "shutdown-timeout": 2}}


def ask_and_stop(s, k, keys, calls):
    """Three clients ask node K, which sends so many requests for them. Returns them when the node has no others left."""
    idle, many, one, memcached = s.client(k), s.client(k), s.client(k), s.memcached_client(k)
    assert idle("PING") == "PONG"
    sent = s.info(k, "cluster_call_sent")
    many.send(["MGET", *keys])
    one.send(["GET", keys[1]])
    memcached.write("get %s %s" % keys, "quit")
    s.until(lambda: s.info(k, "cluster_call_sent") >= sent + calls)
    s.nodes.stop(k)
    assert idle.rest() == []
    idle.close()
    return many, one, memcached


def play(s):
    s.until_voting()
    keys = s.key_of(2), s.key_of(3)
    assert s.ask(2, "MSET", keys[0], "one", keys[1], "two") == "OK"
    with s.frozen(3):
        many, one, memcached = ask_and_stop(s, 1, keys, 5)
    assert many.receive() == ["one", "two"]
    assert one.receive() == "two"
    assert memcached.rest() == ["VALUE %s 0 3" % keys[0], "one", "VALUE %s 0 3" % keys[1], "two", "END"]
    s.until_stopped(1)

    # If node 3 delays the requests for longer than shutdown-timeout, clients get errors, or their connection closes.
    s.until_agreed()
    keys = s.key_of(2), s.key_of(3)
    assert s.ask_alone(3, "CLIENT", "PAUSE", 600000) == "OK"
    many, one, memcached = ask_and_stop(s, 2, keys, 3)
    assert many.error().startswith("CLUSTERDOWN")
    assert any(line.startswith("SERVER_ERROR") for line in memcached.rest())
    assert one.rest() == []
    s.until_stopped(2)
