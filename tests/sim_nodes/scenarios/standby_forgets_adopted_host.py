"""The joint node dies while a list is on its way to it. Its standby dies, too, before the question of the home has reached it."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint, second_standby = standbys.distant_home(s)
    standby, home = s.nodes.standby_of(joint), s.nodes.standby_of(second_standby)
    key = s.key_of(home, "kept:")
    queues, client = standbys.Queues(s, [key]), s.client(joint)
    client("EXISTS", key)  # connects the two nodes
    with s.routes([(home, joint), (home, standby)], latency=standbys.DELAY):
        client.send(standbys.at_joint_node("return 1", key))
        sleep(0.02)
        standbys.kill(s, joint)
        s.until(lambda: s.nodes.joint_node(standby) == standby, look=0.02)
        sleep(0.12)  # the standby has had a tick
        standbys.until_protected(s, standby)
        standbys.crash(s, standby)
    queues.check()
