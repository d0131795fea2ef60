"""A voter loses its power just as another one leaves. The latter still runs for a while, but must not help a standby to
take over: the first voter would return without knowing of this, and could never vouch for the standby."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "sync_time": 0.005}
SCHEDULES = 2


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    client, key = s.client(1), s.key_of(3, "kept:other:")
    client("GET", key)
    s.nodes.stop(1)
    s.until(lambda: s.logged("event=member_left", 2), look=0.001)
    with s.cut([3]):
        s.nodes.kill(3)
        client.send(["GET", key])  # node 1 runs until this request has failed
        s.until_stopped(1)
        sleep(5)
    s.start(3)
    s.until_agreed()
    queues.check()
