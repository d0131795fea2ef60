"""Each node rounds its own clock, so a whole timeout at the joint node can look 1 ms shorter at the client's node.
A pipeline still waits only once, in whichever part of a millisecond it begins."""
from machine import now, sleep

MS, TIMEOUT_MS, PARTS = 0.001, 50, 50
SETUP = {"save_files": True, "preempt_one_in": 0, "uptimes": {k: 1000 + k * MS / 3 for k in (1, 2, 3)}}


def play(s):
    joint = s.joint_node()
    other = joint % 3 + 1  # its milliseconds begin just before those of the joint node
    keys = [s.key_of(k) for k in s.nodes.places]
    served = [s.key_of(k) for k in (joint, other)]
    s.weather.stop(s.nodes.places)
    for k in joint, other:
        s.start(k, {"cluster-forward-timeout": TIMEOUT_MS})
    s.until(lambda: s.nodes.ask(joint, "EVAL", "return 1", 2, *served) == 1)
    client = s.client(other)
    for part in range(PARTS):
        sleep(0.2 - now() % MS + part * MS / PARTS)  # the joint node forgets the last failure meanwhile
        with s.within(1.5 * TIMEOUT_MS * MS):
            client.send(*[["EVAL", "return 1", 3, *keys]] * 2)
            assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in range(2))
