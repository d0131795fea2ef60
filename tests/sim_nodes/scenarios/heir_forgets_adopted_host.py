"""The joint node dies while a list is on its way to it. Its heir dies, too, before the question of the home has reached it."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, voters=5)
    joint, second_heir = heirs.distant_home(s)
    heir, home = s.nodes.heir_of(joint), s.nodes.heir_of(second_heir)
    key = s.key_of(home, "kept:")
    queues, client = heirs.Queues(s, [key]), s.client(joint)
    client("EXISTS", key)  # connects the two nodes
    with s.routes([(home, joint), (home, heir)], latency=heirs.DELAY):
        client.send(heirs.at_joint_node("return 1", key))
        sleep(0.02)
        heirs.kill(s, joint)
        s.until(lambda: s.nodes.joint_node(heir) == heir, look=0.02)
        sleep(0.12)  # the heir has had a tick
        heirs.until_protected(s, heir)
        heirs.crash(s, heir)
    queues.check()
