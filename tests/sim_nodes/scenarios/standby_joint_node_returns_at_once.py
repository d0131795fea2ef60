"""The joint node dies while a list is on its way to it, and is started again at once. Nobody needs the list for a while."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    key = s.key_of(home, "kept:")
    queues, client = standbys.Queues(s, [key]), s.client(joint)
    client("EXISTS", key)  # connects the two nodes
    with s.routes([(home, joint)], latency=0.05):
        client.send(standbys.at_joint_node("return 1", key))
        sleep(0.02)
        standbys.kill(s, joint)
    s.start(joint)
    sleep(8)
    s.until_agreed()
    queues.check()
