"""The answer with a key is lost. The home asks the key back while the joint node keeps asking for it, and must get it."""
from machine import now, sleep
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "latency": 0.01}


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    keys = s.some_keys_of(home, 2, "kept:")
    queues = standbys.Queues(s, keys)
    request = standbys.at_joint_node("return 1", *keys)
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(request)
        sleep(0.1)
        standbys.kill(s, home)
        end = now() + 3  # the standby has taken over by then
        while now() < end:
            s.client(joint).send(request)
            sleep(0.1)
    with s.within(1.5):
        assert s.ask(joint, *request) == 1
    queues.check()
