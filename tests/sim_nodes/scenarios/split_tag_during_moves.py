"""Scripts with undeclared keys and transactions stay whole while their hash tags are split, and nodes join and stop."""
import random

from machine import sleep
from scenarios.common import standbys
from scenarios.common.split_tags import borrow, script_requests

SETUP = {"spares": 1, "workers": 2, "latency": 0.002, "options": {**standbys.OPTIONS, "herd-protect": "page:*"}}
PAIRS = [["%s:{%s%d}:%s" % (kind, kind, n, name) for name in "ab"] for kind in ("kept", "page") for n in range(30)]


def play(s):
    def work(number):
        client, rng = s.client(number % 3 + 1), random.Random(number)
        while not is_over:
            keys = rng.sample(rng.choice(PAIRS), 2)
            if rng.random() < 0.3:
                borrow(client, keys[1])
            assert client.pipeline(script_requests(client, rng.choice(["EVAL", "MULTI"]), *keys))[-1] in (0, [0])
            first, second = client.pipeline([["MULTI"], ["MGET", *rng.choice(PAIRS)], ["EXEC"]])[-1][0]
            assert first == second
            sleep(rng.uniform(0, 0.1))

    standbys.begin(s)
    s.store(1, sum(PAIRS, []), 0)
    is_over = False
    workers = [s.meanwhile(lambda number=number: work(number)) for number in range(12)]
    s.start(4)
    s.until_agreed()
    s.stop(4)
    s.until_agreed()
    is_over = True
    for wait in workers:
        wait()
