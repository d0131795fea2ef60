"""The master loses the quorum and gets it back while its worker does not run, as can happen after a freeze.
It must not name itself again."""
from machine import sleep
from scenarios.common.sentinels import SENTINEL_PORT, agreed_master, master, place, until_known

SETUP = {"options": {"sentinel-port": SENTINEL_PORT, "enable-debug-command": "yes"}}


def play(s):
    until_known(s, [1, 2, 3])
    old = agreed_master(s, 1, 2, 3)
    sleeper, asker = s.client(old), s.client(old, SENTINEL_PORT)
    assert asker("PING") == "PONG"
    sleeper.send(["DEBUG", "SLEEP", 8])
    sleep(0.1)
    with s.cut([old]):
        asker.send(["SENTINEL", "get-master-addr-by-name", "mymaster"])
        sleep(4)
        new = agreed_master(s, *(k for k in (1, 2, 3) if k != old))
    assert asker.receive() in (None, place(new))
    assert s.until(lambda: master(s, old), look=0.001) == place(new)
