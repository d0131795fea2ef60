"""The joint node pulls large items over a slow link. Its grants must not wait behind them until they have run out."""
SETUP = {"nodes": 3, "socket_buffer": 16 * 1024}
SCHEDULES = 2


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    s.stop(joint)
    s.until_agreed()
    for k in s.nodes.running():
        s.store(k, s.some_keys_of(k, 1200, "large:"), "x" * 10000)
    others = s.nodes.running()
    with s.routes([(k, joint) for k in others] + [(joint, k) for k in others], latency=0.01):
        s.start(joint)
        s.until_agreed(moving=True)
        client, keys, rounds = s.client(joint), [s.key_of(home), s.key_of(joint)], 0
        while int(s.info(joint, "cluster_granules_pulling")) > 0:
            with s.within(0.6):
                assert client("EVAL", "return redis.call('INCR', KEYS[1])", 2, *keys) == rounds + 1
            rounds += 1
    assert rounds > 20
