"""loss_steps.py - faults that may cost kept keys, although some process still has them. steps.py says what a step is."""
import contextlib
import os

from machine import sleep
from steps import LOSSES, between, change_routes_by, step

CALM = 5       # seconds
LONG = 45      # seconds; longer than the cluster waits for any node
REPLICAS = 15  # seconds until a standby has given up the replica of a dead node


def loss_step(function):
    """`function` also gets a node, and returns the nodes that it has killed."""
    def play(w):
        crashed = set()
        w.settle()
        sleep(CALM)
        with contextlib.ExitStack() as stack:
            for client in w.last_copies:
                stack.enter_context(client.incident(crashed))
            stack.enter_context(w.during(w.faulty, w.delays))
            crashed.update(function(w, w.one()) or ())
            for k in w.nodes.places:
                w.start(k)
            sleep(CALM)
            w.settle()
            sleep(REPLICAS if "standby" in w.plan.options else CALM)
    play.__name__ = function.__name__
    return step(LOSSES)(play)


@contextlib.contextmanager
def cut_off(w, k):
    w.say("  node %d is cut off" % k)
    change_routes_by(1, between([k], w.nodes.places), cuts=1)
    yield
    change_routes_by(-1, between([k], w.nodes.places), cuts=1)


@loss_step
def long_cut(w, k):
    """With a standby, this is a successful failover."""
    with cut_off(w, k):
        sleep(10 if "standby" in w.plan.options else LONG)


@loss_step
def cut_and_crash_of_standby(w, k):
    standby = w.nodes.standby_of(k) or w.other_than(k)
    with cut_off(w, k):
        w.nodes.kill(standby)
        w.start(standby)
        sleep(LONG)
    return [standby]


@loss_step
def voters_forget(w, k):
    others = [other for other in w.nodes.places if other != k]
    for other in others:
        w.nodes.kill(other)
        for ending in "", ".synced":
            with contextlib.suppress(FileNotFoundError):
                os.remove(w.nodes.vote_file(other) + ending)
    sleep(3 * w.random.random())
    return others


@loss_step
def late_save_file(w, k):
    for other in w.nodes.places:
        w.nodes.stop(other)
    w.wait("a node did not stop", lambda: not w.nodes.running())
    for other in sorted(set(w.nodes.places) - {k}):
        w.start(other)
    sleep(w.random.choice([3, LONG, LONG]))
