"""absent_voter.py - for scenarios in which only a dead voter could confirm the keys."""
import os
import pathlib

from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def swap_files(s, a, b):
    folder = pathlib.Path(s.nodes.folder)
    for old, new in (a, 0), (b, a), (0, b):
        for path in list(folder.glob("state.%d*" % old)):
            path.rename(folder / path.name.replace(str(old), str(new)))


def begin(s):
    """Node 2 dies, and node 1 restarts without its votes. Returns the id of node 2."""
    standbys.begin(s)
    node_id = s.ask(2, "CLUSTER", "MYID")
    s.nodes.kill(1)
    s.nodes.kill(2)
    os.remove(s.nodes.vote_file(1))
    s.start(1)
    return node_id
