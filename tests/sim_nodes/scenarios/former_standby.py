"""A node that no longer gets second copies must not compete with the node that has them now."""
SETUP = {"zones": 2, "options": {"standby": "yes"}}  # node 2 is alone in its zone


def all_are_copied(s):
    return s.nodes.is_settled() and all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.running())


def play(s):
    keys = ["key:%d" % n for n in range(200)]
    s.nodes.stop(2)
    s.until(lambda: 2 not in s.nodes.running() and all_are_copied(s), look=0.1)  # nodes 1 and 3 copy each other's keys
    s.nodes.start(2)
    s.until(s.nodes.is_settled, look=0.1)
    s.ask(1, "MSET", *(word for key in keys for word in (key, "value")))
    s.until(lambda: all_are_copied(s), look=0.1)
    s.until(lambda: all(s.nodes.figures(k)["seats_vouching"] == "3" for k in (1, 2, 3)), look=0.1)
    s.nodes.kill(3)
    s.until(s.nodes.is_settled, look=0.1)
    assert s.ask(1, "EXISTS", *keys) == len(keys)
