"""A node that stops waits for its file of lost keys, but only for a limited time."""
import disk
import world
from last_copies import aside_files, records_in
from machine import sleep
from scenarios.common import aside

SETUP = {**aside.SETUP, "nodes": 4, "state_files": False}


def stop_with_stuck_file(s):
    world.set_disk(4, *disk.FAULTS["stuck"])
    keys = aside.lose_keys(s, 4, 50)
    s.until_agreed()
    s.nodes.stop(4)
    return keys


def play(s):
    keys = stop_with_stuck_file(s)
    sleep(10)
    s.nodes.repair_disk(4)
    s.until_stopped(4)
    saved = b"".join(map(records_in, aside_files(s.nodes)))  # it may learn of the loss in several steps
    assert all(key.encode() in saved for key in keys)

    s.start(4)
    s.until_voting()
    stop_with_stuck_file(s)
    with s.within(30):
        s.until_stopped(4, code=1)
    assert s.logged("exits before the file is complete", 4)
