"""Long replies and pipelines wait for a slow disk without a busy loop, and beyond the client's output limit."""
import world

SETUP = {"has_journal": True, "options": {"client-output-buffer-limit": "4mb"}}


def play(s):
    client, elements, value = s.client(1), ["%09d" % n + "x" * 90 for n in range(20000)], "v" * 10000
    client("RPUSH", "kept:list", *elements)
    world.set_disk(1, 0, world.ns(1))
    client.send(["LPOP", "kept:list"], ["LRANGE", "kept:list", 0, -1])
    switches = world.switches()
    assert client.receive() == elements[0] and world.switches() - switches < 1000
    assert client.receive() == elements[1:]
    assert client.pipeline([["SET", "kept:value", value]] + [["GET", "kept:value"]] * 800) == ["OK"] + [value] * 800
    client.send(["SET", "kept:value", "last"], ["SHUTDOWN"])
    s.nodes.stopping.add(1)
    assert client.rest() == ["+OK"]
    s.until_stopped(1)
