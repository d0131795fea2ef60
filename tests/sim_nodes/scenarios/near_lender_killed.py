"""After a node is killed, no copy of its keys is old."""
from scenarios.common.near import borrow


def play(s):
    s.until_voting()
    key = s.key_of(1)
    s.store(1, [key], 10)
    borrow(s, 2, key)
    s.nodes.kill(1)
    s.until(lambda: s.nodes.ask(3, "SET", key, 11) == "OK")
    with s.within(0.5):  # reads miss until node 2 knows the successor, too
        assert s.until(lambda: s.ask(2, "GET", key)) == "11"
