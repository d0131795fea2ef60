"""CLIENT TRACKING ... REDIRECT reaches a client of another node. After a fault, that client drops all its copies."""
import itertools

from machine import sleep
from scenarios.common.tracking import DROP_ALL, pushes_before_reply, redirecting_clients, until_all_are_dropped

SETUP = {"workers": 2, "latency": 0.002}


def play(s):
    s.until_voting()
    reader, listener, number = redirecting_clients(s, 1, 2)
    for owner, k in itertools.product((1, 2, 3), repeat=2):
        key = s.key_of(owner)
        reader("GET", key)
        with s.within(0.1):
            s.ask(k, "SET", key, 1)
        assert pushes_before_reply(listener) == [["invalidate", [key]]]
    assert "does not exist" in s.error_of(1, "CLIENT", "TRACKING", "ON", "REDIRECT", number + 10 ** 6)
    assert "does not exist" in s.cluster_client(1).error("CLIENT", "TRACKING", "ON", "REDIRECT", number)

    reader.close()
    assert listener.receive() == DROP_ALL

    reader, listener, number = redirecting_clients(s, 1, 2, "BCAST", "PREFIX", "redirect")
    pushes_before_reply(listener)
    s.ask(3, "SET", "redirect:1", 1)
    assert pushes_before_reply(listener) == [["invalidate", ["redirect:1"]]]
    listener.close()
    sleep(0.1)
    s.ask(3, "SET", "redirect:1", 2)
    assert reader.receive() == ["tracking-redir-broken", number]
    reader.close()

    reader, listener, _ = redirecting_clients(s, 1, 2)
    key = s.key_of(1)
    reader("GET", key)
    with s.cut([1], [2]):
        with s.within(0.25):
            s.ask(1, "SET", key, 2)
        assert DROP_ALL in pushes_before_reply(listener)
        until_all_are_dropped(listener)  # also without a request
    s.until_voting()

    with s.cut([2]):
        s.until_agreed(1, 3)
        reader("GET", key)
        s.ask(1, "SET", key, 3)
        reader.rest()
    s.until_voting()

    reader, listener, _ = redirecting_clients(s, 3, 1)
    reader("GET", key)
    with s.frozen(3):
        until_all_are_dropped(listener)
