"""A save-file has more kept keys than fit. The node reports this and keeps the file, from which they can be recovered."""
import pathlib

from last_copies import aside_files, records_in
from scenarios.common import room, saved

SETUP = {"save_files": True, "options": {"keep": "kept:*", "keep-memory": "50mb", "pack": "no"}}


def are_set_aside(s, keys):
    written = b"".join(map(records_in, aside_files(s.nodes)))
    return all(key.encode() in written for key in keys)


def play(s):
    s.until_voting()
    room.store(s, 3, keys := s.some_keys_of(3, 1000, "kept:"), 36000)
    s.stop(1, 2, 3)
    s.start(3, {"maxmemory": "8mb", "keep-memory": "4mb"})
    saved.start(s, 1, 2)
    lost = room.missing(s, 1, keys)
    assert lost and s.info(3, "kept_loss_reported") == 1
    old, = pathlib.Path(s.nodes.folder).glob("*.old")
    s.stop(3)
    old.rename(old.with_suffix(""))
    s.start(3, {})
    s.until_agreed()
    s.until(lambda: are_set_aside(s, lost), look=1)
