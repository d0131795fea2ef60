"""A transaction on one hash tag stays whole while the joint node has only some of its keys, even if they are cached values."""
from machine import sleep
from scenarios.common.split_tags import borrow, roles, split_pair

SETUP = {"options": {"herd-protect": "page:*"}}


def transaction(*requests):
    return [["MULTI"], *requests, ["EXEC"]]


def read_beside_writer(s, joint, home):
    """Both keys change while the answer of the home is on its way to the reader."""
    keys, reader, writer = split_pair(s, home, "page:"), s.client(joint), s.client(joint)
    with s.routes([(home, joint)], latency=0.02):
        reader.send(*transaction(*(["GET", key] for key in keys)))
        sleep(0.01)
        s.ask(home, "INCR", keys[0])
        writer("INCR", keys[1])
        assert [reader.receive() for _ in range(4)][-1] != ["0", "1"]


def fill_beside_reader(s, joint, home):
    """If the fill were split, its part at the home would be visible long before the other one."""
    keys, writer = split_pair(s, home), s.client(joint)
    with s.routes([(home, joint)], latency=0.02):
        writer.send(*transaction(*(["SETEX", key, 60, 1] for key in keys)))
        sleep(0.005)
        assert [s.ask(home, "GET", keys[0]), s.ask(joint, "GET", keys[1])] != ["1", "0"]
        assert [writer.receive() for _ in range(4)][-1] == ["OK", "OK"]


def reads_move_nothing(s, home):
    keys, moved = split_pair(s, home, "page:"), s.total("cluster_joined_keys_taken")
    for k in 1, 2, 3:
        assert s.pipeline(k, transaction(["MGET", *keys]))[-1] == [["0", "0"]]
    assert s.total("cluster_joined_keys_taken") == moved


def fills_without_tag_move_nothing(s, joint, home):
    keys = [s.key_of(home, prefix) for prefix in ("home:", "away:")]
    borrow(s.client(joint), keys[1])
    moved = s.total("cluster_joined_keys_taken")
    for k in joint, home:
        assert s.pipeline(k, transaction(*(["SETEX", key, 60, k] for key in keys)))[-1] == ["OK", "OK"]
        assert s.total("cluster_joined_keys_taken") == moved


def play(s):
    joint, home, _ = roles(s)
    fills_without_tag_move_nothing(s, joint, home)
    for how in "split-cache", "split", "refuse":
        for k in 1, 2, 3:
            s.configure(k, "cluster-transactions", how)
        read_beside_writer(s, joint, home)
        fill_beside_reader(s, joint, home)
        reads_move_nothing(s, home)
