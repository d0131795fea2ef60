"""A node whose clock was ahead restarts with the right time. Its subscribers get the events of other nodes again."""
import world
from machine import sleep

SETUP = {"options": {"notify-keyspace-events": "E$"}}
DAY = 86400


def restart(s, seconds):
    s.stop(1)
    s.until_stopped(1)
    world.move_clock(1, world.ns(seconds))
    s.start(1)
    s.until_agreed()
    s.until_voting()


def play(s):
    s.until_voting()
    for seconds in DAY, -DAY:
        restart(s, seconds)
        listener = s.client(1)
        listener("SUBSCRIBE", "__keyevent@0__:set")
        sleep(1)
        s.ask(2, "SET", key := s.key_of(2), 1)
        assert listener.receive()[2] == key
        listener("UNSUBSCRIBE")
        sleep(1)
