"""A reader's node is cut off and declared dead, but still answers the reader. It cannot deliver the invalidations for these
replies. So the listener drops its copies before each reply, and is disconnected if the node stays away."""
from scenarios.common.tracking import DROP_ALL, pushes_before_reply, redirecting_clients


def play(s):
    s.until_voting()
    reader, listener, _ = redirecting_clients(s, 3, 1)
    key = s.key_of(2)
    with s.cut([3]):
        s.until_logged(1, "member_failed")
        pushes_before_reply(listener)
        s.ask(2, "SET", key, 1)
        assert DROP_ALL in pushes_before_reply(listener)
        listener.rest()
