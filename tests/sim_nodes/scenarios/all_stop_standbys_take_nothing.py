"""If all nodes stop, each saves its own keys. A standby that ends later must not take the granules with its few copies."""
from machine import sleep

SETUP = {"save_files": True, "options": {"standby": "session:*"}}


def play(s):
    keys = ["page:%d" % n for n in range(200)]
    s.ask(1, "MSET", *(word for key in keys for word in (key, "value")))
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.places), look=0.1)
    slow = [s.client(k) for k in (1, 2)]
    for k, client in enumerate(slow, 1):  # they do not read their replies, so these nodes wait
        client("SET", large := s.key_of(k, "large:"), "x" * 1000000)
        client.send(["GET", large])
    for k in s.nodes.places:
        s.nodes.stop(k)
    sleep(4)
    assert s.nodes.running() == [1, 2]
    for client in slow:
        client.receive()
    s.start_all_again()
    assert s.ask(1, "EXISTS", *keys) == len(keys)
