"""A home passes a write on to the joint node. WAIT then needs a new answer of that node, too."""
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    asker = next(k for k in s.nodes.running() if k not in (joint, home))
    key, at_home = s.some_keys_of(home, 2, "kept:")
    client = s.client(asker)

    def questions_after(key):
        assert client("WAIT", 1, 0) == 1
        before = s.info(asker, "cluster_standby_asked")
        assert client.pipeline([["SET", key, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
        return s.info(asker, "cluster_standby_asked") - before

    bits = {k: int(s.ask(k, "CLUSTER", "MYID"), 16) % 64 for k in s.nodes.running() if k != asker}  # protection_news_bit()
    assert questions_after(at_home) == list(bits.values()).count(bits[home])
    s.ask(joint, *standbys.at_joint_node("return redis.call('SET', KEYS[1], 1)", key))
    assert questions_after(key) == 3
