"""Without standbys, a home crashes while the joint node has its queues. These are the last copies, so they are set aside."""
from last_copies import aside_files, records_in
from scenarios.common import borrowed_queues

SETUP = {"nodes": 4, "options": borrowed_queues.OPTIONS}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 4 + 1
    queues = borrowed_queues.borrow(s, home, 40, 2000)
    s.nodes.kill(home)
    s.until_logged(joint, "event=kept_keys_set_aside")
    s.until(lambda: s.info(joint, "kept_keys_set_aside") == len(queues))
    assert borrowed_queues.lengths(s, queues) == {0}
    records = b"".join(map(records_in, aside_files(s.nodes)))
    assert all(queue.encode() in records for queue in queues)
