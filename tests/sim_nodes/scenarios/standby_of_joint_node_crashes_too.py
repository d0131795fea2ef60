"""The joint node dies with guests. Its standby dies as soon as it serves granule 0 and says that it is protected."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    standby, keys = s.nodes.standby_of(joint), s.some_keys_of(home, 5, "kept:")
    queues = standbys.Queues(s, keys)
    s.ask(joint, *standbys.at_joint_node("return 1", *keys))
    sleep(0.4)  # the home has dropped its retained items
    standbys.kill(s, joint)
    s.until(lambda: s.nodes.joint_node(standby) == standby, look=0.005)
    s.until(lambda: standbys.is_protected(s, standby), look=0.002)
    s.nodes.kill(standby)
    s.until_agreed()
    queues.check()
