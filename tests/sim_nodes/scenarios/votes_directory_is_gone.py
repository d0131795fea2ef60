"""A plain cache goes on without its state directory. If a copy replaces the directory, no outdated vote file stays."""
import pathlib
import shutil

from machine import sleep

SETUP = {"nodes": 5, "state_files": False}


def play(s):
    directory, moved = pathlib.Path(s.nodes.folder, "states"), pathlib.Path(s.nodes.folder, "moved")
    directory.mkdir()
    s.nodes.kill_all()
    for k in s.nodes.places:
        s.start(k, {"cluster-config-file": "states/%d" % k})
    s.until_voting()
    sleep(1)
    shutil.copytree(directory.rename(moved), directory)
    before = (directory / "1.votes").read_bytes()
    s.nodes.kill(5)
    s.until_voting()
    assert (directory / "1.votes").read_bytes() != before
    shutil.rmtree(directory)
    s.nodes.kill(4)
    s.until_agreed()
    assert not (moved / "1.votes").exists()
