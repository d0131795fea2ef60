"""Right after a failover, a key that is on its way to the joint node is not taken for one whose successor has no lease yet."""
from machine import sleep

SETUP = {"nodes": 4, "latency": 0.001}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    victim = max(set(s.nodes.places) - {joint})
    keys, other = s.some_keys_of(victim, 60), s.key_of(joint, "other:")
    s.nodes.kill(victim)
    s.until_agreed()
    s.store(joint, keys, "value")
    borrower, readers = s.client(joint), [s.client(k) for k in s.nodes.running()]
    for n, key in enumerate(keys):
        borrower.send(["EVAL", "return redis.call('EXISTS', KEYS[1], KEYS[2])", 2, key, other])
        sleep(n % 6 * 0.0004)
        for reader in readers:
            reader.send(["GET", key])
        assert [reader.reply() for reader in readers] == ["value"] * 3
        assert borrower.reply() == 1
