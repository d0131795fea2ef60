"""All machines pause for ten minutes while a kept key is on its way to the joint node. Its home has retained it, so it
is not lost, and no node counts it as lost."""
import world
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home = joint % 3 + 1
    key = s.key_of(home, "kept:")
    s.store(home, [key], "v")
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(standbys.at_joint_node("return redis.call('GET', KEYS[1])", key))
        sleep(0.05)
        world.skip(world.ns(600))
        sleep(0.2)
    sleep(10)
    s.until_agreed()
    assert s.read(home, [key]) == ["v"]
    assert not s.logged("event=move_failed") and not s.logged("event=kept_keys_lost")
