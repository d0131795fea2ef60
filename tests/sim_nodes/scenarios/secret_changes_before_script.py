"""The other node has ended a link, because its key was removed. A script and a transaction then need that node."""
import signal

from cluster import SECRET_FILE
from machine import sleep

# With these delays, the notice that the link ends arrives within 4 ms. A script that begins earlier can fail halfway.
SETUP = {"nodes": 2, "latency": 0.002, "preempt_max": 0.0002,
         "options": {"cluster-secret-file": SECRET_FILE, "cluster-links": "clear"}}
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('DBSIZE')"


def load(s, secrets, *some):
    s.nodes.secrets = secrets
    s.nodes.write_secrets()
    for k in some:
        s.nodes.signal(k, signal.SIGHUP)


def play(s):
    joint = s.joint_node()
    other = 3 - joint
    client, key = s.client(joint), s.key_of(joint)
    s.store(joint, [key, s.key_of(other)], 1)
    for old, pause in enumerate([0.004, 0.005, 0.006, 0.01, 0.05] * 2):  # while the link is replaced, and afterwards
        for secrets in [old, old + 1], [old + 1, old]:
            load(s, secrets, 1, 2)
            sleep(0.3)
        load(s, [old + 1], other)
        s.until(lambda: s.log_of(other).count("event=link_ended") > old, look=0.0005)
        sleep(pause)
        if old < 5:
            assert client("EVAL", SCRIPT, 1, key) == 2
        else:
            assert client.pipeline([["MULTI"], ["INCR", key], ["DBSIZE"], ["EXEC"]])[-1][1] == 2
        load(s, [old + 1], joint)
        sleep(0.3)
    worker = s.client(joint)
    worker.send(["BLPOP", s.key_of(other, "queue:"), 0])  # so the link needs long to end
    for secrets in [10, 11], [11, 10]:
        load(s, secrets, 1, 2)
        sleep(0.3)
    load(s, [11], joint)
    sleep(0.03)
    assert client("EVAL", SCRIPT, 1, key) == 2
