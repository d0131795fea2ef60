"""Writes of kept keys wait while the standby is far behind, so the changes for it use bounded memory. Other keys go on."""
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "maxmemory": "16mb"}}


def play(s):
    standbys.begin(s)
    key, page = s.key_of(1, "kept:"), s.key_of(1, "page:")
    with s.routes([(1, s.nodes.standby_of(1))], latency=0.05):
        flood = s.meanwhile(lambda: s.store(1, [key] * 60, "x" * 100000))
        s.until(lambda: s.info(1, "cluster_standby_writes_delayed") > 0)
        assert s.info(1, "mem_aof_buffer") < 2 << 20
        with s.within(0.04):
            s.store(1, [page], "value")
        flood()
    assert standbys.is_protected(s, 1) and s.info(1, "cluster_standby_struck_out") == 0
