"""A client that disconnects while its request is at other nodes leaves nothing behind."""
SETUP = {"workers": 2, "options": {"cluster-forward-timeout": 60000}}
KEYS = ["k%d" % n for n in range(30)]


def play(s):
    with s.frozen(2):
        for _ in range(5):
            redis, memcached = s.client(1), s.memcached_client(1)
            redis.send(["MGET", *KEYS], ["DBSIZE"], ["SET", "k1", 1])
            redis.close()
            memcached.write("get " + " ".join(KEYS), "flush_all")
            memcached.close()
        assert s.ask(1, "PING") == "PONG"
    s.until(lambda: s.info(1, "connected_clients") == 1 and s.info(1, "blocked_clients") == 0)

    # Node 2 keeps its keys, but does not execute writes.
    assert s.ask_alone(2, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    client = s.client(1)
    number = client("CLIENT", "ID")
    client.send(["MSET", *(word for key in KEYS for word in (key, "v"))])
    s.until(lambda: s.info(1, "blocked_clients") == 1)
    assert s.ask(1, "CLIENT", "UNBLOCK", number) == 1
    assert client.error() == "CLUSTERDOWN a node that holds some of the keys does not answer, so the outcome is unknown"
    client.close()
    assert s.ask_alone(2, "CLIENT", "UNPAUSE") == "OK"
    s.until(lambda: s.info(1, "connected_clients") == 1 and s.info(1, "blocked_clients") == 0)
