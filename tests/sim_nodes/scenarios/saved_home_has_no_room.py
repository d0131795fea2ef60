"""All nodes stop, but a home has no room for the queues that the joint node has. That node sets them aside, and says so."""
from cluster import KEPT_LOST
from scenarios.common import borrowed_queues, room

SETUP = {"save_files": True, "options": borrowed_queues.OPTIONS}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    queues = borrowed_queues.borrow(s, home, 50, 50000)
    s.configure(home, "maxmemory", "4mb")
    with s.within(15):
        for k in s.nodes.places:
            s.nodes.stop(k)
        s.until_stopped(joint, code=KEPT_LOST)
    s.start_all_again()
    missing = room.missing(s, home, queues)
    assert missing and s.logged("event=kept_keys_set_aside keys=%d " % len(missing), joint)
