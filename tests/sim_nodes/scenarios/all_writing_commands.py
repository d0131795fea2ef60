"""Each writing command is in write_cases.py, changes something that the judge sees, and survives a crash."""
import os
import re

import writes
from caller import Callers
from scenarios.common import standbys
from write_cases import CASES, NOT_SENT

SETUP = {"options": {"standby": "kept", "keep": writes.KEEP}}
MEMCACHED = os.path.join(os.path.dirname(writes.__file__), "../../server/command/memcache/memcache.def")


def writing_commands(s):
    rows = [row for command in s.ask(1, "COMMAND") for row in [command, *command[9]]]
    with open(MEMCACHED) as table:
        memcached = re.findall(r"^MEMCACHE\(([\w-]+),.*\bCMD_WRITE\b", table.read(), re.MULTILINE)
    return {row[0].upper().replace("|", " ") for row in rows if "write" in row[2]} | set(memcached)


def changes_something(trial, model):
    trial.create(model)
    before = trial.show(model)
    trial.change(model)
    return trial.show(model) != before


def play(s):
    sent = {" ".join(request.split()[:words]) for _, case in CASES for request in case.split(";") for words in (1, 2)}
    unlisted = (writing_commands(s) - sent) ^ NOT_SENT.keys()
    assert not unlisted, "each of these must be either in TYPES or in NOT_SENT of write_cases.py: %s" % sorted(unlisted)

    call, model = Callers(s.weather, 0).caller(), writes.Model(s.weather, 0).caller()
    idle = [case for n, case in enumerate(CASES) if not changes_something(writes.Trial("small:%d" % n, *case, False), model)]
    assert not idle, idle

    standbys.begin(s)
    tag = s.key_of(2)
    trials = [writes.Trial("write:{%s}%d" % (tag, n), *case, True) for n, case in enumerate(CASES)]
    for trial in trials:
        trial.play(call, model)
    call.close()
    standbys.crash(s, 2)
    wrong = [(trial.case, trial.write.value, found) for trial in trials if (found := trial.show(call)) != trial.write.value]
    assert not wrong, wrong
