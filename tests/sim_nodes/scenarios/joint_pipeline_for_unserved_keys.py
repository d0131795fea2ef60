"""No node serves the keys of one that is late after a stop of all. A pipeline of scripts waits for them only once."""
from machine import sleep

SETUP = {"save_files": True}


def play(s):
    joint = s.joint_node()
    other, late = (k for k in s.nodes.places if k != joint)
    keys = [s.key_of(k) for k in (joint, other, late)]
    s.weather.stop(s.nodes.places)
    s.nodes.start(joint)
    s.nodes.start(other)
    s.until(lambda: s.nodes.ask(joint, "EVAL", "return 1", 2, *keys[:2]) == 1)
    for script in ["return 1", 3, *keys], ["return redis.call('GET', ARGV[1])", 0, keys[2]]:
        for k in joint, other:
            client = s.client(k)
            with s.within(4):
                client.send(*[["EVAL", *script]] * 8)
                assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in range(8))
            sleep(0.2)  # so that the next pipeline has to find this out again
