"""The joint node has a kept key, and loses its leases. The key's home can still reach it, and asks for the key in vain.
A third node that needs the key learns that it is no use waiting."""
from machine import now, sleep
from scenarios.common import standbys

SETUP = {"nodes": 5, "options": standbys.OPTIONS}
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    voters = [k for k in (1, 2, 3) if k != joint][:2]
    home, entry = (k for k in s.nodes.places if k not in (joint, *voters))
    key, borrower = s.key_of(home, "kept:"), s.client(joint)
    request = standbys.at_joint_node("redis.call('SET', KEYS[1], 1)", key)
    borrower(*request)
    with s.cut([joint], voters):
        end = now() + 1
        while now() < end:  # so that the key stays there
            borrower.send(request)
            sleep(0.05)
        s.until_logged(joint, "cause=lapsed")
        scanner, client = s.cluster_client(home), s.client(entry)
        with s.within(3):
            scanner.send(["SCAN", 0, "COUNT", 1000, "TYPE", "string"])
            scanner.reply()
        with s.within(3):
            client.send(["SET", key, 2])
            reply = client.reply()
        assert reply == "OK" or reply.startswith("-CLUSTERDOWN"), reply  # the key may have gone home just in time
