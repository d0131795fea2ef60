"""In a plain cache, a key is on its way to the joint node when that can no longer talk to its home. The joint node gives
up after a minute, although the home lives. The key is a miss, and can be used again when the two can talk."""
from machine import sleep
from scenarios.common import standbys


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    key = s.key_of(home)
    s.store(home, [key], "old")
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(standbys.at_joint_node("return 1", key))
        s.until(lambda: s.info(home, "cluster_joined_away") == 1)
        with s.cut([home], [joint]):
            sleep(55)
            assert not s.logged("event=move_failed")
            s.until_logged(joint, "event=move_failed", 10)
            assert s.ask(home, "GET", key) is None
    s.until(lambda: s.nodes.ask(home, "EXISTS", key) == 0 and s.info(home, "cluster_joined_away") == 0, look=0.1)
    s.store(home, [key], "new")
    assert s.until(lambda: s.nodes.ask(joint, *standbys.at_joint_node("return redis.call('GET', KEYS[1])", key))) == "new"
    assert not s.logged("event=kept_keys_lost")
