"""Without standbys, the whole network fails while the joint node has kept queues, and another key is on its way there. No
node takes over any slots, so they survive like all other keys."""
from machine import sleep
from scenarios.common import borrowed_queues, standbys
from steps import between

SETUP = {"options": borrowed_queues.OPTIONS}
SCHEDULES = 3


def play(s):
    for seconds in 3, 20:
        s.until_voting()
        joint = s.joint_node()
        home = joint % 3 + 1
        queues = borrowed_queues.borrow(s, home, 20, 10)
        moving = s.key_of(home, "queue:moving:")
        s.store(home, [moving], "v")
        with s.routes([(home, joint)], cuts=1):
            s.client(joint).send(standbys.at_joint_node("return 1", moving))
            sleep(0.02)
            with s.routes(between(s.nodes.places, s.nodes.places), cuts=1):
                sleep(seconds)
        s.until_agreed()
        s.until(lambda: s.nodes.ask(home, "EXISTS", moving, *queues) is not None)
        assert borrowed_queues.lengths(s, queues) == {borrowed_queues.JOBS}
        assert s.read(home, [moving]) == ["v"] and s.total("kept_keys_lost") == 0
        s.ask(home, "DEL", *queues)
