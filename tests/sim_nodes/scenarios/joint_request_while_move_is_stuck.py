"""A new node cannot reach the only voter, so it neither serves its keys nor gets those of that node. Requests for its
keys fail in the usual time, and do not hold up the joint node."""
from machine import sleep

SETUP = {"nodes": 2, "spares": 1}


def play(s):
    s.until_voting(1)
    keys = s.some_keys_of(1, 20) + s.some_keys_of(2, 60)
    s.start(3)
    sleep(0.3)
    with s.cut([3], [1]):
        s.until_logged(2, "slots_lost=")
        with s.within(6):
            assert "CLUSTERDOWN" in s.error_of(2, "EVAL", "return 1", len(keys), *keys)
        clients = [s.client(2) for _ in keys]
        with s.within(6):
            for client, key in zip(clients, keys):
                client.send(["EVAL", "return redis.call('EXISTS', ARGV[1])", 0, key])
            replies = [client.reply() for client in clients]
        given_away = set(keys[20:]) - {*s.some_keys_of(2, 60), *s.some_keys_of(1, 500)}  # a join also moves slots to node 1
        failed = {key for key, reply in zip(keys, replies) if "CLUSTERDOWN" in str(reply)}
        assert given_away and given_away <= failed, replies
