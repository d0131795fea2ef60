"""Deletes take a detour to a node that has just died, and wait at the relay. When the keys are served again, other clients
take them as locks. The deletes must not remove these."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"cluster-forward-timeout": 3000}}
SCHEDULES = 3


def play(s):
    s.until_voting()
    keys = s.some_keys_of(4, 36)
    deletes = [["DEL", key] for key in keys[:12]] + [["DEL", *pair] for pair in zip(keys[12:24], keys[24:])]
    deleters, lockers = [s.client(1) for _ in deletes], [s.client(2) for _ in keys]
    with s.cut([1], [4]):
        for _ in range(20):  # until node 1 has found the detour
            s.ask(1, "GET", keys[0])
            sleep(0.1)
        s.nodes.kill(4)
        for client, request in zip(deleters, deletes):
            client.send(request)
        sleep(0.5)
        for client, key in zip(lockers, keys):
            client.send(["SET", key, "lock", "NX"])
        assert {client.receive() for client in lockers} == {"OK"}
        removed = [reply for reply in (client.reply() for client in deleters) if reply in (1, 2)]
    assert not removed, "%d locks were removed" % sum(removed)
    s.until_agreed()
    assert s.read(3, keys) == ["lock"] * len(keys)
