"""A key that is no longer kept is written without the journal. Its old value must not come back after a crash."""
import world

SETUP = {"has_journal": True, "workers": 2, "options": {"keep": "kept:* other:*"}}


def write_and_crash(s, key, options):
    assert s.ask(1, "SET", key, "new") == "OK"
    s.nodes.kill(1)
    world.set_disk(1, 0, 0)
    s.start(1, options)
    s.weather.settle()
    assert s.ask(1, "GET", key) in (None, "new")


def play(s):
    s.store(1, ["kept:key", "other:key"], "old")
    world.set_disk(1, 0, world.ns(3))
    s.client(1).send(["SET", "kept:key", "old"])  # keeps the disk busy
    s.client(1).send(["CONFIG", "SET", "keep", "kept:*"])
    s.until(lambda: s.ask(1, "CONFIG", "GET", "keep")[1] == "kept:*")
    write_and_crash(s, "other:key", {})

    s.store(1, ["other:key"], "old")
    s.nodes.kill(1)
    world.set_disk(1, 0, world.ns(1))
    s.start(1, {"keep": "kept:*"})
    s.until(lambda: s.nodes.ask(1, "PING"))
    write_and_crash(s, "other:key", {})
    assert s.ask(1, "GET", "kept:key") == "old"
