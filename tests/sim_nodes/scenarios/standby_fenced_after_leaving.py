"""A node is cut off, and leaves before its leases end. No voter knows of its fence, so it must not acknowledge a write."""
from workload import Gone
from machine import sleep

SETUP = {"nodes": 2, "options": {"standby": "yes", "cluster-lease-ms": 4000}}


def play(s):
    key = s.key_of(2)
    s.ask(2, "SET", key, "old")
    sleep(2.1)
    s.until(lambda: s.nodes.figures(2)["standby_percent"] == "100", look=0.1)
    client = s.client(2)
    with s.cut([2]):
        client.send(["SET", key, "new"])
        sleep(0.1)
        s.nodes.stop(2)
        try:
            reply = client.receive()
        except (Gone, OSError):
            reply = None
        s.until_stopped(2)
    s.until_agreed()
    assert reply != "OK" or s.ask(1, "GET", key) != "old", "an acknowledged write is undone"
