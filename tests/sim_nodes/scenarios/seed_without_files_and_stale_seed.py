"""A seed has missed that the voters have changed. Another one, without its files, must not form a quorum with it."""
from machine import sleep


def play(s):
    s.until_voting()
    with s.cut([2], [3]):
        with s.cut([2], [1]):
            s.until_agreed(1, 3)
            s.stop(1)
        s.nodes.replace_machine(1)
        with s.cut([1], [3]):
            s.start(1)
            sleep(15)
            assert s.ask(3, "SET", "key", "value") == "OK"
            assert s.info(1, "cluster_members_alive") == 2
            assert s.info(1, "cluster_granules_held") == s.info(2, "cluster_granules_held") == 0
    s.until_agreed()
    assert s.ask(1, "GET", "key") == "value"
