"""tracking.py - for scenarios about clients that track keys."""
import itertools

from machine import sleep

DROP_ALL = ["invalidate", None]


def tracking_client(s, k):
    client = s.client(k)
    client("HELLO", 3)
    assert client("CLIENT", "TRACKING", "ON") == "OK"
    return client


def call(client, *words):
    """Returns the reply, and skips the invalidations in front of it."""
    client.send(words)
    while isinstance(reply := client.receive(), list) and reply[0] == "invalidate":
        pass
    return reply


def until_all_are_dropped(client):
    while client.receive() != DROP_ALL:
        pass


def pushes_before_reply(client):
    client.send(["PING"])
    return [*itertools.takewhile(lambda reply: reply != "PONG", iter(client.receive, None))]


def redirecting_clients(s, reads_at, listens_at, *options):
    """The listener has no subscription, so it is not disconnected when messages are lost."""
    reader, listener = s.client(reads_at), s.client(listens_at)
    listener("HELLO", 3)
    reader("HELLO", 3)
    number = listener("CLIENT", "ID")
    assert reader("CLIENT", "TRACKING", "ON", *options, "REDIRECT", number) == "OK"
    assert reader("CLIENT", "GETREDIR") == number
    sleep(0.1)
    return reader, listener, number
