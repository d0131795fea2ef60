"""Kept keys are at the joint node while the nodes cease to need serving leases, and while they begin again."""
from scenarios.common import heirs

SETUP = {"spares": 1, "options": heirs.OPTIONS}


def all_promise(s, consistency):
    return all(s.info(k, "cluster_consistency") == consistency for k in (1, 2, 3))


def play(s):
    heirs.begin(s)
    joint = s.joint_node()
    key = s.key_of(s.nodes.heir_of(joint), "kept:")
    queues = heirs.Queues(s, [key], padding=200000)  # a large guest stays for long
    s.ask(joint, *heirs.at_joint_node("redis.call('RPUSH', KEYS[1], 'new')", key))
    queues.jobs[key].append("new")
    s.start(4, {"consistency": "available", "weight": "0"})
    s.until(lambda: all_promise(s, "available"), look=0.1)
    for k in 1, 2, 3:
        queues.push(k)
    s.stop(4)
    s.until(lambda: all_promise(s, "strict"), look=0.1)
    heirs.begin(s)
    for k in 1, 2, 3:
        queues.push(k)
    heirs.crash(s, joint)
    queues.check()
