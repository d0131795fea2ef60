"""The joint node asks for kept keys, and freezes. Its question arrives when another node has long had its role."""
from machine import now, sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS
SCHEDULES = 2
LATE = 9  # seconds


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    standby, keys = s.nodes.standby_of(joint), s.some_keys_of(home, 5, "kept:")
    queues, client, arrival = standbys.Queues(s, keys), s.client(joint), now() + LATE
    client("EXISTS", keys[0])  # connects the two nodes
    with s.routes([(joint, home)], latency=LATE):
        client.send(standbys.at_joint_node("return 1", *keys))
        sleep(0.01)
    with s.frozen(joint):
        s.until_agreed(*set(s.nodes.running()) - {joint})
        standbys.until_protected(s, standby)
        s.nodes.kill(standby)  # it would still answer for the frozen node
        sleep(arrival - 0.5 - now())
    sleep(3)
    s.until_agreed()
    queues.check()
