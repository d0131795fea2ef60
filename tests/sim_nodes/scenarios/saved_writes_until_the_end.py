"""Clients write until all nodes have stopped. No confirmed write is lost, and none waits for a node that has stopped."""
import contextlib
import itertools

from machine import sleep
from scenarios.common import saved
from workload import Gone

SETUP = {**saved.SETUP, "nodes": 5, "options": {**saved.SETUP["options"], "cluster-forward-timeout": 60000,
                                                "cluster-hold-ms": 60000}}


def write(s, k):
    """Returns the last confirmed value of each key. A write without a reply may have stored a higher one."""
    client, confirmed = s.client(k), {}
    for number in itertools.count(1):
        key = "%d:%d" % (k, number % 400)
        with s.within(10), contextlib.suppress(Gone):
            if client("SET", key, number) == "OK":
                confirmed[key] = number
        if client.file is None:
            return confirmed
        sleep(0.004)


def play(s):
    saved.store_keys(s)
    writers = [s.meanwhile(lambda k=k: write(s, k)) for k in s.nodes.places]
    s.until(lambda: s.ask(1, "DBSIZE") > len(saved.KEYS) + 1100, look=0.1)
    for k in s.nodes.places:
        sleep(0.7)
        s.nodes.stop(k)
    s.until_stopped(*s.nodes.places)
    confirmed = {key: number for writer in writers for key, number in writer().items()}
    saved.start(s, *s.nodes.places)
    found = dict(zip(confirmed, s.read(1, confirmed)))
    assert [key for key in confirmed if int(found[key] or 0) < confirmed[key]] == []
    saved.check_keys(s, 1)
