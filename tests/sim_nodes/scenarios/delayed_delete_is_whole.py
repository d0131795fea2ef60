"""A delete of several keys waits for long, but not because of a fault. It then spares none of them, not even a new one."""
from machine import sleep

FORMS = {"DEL": lambda keys: [["DEL", *keys]],
         "MULTI": lambda keys: [["MULTI"], *(["DEL", key] for key in keys), ["EXEC"]],
         "pipeline": lambda keys: [["GET", keys[0]], ["DEL", *keys]]}


def play(s):
    s.until_voting()
    for form, requests in FORMS.items():
        keys = old, new = [s.key_of(k, form) for k in (2, 3)]
        s.ask(1, "SET", old, "v")
        s.ask_alone(2, "CLIENT", "PAUSE", 500, "WRITE")
        deleted = s.meanwhile(lambda keys=keys, requests=requests: s.pipeline(1, requests(keys)))
        sleep(0.1)
        assert s.ask(3, "SET", new, "v", "NX", "EX", 100) == "OK"
        assert s.ask(2, "GET", old) == "v"
        assert deleted()[-1] in (2, [1, 1]), form
        assert s.read(1, keys) == [None, None], form
