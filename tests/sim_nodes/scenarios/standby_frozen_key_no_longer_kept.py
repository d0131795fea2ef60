"""The rule for a key is removed while its item is retained. The key is served again and changed, and then its node dies."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    key = s.key_of(home, "kept:")
    s.store(joint, [key], "old")
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(standbys.at_joint_node("return 1", key))
        sleep(0.1)
        s.client(home).send(["CONFIG", "SET", "keep", "other:*"])
        sleep(0.5)
        s.nodes.kill(joint)
    s.until_agreed()
    assert s.until(lambda: s.nodes.ask(home, "GET", key)) == "old"
    s.store(home, [key], "new")
    standbys.until_protected(s, home)
    standbys.crash(s, home)
    assert s.ask(s.nodes.serving()[0], "GET", key) in (None, "new")  # in some schedules, the value survives
