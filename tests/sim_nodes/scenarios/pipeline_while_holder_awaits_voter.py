"""A node has a majority and serves some granules. For others it waits, because only an absent voter can confirm their keys.
Requests that another node forwards for these keys do not wait that long."""
import os

from machine import now, sleep

SETUP = {"options": {"keep": "kept:*"}, "latency": 0.002}


def time_to_fail(s, request):
    begin = now()
    assert "CLUSTERDOWN" in s.error_of(3, *request)
    return now() - begin


def check_late_attempts(s, key):
    """Some of these requests make their last attempt so late that it is refused. That must not renew their time."""
    results = []
    for request in [["EXPIRE", key, 3600], ["EXISTS", key, *"abcdef"]] * 100:
        results.append(s.meanwhile(lambda request=request: time_to_fail(s, request)))
        sleep(0.003)
    assert (longest := max(result() for result in results)) < 2.5, longest


def play(s):
    s.until_voting()
    keys = s.some_keys_of(1, 20, "kept:")
    s.nodes.kill(1)
    s.until_agreed()
    key = next(key for key in s.keys_of(3, "kept:") if key in keys)
    s.store(3, [key], "value")
    os.remove(s.nodes.vote_file(1))
    s.start(1)
    s.until_logged(3, "slots_lost=")
    with s.cut([2]):
        s.until(lambda: s.info(1, "cluster_granules_held") > 0, look=0.1)
        for request in ["EXPIRE", key, 3600], ["GET", key], ["EVAL", "return 1", 1, key]:
            sleep(0.2)  # so that each pipeline has to find this out again
            client = s.client(3)
            with s.within(5):
                client.send(*[request] * 4)
                replies = [client.reply() for _ in range(4)]
            assert all(str(reply).startswith("-CLUSTERDOWN") for reply in replies), replies
        check_late_attempts(s, key)
    s.until_agreed()
    assert s.ask(3, "GET", key) == "value"
