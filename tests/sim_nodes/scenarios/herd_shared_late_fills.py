"""Two requests of one connection miss a key, which is then deleted. Neither of their fills stays."""
from machine import sleep
from scenarios.common.herds import Multiplexed, herd, new_key

SETUP = {"nodes": 2, "options": {"herd-protect": "page:*"}}


def play(s):
    applications = [Multiplexed(s, k) for k in (1, 2, 2)]
    for number in range(20):
        key, shared = new_key(s, "page"), applications[number % 3]
        result = s.meanwhile(lambda key=key, shared=shared: herd(s, shared, key, 0.2, readers=2, apart=0.02))
        sleep(0.04)
        shared("PING")  # it ends the wait of the second read
        sleep(0.08)
        if deletes := number >= 10:  # before that, the node learns how these clients behave
            s.ask(1, "DEL", key)
        assert result()[0] == 2
        assert s.ask(1, "EXISTS", key) == (not deletes), number
