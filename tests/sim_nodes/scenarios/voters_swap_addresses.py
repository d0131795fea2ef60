"""Two voters swap their addresses with two other nodes, and start late. They are not declared lost, so no other keys are."""
import pathlib

from machine import sleep

SETUP = {"nodes": 5, "options": {"keep": "kept:*"}}


def swap_files(s, a, b):
    folder = pathlib.Path(s.nodes.folder)
    for old, new in (a, 0), (b, a), (0, b):
        for path in list(folder.glob("state.%d*" % old)):
            path.rename(folder / path.name.replace(str(old), str(new)))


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
