"""Applications invalidate megabytes of tags while a node is dead, and before its standby has noticed that.
The replica still has the kept lists afterwards, but no kept key that was invalidated."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
BATCHES, TAGS = 8, 480


def tag(batch, n):
    return ("tag:%d:%d:" % (batch, n)).ljust(400, "x")


def play(s):
    standbys.begin(s)
    queues, standby = standbys.Queues(s, s.some_keys_of(4, 50, "kept:")), s.nodes.standby_of(4)
    asked = standby % 3 + 1
    tagged, prefixed = s.some_keys_of(4, BATCHES, "kept:tagged:"), s.some_keys_of(4, 10, "kept:prefixed:")
    for batch, key in enumerate(tagged):
        s.store(1, [key], "old", "TAGS", tag(batch, batch))
    s.store(1, prefixed, "old")
    drops = [["PREFIX", "page:", "kept:prefixed:"]]
    drops += [["TAG", *(tag(batch, n) for n in range(TAGS))] for batch in range(BATCHES)]
    clients = [s.client(asked) for _ in drops]
    with s.cut([4]):
        standbys.kill(s, 4)
        for client, drop in zip(clients, drops):
            client.send(["INVALIDATE", *drop])
        sleep(0.3)
        s.nodes.kill(asked)  # or it would repeat the requests after the failover
        s.start(asked)
        sleep(5)
    s.until_agreed()
    queues.check()
    assert set(s.read(1, tagged + prefixed)) == {None}
