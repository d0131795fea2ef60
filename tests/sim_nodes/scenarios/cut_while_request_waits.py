"""A request waits at another node for a kept key. Then the link to that node is cut, with nothing on its way."""
from machine import sleep

SETUP = {"spares": 1, "options": {"cluster-handover-rate": "64kb", "keep": "*"}}


def play(s):
    s.until_voting()
    keys = s.some_keys_of(1, 400)
    s.store(1, keys, "x" * 30000)
    s.start(4)
    s.until_agreed(moving=True)
    taken = set(s.some_keys_of(4, 1000))
    client = s.client(2)
    assert client("EXISTS", s.key_of(4, "other:")) == 0  # connects the two nodes
    with s.routes([(1, 4)], latency=0.2):
        for key in [key for key in keys if key in taken][:-6:-1]:
            client.send(["STRLEN", key])
            sleep(0.1)
            if s.info(4, "blocked_clients"):
                break
            with s.within(0.01):
                assert client.receive() == 30000  # this key had moved already
        assert s.info(4, "blocked_clients") == 1
        with s.cut([2], [4]), s.within(6):
            assert client.receive() == 30000
