"""Mixed pipelines run while a node joins, is paused and leaves. No key is lost, so even a miss shows a wrong order."""
from machine import sleep

SETUP = {"spares": 1, "workers": 2, "options": {"keep": "value:*"}}


def play(s):
    s.run_clients("pipelines")
    s.workloads[-1].may_miss, s.workloads[-1].pause = False, 0.15
    sleep(1.5)
    s.start(4)
    s.until_agreed()
    assert s.ask_alone(4, "CLIENT", "PAUSE", 300, "WRITE") == "OK"
    sleep(0.5)
    s.stop(4)
