"""The only voter stops, and so does the node that it is choosing as its successor. That node has no slots, so nothing else
keeps it. The third node must go on serving."""
import world
from machine import ADDRESS, sleep

SETUP = {"options": {"cluster-seeds": ADDRESS % 1}, "nodes": 1, "spares": 2}
SCHEDULES = 8


def play(s):
    s.start(2, {"weight": 0})
    sleep(1)  # the node that has run for longer becomes the successor
    s.start(3)
    s.until(lambda: s.nodes.is_settled() and s.nodes.figures(3).get("seats_vouching") == "1", look=0.1)
    key = s.key_of(3)
    assert s.ask(3, "SET", key, "value") == "OK"
    sleep(4)
    world.set_disk(1, 0, world.ns(0.02))
    s.nodes.stop(1)
    sleep(s.weather.plan.seed % 8 * 0.025)
    s.nodes.stop(2)
    if s.weather.plan.seed // 8 % 2 == 0:  # one write takes so long that the proposal times out
        world.set_disk(1, 0, world.ns(1.2))
        sleep(0.3)
        world.set_disk(1, 0, world.ns(0.02))
    s.until_stopped(1, 2)
    for _ in range(50):
        assert s.ask(3, "GET", key) == "value"
        sleep(0.1)
