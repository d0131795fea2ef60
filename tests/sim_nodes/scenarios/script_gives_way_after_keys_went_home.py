"""A script waits at the joint node for a load, and its other key goes home meanwhile. Then its client sends another request,
which ends the wait. The script gets its keys again, and no error."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:* park 20000 lease 30000", "lease-max-ms": "30000"}}
SCRIPT = "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}"


def play(s):
    joint = s.joint_node()
    home, entry = (k for k in s.nodes.places if k != joint)
    loader = s.client(entry)
    for command, page in zip(["EVAL", "EVAL_RO"], s.keys_of(joint, "page:")):
        menu, reader = s.key_of(home, command), s.client(entry)
        s.store(home, [menu], "menu")
        assert loader("GET", page) is None
        reader.send([command, SCRIPT, 2, page, menu])
        sleep(0.1)
        assert s.ask_alone(home, "FLUSHDB") == "OK"  # takes the key back
        reader.send(["PING"])
        assert [reader.reply(), reader.reply()] == [[None, None], "PONG"]
