"""A node runs a long script, and refuses deletes with BUSY: those of its own clients, and those that others forward.

A write that it refuses in this way leaves the old value, as in Redis."""
from machine import sleep
from scenarios.hints_for_all_forms import REPEATED, send
from steps import BUSY

SETUP = {"options": {"keep": "kept:*", "busy-reply-threshold": 50}}


def play(s):
    s.until_voting()
    own, far, kept = s.some_keys_of(2, 30), s.some_keys_of(3, 10), s.key_of(2, "kept:")
    s.store(1, [*own, *far, kept], "old")
    queued, text, watched, *sessions = (own.pop() for _ in range(5))
    script, early, watcher, memcached = s.client(2), s.client(2), s.client(2), s.memcached_client(2)
    cases = [(s.client(k), form, keys.pop()) for k, keys in [(2, own), (2, far), (1, own)] for form in REPEATED]
    cases.append((early, "INCR {K}b, EXEC", queued))
    gone = [text, *(key for _, _, key in cases)]
    cases += [(watcher, "MULTI, DEL K, EXEC", watched), (s.client(1), "DEL K", kept), (s.client(2), "DEL K", kept)]
    cases += [(s.client(k), "SET K new", key) for k, key in zip((1, 2), sessions)]
    send(early, "MULTI, DEL K", queued)
    watcher("WATCH", watched)
    script.send(["EVAL", BUSY, 0, 1])
    sleep(0.2)
    memcached.write("delete " + text)
    for result in [s.meanwhile(lambda case=case: send(*case)) for case in cases]:
        assert "BUSY" in str(result()), result()
    assert "busy" in memcached.line()
    assert script.receive() == 1
    sleep(1)
    assert s.read(3, [*gone, kept, watched, *sessions]) == [None] * len(gone) + ["old"] * 4
    assert s.total("cluster_hints_waiting") == s.total("cluster_hints_dropped") == 0
