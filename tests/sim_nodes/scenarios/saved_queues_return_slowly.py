"""All nodes stop while the joint node has queues that need many seconds to go home. The voters wait, and no job is lost."""
from scenarios.common import borrowed_queues
from steps import between

SETUP = {"nodes": 5, "save_files": True, "socket_buffer": 16 * 1024, "options": borrowed_queues.OPTIONS}
SCHEDULES = 2


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = max(k for k in s.nodes.places if k != joint)
    queues = borrowed_queues.borrow(s, home, 30, 5000)
    with s.routes(between([joint], [home]), latency=0.05):
        s.stop(*s.nodes.places)
    s.start_all_again()
    assert borrowed_queues.lengths(s, queues) == {borrowed_queues.JOBS}
    assert not s.logged("event=kept_keys_dropped")
