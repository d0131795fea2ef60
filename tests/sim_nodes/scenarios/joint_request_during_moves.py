"""A node joins, and another one stops while keys still move to it. Requests with keys of several nodes only wait."""
from machine import Event, sleep

SETUP = {"spares": 1}
KEYS = ["key:%d" % n for n in range(40)]


def play(s):
    client, over = s.client(2), Event()

    def counts():
        count = 0
        while not over.wait(0.02):
            count += 1
            assert client("EVAL", "return redis.call('INCR', KEYS[1])", len(KEYS), *KEYS) == count
        return count

    done = s.meanwhile(counts)
    s.nodes.start(4)
    s.until_logged(1, "slots_lost=")
    sleep(0.9)  # the granules with these keys have stayed, and would be claimed again in a moment
    with s.routes([(4, 1), (4, 2), (4, 3)], latency=0.1):  # so that the other nodes claim their granules first
        s.weather.stop([1])
    over.set()
    assert done() > 0
