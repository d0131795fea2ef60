"""The joint node borrows kept keys while its standby is cut off. These changes are not committed, but they must not delay
the replies to cache reads that the same worker happens to answer next."""
from machine import Event, sleep
from scenarios.common import outages, standbys

SETUP = {"options": standbys.OPTIONS, "preempt_max": 0.005}


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    standby = s.nodes.standby_of(joint)
    home, = set(s.nodes.places) - {joint, standby}
    page, own, over = s.key_of(home, "page:"), s.key_of(joint, "kept:"), Event()

    def read(client):
        while not over.wait(0):
            with s.within(outages.TIMEOUT):
                assert client("GET", page) is None
    borrowers = [(s.client(joint), key) for key in s.some_keys_of(home, 20, "kept:")]
    with s.routes([(home, joint)], latency=0.005):
        readers = [s.meanwhile(lambda: read(s.client(joint))) for _ in range(4)]
        with s.cut([joint], [standby]):
            for client, key in borrowers:
                client.send(["MSETNX", own, 1, key, 1])
                sleep(0.005)
            sleep(0.7)
        over.set()
        for reader in readers:
            reader()
