"""Most voters crash, and return without their files, like pods without a volume. The cluster needs no operator.

In the first schedule, a voter remains. In the second one, only a node without a vote does. In the third one, the remaining
voter crashes, too, but has its files."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"keep": "kept:*"}}


def play(s):
    crashed, wiped = [((1, 2), (1, 2)), ((1, 2, 3), (1, 2, 3)), ((1, 2, 3, 4), (1, 2))][(s.nodes.plan.seed - 1) % 3]
    s.until_voting()
    for _ in range(2):
        for k in crashed:
            s.nodes.kill(k)
        for k in wiped:
            s.nodes.replace_machine(k)
        sleep(1)
        with s.within(8 if 3 not in wiped else 18):  # no seed knows node 4, which looks for them every 10 s
            for k in crashed:
                s.start(k)
            s.until_voting()
        assert s.ask(4, "SET", "kept:key", "value", "NX") == "OK"
    # Three new voters may have formed a cluster before node 4 finds them. If it joins that one, it alone drops keys.
    assert s.logged("event=cluster_begins_empty", 4)
