"""A link breaks while items are on their way: to the joint node, back home, and to a node that joins. None is lost."""
import contextlib

import world
from machine import sleep
from scenarios.common import room
from steps import between

SETUP = {"nodes": 2, "spares": 1}
LATENCY = 0.03


def break_links_after(s, donor, recipient):
    """Waits until the donor has sent more items, and destroys them on their way."""
    given = s.info(donor, "cluster_handover_given")
    s.until(lambda: s.info(donor, "cluster_handover_given") > given, look=0.005)
    world.reset(donor, recipient)
    world.reset(recipient, donor)


def play(s):
    joint = s.joint_node()
    home = 3 - joint
    keys = s.some_keys_of(home, 60)
    room.store(s, home, keys, 100)
    with contextlib.ExitStack() as stack:
        stack.enter_context(s.routes(between([home], [joint, 3]) + between([joint], [3]), latency=LATENCY))
        sleep(1)  # so the nodes know this latency. Otherwise, a reset leaves a member too little time to answer
        client = s.client(joint)
        client.send(["EVAL", "return redis.call('EXISTS', unpack(KEYS))", len(keys) + 1, *keys, "{06S}"])
        break_links_after(s, home, joint)
        assert client.receive() == len(keys)
        break_links_after(s, joint, home)
        assert s.read(home, keys) == [room.value(100)] * len(keys)
        s.start(3)
        break_links_after(s, home, 3)
    s.until_agreed()
    assert room.missing(s, home, keys) == []
