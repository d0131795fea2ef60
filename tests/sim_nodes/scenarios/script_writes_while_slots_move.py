"""Scripts write, and then list all keys or use undeclared ones, while nodes join and stop. None fails, even in its first run."""
import itertools

from machine import sleep
from scenarios.common.scripts import FORMS, first_run, result

SETUP = {"workers": 2, "spares": 1, "latency": 0.002, "options": {"cluster-handover-rate": "256kb"}}
SCHEDULES = 6
KEYS = ["key:%d" % n for n in range(600)]
LISTS = "local n = redis.call('INCR', KEYS[1]) return {n, #redis.call('KEYS', 'key:*')}"
COUNTS = "local n = redis.call('INCR', KEYS[1]) return {n, %d * redis.call('EXISTS', ARGV[1])}" % len(KEYS)


def run_scripts(s, k, text, done):
    client = s.client(k)
    for n, form, key in zip(itertools.count(1), itertools.cycle(FORMS), itertools.cycle(KEYS)):
        client.send(*(requests := first_run(client, form, text, "runs:%d" % k, key)))
        assert result(client, requests) == [n, len(KEYS)], (k, form)
        if done:
            return n
        sleep(0.002)


def play(s):
    s.until_voting()
    s.store(1, KEYS, "v" * 2000)
    done = []
    clients = [s.meanwhile(lambda k=k, text=text: run_scripts(s, k, text, done)) for k, text in ((1, LISTS), (2, COUNTS))]
    s.start(4)
    s.until_agreed()
    s.stop(3)
    s.until_agreed()
    done.append(True)
    assert all(client() > 10 for client in clients)
