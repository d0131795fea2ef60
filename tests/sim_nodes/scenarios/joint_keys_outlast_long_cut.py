"""Without standbys, a home and the joint node cannot talk for three minutes. One kept key is at the joint node then, and one
is on its way. Requests for them fail meanwhile, and neither key is lost."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    borrowed, moving = keys = s.some_keys_of(home, 2, "kept:")
    s.store(home, keys, "old")
    assert s.ask(joint, *standbys.at_joint_node("return redis.call('SET', KEYS[1], 'new')", borrowed)) == "OK"
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(standbys.at_joint_node("return 1", moving))
        sleep(0.05)
        assert s.info(home, "cluster_joined_away") == 2
        with s.cut([home], [joint]):
            for _ in range(3):
                assert s.error_of(home, "GET", borrowed).startswith("CLUSTERDOWN")
                sleep(60)
    s.until(lambda: s.nodes.ask(home, "MGET", *keys) == ["new", "old"], 60, look=0.5)
    assert s.total("cluster_joined_lost") == 0 and not s.logged("event=kept_keys_lost")
