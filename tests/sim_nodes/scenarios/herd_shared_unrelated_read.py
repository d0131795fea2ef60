"""A read that waits for a load does not hold up later requests, even if it is part of a pipeline or an MGET."""
from machine import sleep
from scenarios.common.herds import new_key

SETUP = {"nodes": 2, "options": {"herd-protect": "page:*"}}


def play(s):
    sessions = [s.key_of(k, "session:") for k in (1, 2)]
    s.store(1, sessions, "user")
    for k in 2, 1:
        for command, more, behind in ("GET", [], []), ("GET", [], [["PING"]]), ("MGET", sessions[1:], []), ("MGET", sessions, []):
            key, loader, shared = new_key(s, "page"), s.client(2), s.client(k)
            assert loader("GET", key) is None
            shared.send([command, key, *more], *behind)
            sleep(0.1)
            shared.send(["GET", sessions[0]])
            with s.within(0.05):
                assert [shared.receive() for _ in range(2 + len(behind))][-1] == "user"
            sleep(0.5)
            loader("SET", key, "row")
