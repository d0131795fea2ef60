"""No node serves the keys of one that is late after a stop of all. A pipeline of scripts waits for them only once."""
SETUP = {"save_files": True}


def play(s):
    joint = s.joint_node()
    other, late = (k for k in s.nodes.places if k != joint)
    keys = [s.key_of(k) for k in (joint, other, late)]
    s.weather.stop(s.nodes.places)
    s.nodes.start(joint)
    s.nodes.start(other)
    s.until(lambda: s.nodes.ask(joint, "EVAL", "return 1", 2, *keys[:2]) == 1)
    for k in joint, other:
        client = s.client(k)
        with s.within(4):
            client.send(*[["EVAL", "return 1", 3, *keys]] * 8)
            assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in range(8))
