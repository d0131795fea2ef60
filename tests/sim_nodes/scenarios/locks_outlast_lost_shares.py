"""A link is reset or cut when a write has its locks, so that a share or its answer is lost. The write reaches all its keys,
and does not undo a later one."""
import itertools

import world
from machine import sleep

SETUP = {"nodes": 4, "preempt_max": 0.0002, "options": {"near-copies": 0}}


def requests(kind, keys):
    if kind == "transaction":
        return [["MULTI"], *(["SETEX", key, 100, "new"] for key in keys), ["EXEC"]]
    return [*(["GET", key] for key in keys[1:] if kind == "pipeline"), ["MSET", *(word for key in keys for word in (key, "new"))]]


def play(s):
    s.until_voting()
    for case in itertools.product(("transaction", "mset", "pipeline"), ("share", "answer"), ("reset", "cut")):
        kind, lost, fault = case
        keys = [s.key_of(k, "%s:%s:%s:" % case) for k in (1, 2, 3)]
        s.store(1, keys, "before")
        sign = (1, "cluster_locks_taken") if lost == "share" else (3, "cluster_forward_served")
        client, before = s.client(1), s.info(*sign)
        with s.routes([(1, 3), (3, 1)], latency=0.02):
            client.send(*requests(kind, keys))
            s.until(lambda sign=sign, before=before: s.info(*sign) > before, look=0.001)
            with s.cut([1], [3 if fault == "cut" else 1]):
                if fault == "reset":
                    world.reset(1, 3)
                assert s.ask(3, "APPEND", keys[2], "er") == 5, case
                for _ in requests(kind, keys):
                    client.reply()
        first, second, third = s.read(4, keys)
        assert first == second == "new", case
        assert third == "newer" or (third is None and lost == "answer"), (case, third)  # after an error, a hint may delete it
        sleep(3)
