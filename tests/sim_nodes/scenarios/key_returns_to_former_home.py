"""A home and the joint node resume after other nodes have taken over. A borrowed key that returns then is outdated."""
from machine import sleep

SETUP = {"nodes": 5}
SCHEDULES = 24  # in about one of eight, the keys return after the home has dropped its old items


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = 4 if joint == 5 else 5  # not a voter
    others = [k for k in range(1, 6) if k not in (joint, home)]
    keys = s.some_keys_of(home, 20)
    s.store(home, keys, "old")
    assert s.ask(joint, "EVAL", "return redis.call('EXISTS', unpack(KEYS))", len(keys) + 1, *keys, "{06S}") == len(keys)
    sleep(0.3)
    with s.frozen(home):
        with s.frozen(joint):
            s.until_agreed(*others)
            s.store(others[0], keys, "new")
        sleep(0.04)  # the joint node offers the keys before the home has given them up
    s.until_agreed()
    assert "old" not in s.read(home, keys)
