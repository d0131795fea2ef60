"""A node keeps its latest 16 files of lost keys, and reports them after a restart until an operator clears the report."""
import pathlib

from last_copies import aside_files
from scenarios.common import aside

SETUP = aside.SETUP


def restart(s, k):
    s.stop(k)
    s.start(k)
    s.until_voting()


def play(s):
    directory = pathlib.Path(s.nodes.folder, "state.3.aside")
    directory.mkdir()
    for name in ["%06d-own.corral" % n for n in range(1, 17)] + ["000017-own.corral.new", "notes"]:
        (directory / name).touch()
    restart(s, 3)
    assert s.info(3, "kept_aside_files") == 16 and s.info(3, "kept_loss_reported") == 1
    aside.lose_keys(s, 3, 1)
    s.until(lambda: s.logged("warning event=aside_file_removed", 3), look=0.1)
    assert [int(file.name[:6]) for file in aside_files(s.nodes)] == [*range(2, 17), 18]
    assert s.ask(3, "CORRAL", "LOSSES", "CLEAR") == "OK"
    s.until_voting()
    restart(s, 3)
    assert s.info(3, "kept_loss_reported") == 0 and len(list(directory.iterdir())) == 17
