"""A full node has no room to number a missing key. EXEC still notices a write that was undone, or that is lost in this node's
crash."""
import itertools

from workload import Refused

SETUP = {"options": {"maxmemory": "4mb", "maxmemory-policy": "noeviction", "consistency": "available"}}


def fill(client, tag):
    """Returns the stored keys."""
    names, stored = ("{%s}%d" % (tag, n) for n in itertools.count()), []
    for size in 4000, 200, 1:
        refusals = 0
        while refusals < 100:
            try:
                client("SET", key := next(names), "x" * size)
                stored.append(key)
            except Refused:
                refusals += 1
    return stored


def execute(client, *request):
    return client.pipeline([["MULTI"], request, ["EXEC"]])[-1]


def make_room(s, home, ballast):
    for at in range(0, len(ballast), 100):  # a single request could exceed maxmemory-clients
        s.ask(home, "DEL", *ballast[at:at + 100])


def undo_a_write(s, home):
    client, tag = s.client(s.joint_node()), s.key_of(home, "undone:")
    ballast, (untouched, key) = fill(s.client(home), tag), ("{%s}%s" % (tag, name) for name in ("untouched", "undone"))
    for _ in range(2):  # the first attempt may only borrow the key
        client("WATCH", untouched)
        reply = execute(client, "DEL", untouched, "{06S}")
    assert reply == [0]
    client("WATCH", key)
    make_room(s, home, ballast)
    assert s.pipeline(home, [["SET", key, "brief"], ["DEL", key]]) == ["OK", 1]
    assert execute(client, "DEL", key) is None


def play(s):
    joint = s.joint_node()
    undo_a_write(s, joint % 3 + 1)
    for home in sorted({1, 2, 3} - {joint}):  # in the end, the client's node has all slots
        clients, tag = [s.client(k) for k in s.nodes.running() if k != home], s.key_of(home)
        ballast, key = fill(s.client(home), tag), "{%s}watched" % tag
        for client in clients:
            client("WATCH", key)
            assert execute(client, "DEL", key) == [0]  # a lack of memory is no conflict
            client("WATCH", key)
        make_room(s, home, ballast)
        s.store(home, [key], "first")
        s.nodes.kill(home)
        s.until_agreed()
        assert [execute(client, "DEL", key) for client in clients] == [None] * len(clients)
        for client in clients:
            client("WATCH", key)
            assert execute(client, "DEL", key) == [0]
