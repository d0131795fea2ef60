"""Voters that have removed their vote files go on, even if they can later neither open nor remove that name."""
import pathlib

from machine import sleep

SETUP = {"nodes": 5}


def play(s):
    files = [pathlib.Path(s.nodes.vote_file(k)) for k in (1, 2, 3)]
    s.until_voting()
    for file in files:
        file.unlink()
        file.symlink_to("missing/file")
    s.nodes.kill(5)
    s.until_voting()
    for file in files:
        file.mkdir()
    try:
        sleep(12)
        s.nodes.kill(4)
        s.until_agreed()
    finally:
        for file in files:
            file.rmdir()
