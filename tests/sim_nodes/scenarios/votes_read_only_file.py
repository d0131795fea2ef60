"""A voter replaces a vote file that it may not write, for example because a run as root has made it."""
import os

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    os.chmod(s.nodes.vote_file(1), 0o444)
    s.nodes.kill(3)
    s.until_agreed()
    assert os.stat(s.nodes.vote_file(1)).st_mode & 0o200 and not s.logged("event=cluster_votes_not_written")
