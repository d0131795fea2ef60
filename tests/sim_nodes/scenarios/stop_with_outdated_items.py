"""A node gets slots back whose next holder has died. It is still writing its old items of them to a slow disk when it is
stopped. It must not hand them over, because the dead node has changed these keys."""
import world
from machine import sleep

SETUP = {"nodes": 5, "state_files": False, "options": {"keep": "kept:*"}}
SCHEDULES = 3
OLD = "old".ljust(100000)


def play(s):
    s.until_voting()
    keys = s.some_keys_of(4, 200, "kept:")
    s.store(4, keys, OLD)
    with s.cut([4]):
        s.until_agreed(1, 2, 3, 5)
        s.store(1, keys, "new")
        world.set_disk(4, 0, world.ns(10))
        s.nodes.kill(5)
        sleep(1.2)
    sleep(5)  # in most schedules, node 4 has the slots by now
    s.nodes.stop(4)
    sleep(5)
    s.nodes.repair_disk(4)
    s.until(lambda: 4 not in s.nodes.running())
    s.until_stopped(4, code=3 if s.logged("cluster_drained complete=0", 4) else 0)  # old items may count as lost
    s.until_agreed()
    assert OLD not in s.read(1, keys), "old values are back"
