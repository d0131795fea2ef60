"""The joint node dies while a list is on its way to it, and is started again at once. Nobody needs the list for a while."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.SETUP


def play(s):
    heirs.begin(s)
    joint, home = heirs.distant_home(s)
    key = s.key_of(home, "kept:")
    queues, client = heirs.Queues(s, [key]), s.client(joint)
    client("EXISTS", key)  # connects the two nodes
    with s.routes([(home, joint)], latency=0.05):
        client.send(heirs.at_joint_node("return 1", key))
        sleep(0.02)
        heirs.kill(s, joint)
    s.start(joint)
    sleep(8)
    s.until_agreed()
    queues.check()
