"""A node is killed before it has synced the name of its new file. The next one must do this before it appends."""
import random

import journal_steps

SETUP = {"has_journal": True, "sync_time": 0.1}
LOSES_NAMES = 1  # a seed with which the power cut does


def play(s):
    s.ask(1, "BGREWRITEAOF")
    journal_steps.await_new_file(s.weather)
    s.nodes.kill(1)
    s.start(1)
    s.weather.settle()
    s.store(1, ["kept:key"], "value")
    s.nodes.cut_power(1, random.Random(LOSES_NAMES))
    s.start(1)
    s.weather.settle()
    assert s.ask(1, "GET", "kept:key") == "value"
