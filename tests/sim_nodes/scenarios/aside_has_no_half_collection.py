"""A holder dies while its new standby has only some pieces of a list. No file of lost keys gets this half list."""
from last_copies import aside_files, records_in
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": {**standbys.OPTIONS, "pack": "no", "self-check": "yes"}}
JOBS = 200


def play(s):
    standbys.begin(s)
    home = 4
    standby = s.nodes.standby_of(home)
    others = set(s.nodes.running()) - {home, standby}
    keys = [key for key in s.some_keys_of(home, 100, "kept:") if len(key) % 2 == 0][:6]  # self-check splits these
    s.pipeline(home, (["RPUSH", key, *["a job".ljust(100)] * JOBS] for key in keys))
    with s.routes([(home, k) for k in others], latency=0.05):
        s.nodes.kill(standby)
        second = s.until(lambda: next((k for k in others if s.info(k, "kept_replica_keys") == 3), None), look=0.01)
    with s.cut([home]), s.frozen(second):  # so it learns of the death and of the loss at once
        s.nodes.kill(home)
        s.start(standby)
        s.until(lambda: s.agree(*others - {second}, standby), 90)
    s.until(lambda: s.info(second, "kept_replica_keys") == 0, 90)
    records = b"".join(records_in(file) for file in aside_files(s.nodes))
    assert records.count(b"a job") == records.count(b"kept:") * JOBS
