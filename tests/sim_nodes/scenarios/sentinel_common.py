"""By default, all nodes name the same master, also after it was killed or stopped. It does not move back when that node
returns, whose first answer is right, too. A new node has other ports."""
from machine import sleep
from scenarios.common.sentinels import SENTINEL_PORT, agreed_master, listed, listener, master, place, switch, until_known

SETUP = {"spares": 1, "options": {"sentinel-port": SENTINEL_PORT}}


def returns(s, k, present, listeners):
    s.start(k)
    s.until(lambda: s.nodes.ask(k, "PING"), look=0.001)
    assert s.until(lambda: master(s, k), look=0.001) == place(present)
    s.until_voting()
    sleep(7)
    assert agreed_master(s, 1, 2, 3) == present
    assert all(one("PING") == ["pong", ""] for one in listeners), "a message came first"


def play(s):
    until_known(s, [1, 2, 3])
    first = agreed_master(s, 1, 2, 3)
    others = [k for k in (1, 2, 3) if k != first]
    listeners = {k: listener(s, k) for k in others}
    ioredis = listener(s, others[0], "ioredis")
    with s.within(1):  # the slots take longer
        s.nodes.kill(first)
        switches = [switch(one) for one in listeners.values()]
    second = agreed_master(s, *others)
    assert switches == [(place(first), place(second))] * 2
    returns(s, first, second, [*listeners.values(), ioredis])  # it is reconnecting, and must not be disturbed

    listeners[first] = listener(s, first)
    with s.within(0.5):
        s.nodes.stop(second)
        switches = [switch(one) for one in listeners.values()]
    del listeners[second]
    third = agreed_master(s, *listeners)
    assert switches == [(place(second), place(third))] * 3
    s.until_stopped(second)
    returns(s, second, third, listeners.values())

    s.start(4, {"sentinel-port": 5000, "sentinel-announce-ports": "5100:7000"})
    s.until(lambda: place(4, 5000) in listed(s, third, "sentinels"))
    s.until(lambda: place(4, 7000) in listed(s, third, "replicas"))
    assert agreed_master(s, 1, 2, 3) == third
