"""A link ends slowly, because a pop waits on it. The first script ever needs that link after it has written something."""
from machine import sleep
from scenarios import secret_changes_before_script as secret

SETUP = secret.SETUP


def play(s):
    joint = s.joint_node()
    other = 3 - joint
    client, worker, key = s.client(joint), s.client(joint), s.key_of(joint)
    s.store(joint, [key, s.key_of(other)], 1)
    worker.send(["BLPOP", s.key_of(other, "queue:"), 0])
    for secrets in [0, 1], [1, 0]:
        secret.load(s, secrets, 1, 2)
        sleep(0.3)
    secret.load(s, [1], joint)
    sleep(0.03)
    with s.within(0.3):
        assert client("EVAL", secret.SCRIPT, 1, key) == 2
