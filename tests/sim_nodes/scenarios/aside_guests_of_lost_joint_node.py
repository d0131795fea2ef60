"""The joint node is cut off until the homes have given up their queues. It sets them aside when it is back."""
from scenarios.common import borrowed_queues

SETUP = {"options": borrowed_queues.OPTIONS}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    queues = borrowed_queues.borrow(s, joint % 3 + 1, 40, 10)
    with s.cut([joint]):
        s.until_agreed(*set(s.nodes.places) - {joint})
        s.until(lambda: s.logged("event=joined_keys_lost"))
    s.until(lambda: s.info(joint, "kept_keys_set_aside") == len(queues), look=0.1)
