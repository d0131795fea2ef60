"""Three new machines return one by one, so the cluster starts over with one dead voter, and then replaces it. Two voters crash
when that change is complete. They must have their vote files by then, or the healthy nodes lose their keys."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"keep": "kept:*"}, "sync_time": 0.005}


def play(s):
    s.until_voting()
    sleep(3)
    for k in 1, 2, 3:
        s.nodes.kill(k)
        s.nodes.replace_machine(k)
    s.start(1)
    s.until_logged(1, "event=cluster_voters")
    s.start(2)
    s.until_logged(4, "event=cluster_begins_empty")
    begun, completed = (s.log_of(4).count(text) for text in ("complete=0", "complete=1"))
    s.start(3)
    s.until(lambda: s.log_of(4).count("complete=0") > begun)
    keys = s.some_keys_of(4, 20, "kept:")
    s.store(4, keys, "value")
    s.until(lambda: s.log_of(4).count("complete=1") > completed, look=0.001)
    for k in 2, 3:
        s.nodes.kill(k)
    sleep(2)
    for k in 2, 3:
        s.start(k)
    s.until_voting()
    assert s.read(4, keys) == ["value"] * len(keys)
