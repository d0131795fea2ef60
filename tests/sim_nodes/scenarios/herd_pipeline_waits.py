"""With a rule, a read of several keys waits although a request was sent with it, wherever its keys are."""
import itertools

from machine import sleep

SETUP = {"workers": 2, "options": {"herd-protect": "page:* park 60000 lease 60000"}}


def play(s):
    s.until_voting()
    pages, loader = {k: s.keys_of(k, "page:") for k in (1, 2, 3)}, s.client(3)
    for *homes, other in itertools.product(pages, repeat=3):
        keys, reader = [next(pages[k]) for k in homes], s.memcached_client(1)
        assert loader("MGET", *keys) == [None, None]
        request = " ".join(["get", *keys, s.key_of(other)])
        with s.frozen(1):  # the network may split the write, and a piece that came later would end the wait
            reader.write(request, "version")
            sleep(0.002)
        sleep(3)
        for key in keys:
            assert loader("SET", key, "page") == "OK"
        assert list(iter(reader.line, "END"))[1::2] == ["page"] * 2, (homes, other)
