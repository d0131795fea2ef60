"""If its lock is named after the key, an application does not wait for itself even in its first load."""
from machine import now
from scenarios.common.herds import new_key

SETUP = {"nodes": 1, "options": {"herd-protect": "page*"}}


def second_read_takes(s, kind, lock):
    key, pool = new_key(s, kind), [s.client(1) for _ in range(3)]
    assert pool[0]("GET", key) is None
    assert pool[1]("SET", lock % key, 1, "NX", "PX", 5000) == "OK"
    began = now()
    assert pool[2]("GET", key) is None
    return now() - began


def play(s):
    for number, lock in enumerate(["lock:%s", "_lock%s", "app:mutex-%s", "%s.lock"]):
        assert second_read_takes(s, "page" + "s" * number, lock) < 0.02, lock
    assert second_read_takes(s, "page-other", "lock:job:%s") > 0.05
