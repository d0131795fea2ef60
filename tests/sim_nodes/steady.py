"""steady.py - runs tests/system/cluster/loop.py in a scenario: a client that knows the right value of each key.

Unlike the clients of random seeds, it excuses nothing. It only counts misses, old values and errors."""
import os
import sys
import types

import machine
from cluster import MEMCACHE_PORT
from machine import ADDRESS
from workload import PORT

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system/cluster"))
import loop  # noqa: E402

PAUSE = 0.02   # seconds between two pipelines
TIMEOUT_S = 30  # seconds for a reply


class Steady(loop.Player):
    """Sends requests to `nodes` in both protocols. If they are `mortal`, a broken connection is no error."""

    def __init__(self, nodes, keys=4000, mortal=False, read_only=False):
        places = [prefix + str(k) for k in nodes for prefix in ("", "m")]
        super().__init__(0, types.SimpleNamespace(ports=places, mortal=places * mortal, keys=keys, threads=1,
                                                  read_only=read_only, lossy=False), loop.Figures())
        self.over, self.has_ended = machine.Event(), False
        self.fill()
        self.thread = machine.Thread(self.play)
        self.thread.start()

    def dial(self, kind, k):
        return machine.connect((ADDRESS % k, MEMCACHE_PORT if kind is loop.Memcached else PORT), TIMEOUT_S)

    def play(self):
        while not self.over.wait(PAUSE):
            self.play_round()
        self.has_ended = True

    def end(self, k):
        """Reads all keys at node K once more, and returns the numbers of misses, old values and errors."""
        self.over.set()
        self.thread.join()
        assert self.has_ended, "the steady client has failed"
        self.links.clear()  # the node may have restarted
        assert self.batch(str(k), [(b"GET", at, None) for at in range(len(self.keys))]), "node %d does not answer" % k
        print("steady: %s" % self.figures.counts)
        return tuple(self.figures.counts[name] for name in ("misses", "stale", "errors"))
