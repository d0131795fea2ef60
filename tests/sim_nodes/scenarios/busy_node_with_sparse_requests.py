"""A node is busy for longer than cluster-forward-timeout, while a new request for it arrives now and then. The ACK that is
still under way for such a request does not make the older ones fail."""
from machine import sleep

SETUP = {"options": {"enable-debug-command": "yes"}}


def play(s):
    s.until_voting()
    key = s.key_of(2)
    assert s.ask(1, "SET", key, 0) == "OK"
    sleeper, clients = s.client(2), [s.client(1) for _ in range(20)]
    with s.routes([(1, 2), (2, 1)], latency=0.02):
        sleeper.send(["DEBUG", "SLEEP", 5])
        for client in clients:
            sleep(0.23)
            client.send(["INCR", key])
        replies = [client.receive() for client in clients]
    assert sleeper.receive() == "OK"
    assert set(replies) == set(range(1, 21)), replies
