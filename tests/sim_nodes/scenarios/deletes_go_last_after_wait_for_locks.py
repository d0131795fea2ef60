"""A failover takes a little longer than a delete of several keys waits for its locks. The delete then goes on without them,
but it still must not overtake the fills that were sent before it."""
from machine import sleep

SETUP = {"options": {"cluster-lease-ms": "2400"}}


def play(s):
    s.until_voting()
    keys, other = s.some_keys_of(2, 20), s.key_of(3)
    fillers, deleters = ([s.client(3) for _ in keys] for _ in range(2))
    s.nodes.kill(2)
    sleep(0.8)
    for client, key in zip(fillers, keys):
        client.send(["SET", key, "old"])
        sleep(0.005)
    for client, key in zip(deleters, keys):
        client.send(["DEL", key, other])
    are_done = [filler.receive() == "OK" and isinstance(deleter.receive(), int) for filler, deleter in zip(fillers, deleters)]
    assert any(are_done)
    assert not any(value for value, is_done in zip(s.read(1, keys), are_done) if is_done)
