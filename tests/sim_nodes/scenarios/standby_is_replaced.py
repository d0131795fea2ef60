"""Writes go on if the standby freezes or dies. The next standby gets all keys, and the frozen one cannot bring old ones back."""
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS
SCHEDULES = 2


def write_and_crash(s, queues, keys, standby):
    with s.within(3):
        queues.push(1, keys)
    s.until(lambda: s.nodes.standby_of(1) != standby and standbys.is_protected(s, 1), 5, look=0.05)
    s.until_agreed(*set(s.nodes.running()) - {standby})
    standbys.until_protected(s, 1)
    queues.push(1, keys)
    standbys.kill(s, 1)


def play(s):
    standbys.begin(s, voters=5)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(1)
    keys = queues.at(1)
    with s.frozen(standby):
        write_and_crash(s, queues, keys, standby)
    s.until_agreed()
    queues.check()

    s.start(1)
    standbys.begin(s, voters=5)
    keys, standby = queues.at(1), s.nodes.standby_of(1)
    standbys.kill(s, standby)
    write_and_crash(s, queues, keys, standby)
    s.until_agreed()
    queues.check()
