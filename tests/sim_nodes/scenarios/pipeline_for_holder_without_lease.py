"""A holder does not hear the only voter, and so loses its leases. A pipeline for its keys waits once, not for each request.

The holder stays a member, because a third node reaches both. The voter sends its requests through this node."""
from machine import ADDRESS, sleep

SETUP = {"options": {"cluster-seeds": ADDRESS % 1}, "state_files": False}


def play(s):
    here, there = s.key_of(1), s.key_of(3)
    refused = [["SET", there, "value"], ["MSET", here, "value", there, "value"], ["EVAL", "return 1", 1, there],
               ["EVAL", "return 1", 2, here, there], ["WATCH", there]]
    with s.routes([(1, 3)], cuts=1):
        s.until_logged(3, "cause=lapsed")
        for k in 1, 2:
            for request in refused + [["GET", there], ["MGET", there, s.key_of(2)]]:
                sleep(3)  # so that each pipeline has to find this out again
                client = s.client(k)
                with s.within(8):  # a last attempt that arrives too late counts as a busy node, and adds 2 s
                    client.send(*[request] * 8)
                    replies = [client.reply() for _ in range(8)]
                if request in refused:
                    assert all(str(reply).startswith("-CLUSTERDOWN") for reply in replies)
                else:
                    assert all(reply in (None, [None, None]) for reply in replies)
    s.until(lambda: client.send(refused[1]) or client.reply() == "OK", 10, look=0)  # early errors must not feed each other
