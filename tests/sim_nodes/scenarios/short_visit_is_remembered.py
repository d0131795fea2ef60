"""A node stops just after it has joined. When it returns, all its seeds have gone, but it finds the nodes that it has met."""
SETUP = {"nodes": 4, "spares": 1}


def play(s):
    s.until_voting()
    s.start(5)
    s.until_logged(5, "member_joined")
    s.stop(5)
    for k in 1, 2, 3:
        s.stop(k)
    s.start(5)
    s.until_agreed()
