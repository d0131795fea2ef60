"""A client disconnects while its answer is stuck at a busy node. However many requests follow, nobody else gets that answer."""
from machine import sleep

SETUP = {"options": {"enable-debug-command": "yes", "near-copies": 0}}
GENERATIONS = 4096  # of the id of a call


def play(s):
    inbox, cart = s.some_keys_of(2, 2)
    page = s.key_of(3)
    leaver, other, sleeper = s.client(1), s.client(1), s.client(2)
    assert other("SET", cart, "mine") == "OK"
    leaver.send(["XREAD", "BLOCK", 0, "STREAMS", inbox, "$"])
    s.until(lambda: s.info(2, "cluster_forward_guests") == 1)
    with s.within(4):
        sleeper.send(["XADD", inbox, "*", "text", "private"], ["DEBUG", "SLEEP", 4])
        sleep(0.05)
        leaver.socket.close()
        sleep(0.05)
        for _ in range(GENERATIONS - 1):
            other("EXISTS", page)
    assert other("GET", cart) == "mine"
