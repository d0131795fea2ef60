"""A node that was declared dead has returned. If all nodes stop soon afterwards, they do not wait for it to return."""


def play(s):
    s.until_voting()
    with s.cut([3]):
        s.until(lambda: s.logged("member_failed", 1))
    s.until_agreed()
    with s.within(4):
        s.weather.stop(s.nodes.places)
