"""A node that starts and reaches no other one names no master in either mode, and gives cluster clients no map."""
from machine import sleep
from scenarios.common.sentinels import SENTINEL_PORT, agreed_master, master, place, sentinel

SETUP = {"options": {"sentinel-port": SENTINEL_PORT}}


def play(s):
    with s.cut([3]):
        for mode in "itself", "common":
            s.nodes.kill(3)
            s.start(3, {"sentinel-master": mode})
            s.until(lambda: s.nodes.ask(3, "PING"), look=0.001)
            for _ in range(50):
                assert master(s, 3) is None
                sleep(0.1)
            assert sentinel(s, 3, "ckquorum").startswith("-NOQUORUM")
            assert s.error_of(3, "CLUSTER", "SLOTS").startswith("CLUSTERDOWN")
        stays = agreed_master(s, 1, 2)
    assert s.until(lambda: master(s, 3)) == place(stays)
