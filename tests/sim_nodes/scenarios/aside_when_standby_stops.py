"""A standby stops while the cluster waits for a dead holder. Its outdated replica is the last copy."""
from last_copies import aside_files, records_in
from scenarios.common import standbys, illness

SETUP = {"options": {**standbys.OPTIONS, "cluster-drain-timeout": 2, "pack": "no"}}


def play(s):
    standbys.begin(s)
    standby = s.nodes.standby_of(1)
    s.store(1, s.some_keys_of(1, 100, "kept:"), "a session")
    with illness.away_without_standby(s, 1):
        s.until_logged(standby, "event=holder_awaited")
        s.nodes.kill(1)
        s.nodes.stop(standby)
        s.until_stopped(standby, code=1)  # it cannot hand its vote over
    assert sum(records_in(file).count(b"a session") for file in aside_files(s.nodes)) == 100
