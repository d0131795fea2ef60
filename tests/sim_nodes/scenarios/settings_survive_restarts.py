"""Users and rules survive a rolling restart and a crash of all nodes. An edited configuration wins, also without a file."""
import os

SETUP = {"options": {"keep": "old:*"}}


def has(s, k, keep):
    return s.ask(k, "CONFIG", "GET", "keep")[1] == keep and s.ask(k, "ACL", "USERS") == ["app", "default"]


def restart(s, k, options=None):
    s.stop(k)
    os.remove(next(entry.path for entry in os.scandir(s.nodes.folder) if entry.name.endswith("%d.settings" % k)))
    s.start(k, options)
    s.until_voting()


def play(s):
    s.until_voting()
    s.ask(1, "ACL", "SETUSER", "app", "on", ">pw")
    s.ask(2, "CONFIG", "SET", "keep", "new:*")
    with s.weather.during(s.weather.faulty):
        for k in 1, 2, 3:
            s.nodes.kill(k)
        s.start_all_again()
    s.until_voting()
    for k in 1, 2, 3:
        assert has(s, k, "new:*")
        restart(s, k)
        assert has(s, k, "new:*")
    restart(s, 3, {"keep": "edited:*"})
    assert has(s, 3, "edited:*") and has(s, 1, "new:*")
