"""A node gets its slots while it stops, and may never catch up with users and options. A pipeline still waits only once."""
from machine import now, sleep

SETUP = {"nodes": 1, "state_files": False, "options": {"maxmemory-policy": "noeviction"}}
SCHEDULES = 3
KINDS = [[["MGET", "a", "b"]], [["MSET", "a", 1, "b", 2]], [["DEL", "a", "b"]], [["EXISTS", "a", "b"]], [["GET", "a"]],
         [["MULTI"], ["GET", "a"], ["GET", "b"], ["EXEC"]], [["EVAL", "return 1", 2, "a", "b"]], [["DBSIZE"]]]


def play(s):
    s.stop(1)
    began = now()
    s.start(1)
    s.until_agreed()
    startup = now() - began
    s.stop(1)
    s.start(1)
    sleep(startup - 1)
    clients = [s.client(1) for _ in KINDS]
    for client, requests in zip(clients, KINDS):
        client.send(*requests * 4, ["ECHO", "the end"])
    sleep(0.1)
    s.nodes.stop(1)
    with s.within(3):
        for client, requests in zip(clients, KINDS):
            for _ in requests * 4:
                client.reply()
            assert client.receive() == "the end"
    s.until_stopped(1)
    s.start(1)
