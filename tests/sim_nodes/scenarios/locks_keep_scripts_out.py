"""The joint node has executed its share of an MSET, and another share is still on its way. A script that has not declared
these keys does not fetch the old value."""
SETUP = {"preempt_max": 0.0002, "options": {"near-copies": 0}}
READ = "redis.call('INCR', '{06S}runs') return {redis.call('GET', ARGV[1]), redis.call('GET', ARGV[2])}"


def play(s):
    s.until_voting()
    joint = s.joint_node()
    writer, far = (k for k in (1, 2, 3) if k != joint)
    keys, client = [s.key_of(k) for k in (joint, far)], s.client(writer)
    s.store(writer, keys, "old")
    assert s.ask(joint, "EVAL", READ, 0, keys[0], s.key_of(far, "other:")) == ["old", None]
    served = s.info(joint, "cluster_forward_served")
    with s.routes([(writer, far)], latency=0.03):
        client.send(["MSET", keys[0], "new", keys[1], "new"])
        s.until(lambda: s.info(joint, "cluster_forward_served") > served, look=0.001)
        assert s.ask(joint, "EVAL", READ, 0, *keys) == ["new", "new"]
    assert client.receive() == "OK"
