"""Writes go on if the heir freezes or dies. The next heir gets all keys, and the frozen one cannot bring old ones back."""
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS
SCHEDULES = 2


def write_and_crash(s, queues, keys, heir):
    with s.within(3):
        queues.push(1, keys)
    s.until(lambda: s.nodes.heir_of(1) != heir and heirs.is_protected(s, 1), 5, look=0.05)
    s.until_agreed(*set(s.nodes.running()) - {heir})
    heirs.until_protected(s, 1)
    queues.push(1, keys)
    heirs.kill(s, 1)


def play(s):
    heirs.begin(s, voters=5)
    queues, heir = heirs.Queues(s), s.nodes.heir_of(1)
    keys = queues.at(1)
    with s.frozen(heir):
        write_and_crash(s, queues, keys, heir)
    s.until_agreed()
    queues.check()

    s.start(1)
    heirs.begin(s, voters=5)
    keys, heir = queues.at(1), s.nodes.heir_of(1)
    heirs.kill(s, heir)
    write_and_crash(s, queues, keys, heir)
    s.until_agreed()
    queues.check()
