"""The joint node stops, but cannot return a guest whose home is awaited. A request that needs another key of that home
fails as usual, and does not wait for the joint node's move."""
from scenarios.common import illness, standbys

SETUP = {**illness.SETUP, "nodes": 5}


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home, other = joint % 5 + 1, (joint + 1) % 5 + 1
    guest, missing = s.some_keys_of(home, 2, "kept:")
    s.ask(joint, *standbys.at_joint_node("return redis.call('SET', KEYS[1], 1)", guest))
    with illness.away_without_standby(s, home):
        s.nodes.stop(joint)
        s.until_logged(other, "event=holder_awaited")
        with s.within(2.5):
            assert "CLUSTERDOWN" in s.error_of(other, *standbys.at_joint_node("return 1", missing))
    s.until_stopped(joint)
