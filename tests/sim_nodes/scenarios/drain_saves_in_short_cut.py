"""A node with a save-file stops while it is cut off. It may learn just then that the others have taken its slots, so that the
file gets none of its kept keys. It must set them aside instead."""
from cluster import KEPT_LOST
from last_copies import aside_files, records_in
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": {"keep": "kept:*"}, "save_files": True}


def play(s):
    s.until_voting()
    keys = standbys.Queues(s).at(3)
    with s.cut([3]):
        s.nodes.stop(3)
        s.until_agreed(1, 2)
        sleep(s.weather.plan.seed % 25 / 5)
    s.until(lambda: 3 not in s.nodes.running())
    s.until_stopped(3, code=0 if s.logged("items_saved", 3) else KEPT_LOST)

    s.start(3)  # now it also sets aside what it has saved
    s.until_agreed()
    s.until(lambda: all(key.encode() in b"".join(map(records_in, aside_files(s.nodes))) for key in keys))
