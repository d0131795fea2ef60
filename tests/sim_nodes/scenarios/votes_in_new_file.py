"""A voter has to make a new vote file, because the old one was deleted or is read-only. It loses its power just after it
has voted. The new file survives, although no write of the state file has synced the directory."""
import pathlib
import random

import disk
from machine import sleep

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    files = {k: pathlib.Path(s.nodes.vote_file(k)) for k in (1, 2)}
    old = {k: file.read_bytes() for k, file in files.items()}
    files[1].unlink()
    files[2].chmod(0o444)
    s.nodes.kill(3)
    s.until_agreed()
    sleep(0.05)
    for k, file in files.items():
        votes = file.read_bytes()
        assert votes != old[k]
        s.nodes.kill(k)
        disk.lose_unsynced_votes(str(file), random.Random(k))
        assert file.exists() and file.read_bytes() == votes, "node %d has lost its votes" % k
