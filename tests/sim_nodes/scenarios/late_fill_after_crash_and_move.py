"""The joint node crashes with the misses of borrowed keys. Their home then stops. The next one still refuses stale values."""
from machine import sleep
from scenarios.common.loads import Load, each

SETUP = {"spares": 1, "options": {"herd-protect": "page*"}}


def play(s):
    s.until_voting()
    s.start(4)
    s.until_agreed()
    sleep(3)  # until the moves of the join have ended
    joint = s.joint_node()
    home = 4 if joint != 4 else 3  # so two of the three voters remain
    entry = min({1, 2, 3} - {joint, home})
    loads = [Load(s, kind, home, entry, "script", "plain", True) for kind in ["page", "tag", "prefix"] * 2]
    sleep(0.1)
    each(loads, Load.miss, Load.change)
    with s.within(9), s.weather.during(s.weather.faulty):
        s.nodes.kill(joint)
        s.until_agreed()
        s.stop(home)
        s.until_agreed()
    each(loads, Load.finish)
