"""Kept keys are at the joint node while the nodes cease to need serving leases, and while they begin again."""
from scenarios.common import standbys

SETUP = {"spares": 1, "options": standbys.OPTIONS}


def all_promise(s, consistency):
    return all(s.info(k, "cluster_consistency") == consistency for k in (1, 2, 3))


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    key = s.key_of(s.nodes.standby_of(joint), "kept:")
    queues = standbys.Queues(s, [key], padding=200000)  # a large guest stays for long
    s.ask(joint, *standbys.at_joint_node("redis.call('RPUSH', KEYS[1], 'new')", key))
    queues.jobs[key].append("new")
    s.start(4, {"consistency": "available", "weight": "0"})
    s.until(lambda: all_promise(s, "available"), look=0.1)
    for k in 1, 2, 3:
        queues.push(k)
    s.stop(4)
    s.until(lambda: all_promise(s, "strict"), look=0.1)
    standbys.begin(s)
    for k in 1, 2, 3:
        queues.push(k)
    standbys.crash(s, joint)
    queues.check()
