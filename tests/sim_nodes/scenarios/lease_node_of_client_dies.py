"""The node of the client with a lease dies, with or without closing its links. A waiting client gets the lease."""
from machine import sleep

SETUP = {"options": {"lease-max-ms": 600000}}


def waiter_behind_client_of(s, k, key):
    holder, waiter = s.client(k), s.client(1)
    assert holder("GETLEASE", key)[1] == "granted"
    waiter.send(["GETLEASE", key, "WAIT", 25000])
    sleep(2)
    assert s.info(1, "herd_parked_now") == 1
    return holder, waiter


def play(s):
    s.until_voting()
    _, waiter = waiter_behind_client_of(s, 3, s.key_of(1, "killed:"))
    s.nodes.kill(3)
    with s.within(0.1):
        assert waiter.receive()[1] == "granted"
    s.start(3)
    s.until_voting()
    _, waiter = waiter_behind_client_of(s, 2, s.key_of(1, "silent:"))
    with s.cut([2]), s.within(10):
        assert waiter.receive()[1] == "granted"
