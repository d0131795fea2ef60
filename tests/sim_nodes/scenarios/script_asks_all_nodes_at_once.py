"""A script that counts the keys stops its node for one round trip, and not for one to each other node."""
import steps

SETUP = {"nodes": 6, "preempt_max": 0.0002}
COUNT = "return redis.call('DBSIZE')"


def play(s):
    s.until_voting()
    client = s.client(k := s.joint_node())
    assert client("EVAL", COUNT, 0) == 0
    with s.routes(steps.between([k], s.nodes.places), latency=0.005), s.within(0.025):
        assert client("EVAL", COUNT, 0) == 0
