"""The first voters are known by their addresses. One of them runs without its files for a while, as if its volume were not
mounted. When the files are back, its old votes must not confirm any keys."""
import os
import pathlib

from machine import sleep

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    sleep(1)
    s.nodes.kill(1)
    files = {path: path.read_bytes() for path in pathlib.Path(s.nodes.folder).glob("state.1*")}
    s.nodes.replace_machine(1)
    s.start(1)
    s.until_voting()
    keys = s.some_keys_of(3, 100, "kept:")
    s.store(3, keys, "value")
    for k in 1, 2:
        s.nodes.kill(k)
    for path, content in files.items():
        path.write_bytes(content)
    os.remove(s.nodes.vote_file(2))
    for k in 1, 2:
        s.start(k)
    s.until_agreed()
    assert s.info(1, "cluster_votes_restored") == 1024 and s.ask(3, "EXISTS", *keys) == 0
