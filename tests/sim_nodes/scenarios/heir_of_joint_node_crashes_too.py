"""The joint node dies with guests. Its heir dies as soon as it serves granule 0 and says that it is protected."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, voters=5)
    joint, home = heirs.distant_home(s)
    heir, keys = s.nodes.heir_of(joint), s.some_keys_of(home, 5, "kept:")
    queues = heirs.Queues(s, keys)
    s.ask(joint, *heirs.at_joint_node("return 1", *keys))
    sleep(0.4)  # the home has dropped its frozen items
    heirs.kill(s, joint)
    s.until(lambda: s.nodes.joint_node(heir) == heir, look=0.005)
    s.until(lambda: heirs.is_protected(s, heir), look=0.002)
    s.nodes.kill(heir)
    s.until_agreed()
    queues.check()
