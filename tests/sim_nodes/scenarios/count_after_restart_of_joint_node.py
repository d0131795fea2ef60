"""The joint node crashes with a borrowed key, and is back before the home has given that key up. No request needs the key
again, but DBSIZE must not wait for it for ever."""
from machine import sleep
from scenarios.common.split_tags import borrow, roles


def play(s):
    s.until_voting()
    joint, home, other = roles(s)
    keys = s.some_keys_of(home, 2)
    s.store(home, keys, 1)
    borrow(s.client(joint), keys[0])
    with s.weather.during(s.weather.faulty):
        s.nodes.kill(joint)
        s.nodes.start(joint)
        s.until_agreed()
    sleep(5)
    with s.within(0.5):
        assert s.ask(other, "DBSIZE") == 1
