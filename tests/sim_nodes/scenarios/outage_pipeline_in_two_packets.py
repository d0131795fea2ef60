"""The writes of a pipeline arrive in two packets, so the later ones take a detour after the first ones have failed. If their
node is frozen, the pipeline still waits only once. If only the path is cut, the later writes succeed, even at a busy node."""
from machine import sleep
from scenarios.common import outages
from steps import BUSY


def play(s):
    for busy_node in None, 2, 3:
        s.until_voting()
        sleep(3)
        keys, client = s.some_keys_of(2, 4, "page:"), s.memcached_client(1)
        for k in s.nodes.places:  # so all links are up
            s.store(k, [*keys, s.key_of(3)], "v")
        if busy_node:
            s.client(busy_node).send(["EVAL", BUSY, 0, 0.65])
        with s.cut([1], [2]) if busy_node else s.frozen(2), s.within(1 if busy_node else outages.TIMEOUT):
            for some in keys[:2], keys[2:]:
                client.write(*("set %s 0 0 3\r\nnew" % key for key in some))
                sleep(0.01)
            replies = [client.line().split()[0] for _ in keys]
        assert replies[0] == "SERVER_ERROR" and replies[2] == ("STORED" if busy_node else "SERVER_ERROR"), replies
