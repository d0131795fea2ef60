"""Five voters become four pods with three seeds in one rollout, as with Argo CD, where the chart cannot refuse it.
No key is lost, and three nodes vote in the end."""
from machine import sleep

SETUP = {"nodes": 5}
KEYS = ["key:%d" % n for n in range(200)]


def start_new_pods(s, *some):
    for k in some:
        s.nodes.replace_machine(k)
        s.start(k)
    s.until_agreed()


def play(s):
    for k in s.nodes.places:
        s.nodes.kill(k)
    sleep(0.2)
    s.nodes.seeds = s.nodes.places
    start_new_pods(s, *s.nodes.places)
    s.until_voting(5)
    s.store(1, KEYS, "value")

    s.nodes.seeds = s.nodes.places[:3]
    for stopping in (4, 5), (3,), (2,), (1,):
        s.stop(*stopping)
        start_new_pods(s, stopping[0])
        assert set(s.read(1, KEYS)) == {"value"}
    with s.within(15):
        s.until_voting(3)
