"""A reading transaction finds the keys that the joint node has borrowed. It neither keeps them there, nor brings others."""
from machine import sleep

SETUP = {"options": {"cluster-forward-timeout": 20000, "cluster-lease-ms": 30000}}


def execute(client, *requests):
    return client.pipeline([["MULTI"], *requests, ["EXEC"]])[-1]


def borrowed_key_goes_home(s, joint, home, third):
    borrowed, beside = s.some_keys_of(home, 2)
    keys = [borrowed, beside, s.key_of(joint), s.key_of(third)]
    for key in keys:
        s.store(1, [key], key)
    s.ask(joint, "LCS", borrowed, keys[2])
    watcher, clients = s.client(home), [s.client(k) for k in (1, 2, 3)]
    assert watcher("WATCH", beside) == "OK" and s.info(home, "cluster_joined_away") == 1

    def is_home():
        for client in clients:
            assert execute(client, ["MGET", *keys]) == [keys]
            assert execute(client, ["GET", borrowed], ["GET", beside]) == keys[:2]
            assert execute(client, ["GET", borrowed]) == [borrowed]
            assert execute(client, ["DBSIZE"], ["MGET", *keys], ["TIME"])[1] == keys
        return s.info(home, "cluster_joined_away") == 0
    s.until(is_home, 3, look=0.2)
    assert s.total("cluster_joined_keys_taken") == 1
    assert execute(watcher, ["SET", beside, "new"]) == ["OK"]


def key_returns_deleted(s, joint, home, third):
    """Between the reads of two keys, both are deleted at the joint node. One of them returns without an item."""
    early, late, client = s.key_of(joint, "job:"), s.key_of(home, "job:"), s.client(third)
    s.store(1, [early, late], "job")
    s.ask(joint, "LCS", early, late)
    sleep(0.8)
    with s.routes([(third, home)], latency=1.5):
        result = s.meanwhile(lambda: execute(client, ["EXISTS", early], ["EXISTS", late]))
        sleep(0.05)
        assert s.ask(joint, "EVAL", "return redis.call('DEL', KEYS[1], KEYS[2])", 2, early, late) == 2
        s.until(lambda: s.info(home, "cluster_joined_away") == 0, 1.4)
    assert result() == [0, 0]


def play(s):
    joint = s.joint_node()
    others = [k for k in (1, 2, 3) if k != joint]
    borrowed_key_goes_home(s, joint, *others)
    key_returns_deleted(s, joint, *others)
