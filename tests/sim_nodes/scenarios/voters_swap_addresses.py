"""Two voters swap their addresses with two other nodes, and start late. They are not declared lost, so no other keys are."""
from machine import sleep
from scenarios.common.absent_voter import swap_files

SETUP = {"nodes": 5, "options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    keys = s.some_keys_of(3, 50, "kept:")
    s.store(3, keys, "value")
    for k in 1, 2, 4, 5:
        s.nodes.kill(k)
    swap_files(s, 1, 4)
    swap_files(s, 2, 5)
    for k in 1, 2:
        s.start(k)
    sleep(10)
    for k in 4, 5:
        s.start(k)
    s.until_agreed()
    assert s.ask(3, "EXISTS", *keys) == len(keys)
