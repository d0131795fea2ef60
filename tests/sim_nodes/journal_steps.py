"""journal_steps.py - what happens to a single node with appendonly. steps.py says what a step is."""
import os

import world
from machine import now, sleep
from steps import SINGLE, Weather, step

NODE = 1
SLOW = 0.3  # seconds for a sync, so that many replies wait at the crash


def survived(w: Weather) -> list[list[list[float]]]:
    """Returns the lists for a fault in which requests may fail, but no kept key may be lost."""
    return [w.faulty, w.survived]


def set_disk(w: Weather, is_full: bool = False, sync_time: float = 0) -> None:
    world.set_disk(NODE, is_full, world.ns(sync_time or w.plan.sync_time))


def await_new_file(w: Weather) -> None:
    """Returns just after the new file has got its name."""
    limit = now() + 2
    for is_there in False, True:
        while os.path.exists(os.path.join(w.nodes.folder, "journal.corral.new")) == is_there and now() < limit:
            sleep(w.plan.sync_time / 2)


def crash(w: Weather, cuts_power: bool) -> None:
    """The node dies a few times: while it starts, while it compacts, and while replies wait."""
    with w.during(*survived(w), w.delays):
        for _ in range(w.random.randint(1, 4)):
            if compacts := w.random.random() < 0.4:
                w.nodes.ask(NODE, "BGREWRITEAOF")
            if is_slow := w.random.random() < 0.3:
                set_disk(w, sync_time=SLOW)
            if compacts and w.random.random() < 0.7:
                await_new_file(w)
            else:
                sleep(w.random.choice([4 * w.plan.sync_time, 1]) * w.random.random())
            w.say("  the power is cut" if cuts_power else "  the node is killed")
            if cuts_power:
                w.nodes.cut_power(NODE, w.random)
                w.power_cuts.append(now())
            else:
                w.nodes.kill(NODE)
            w.restarts.append(now())
            if is_slow:
                set_disk(w)
            w.start(NODE)


@step(SINGLE)
def kills(w: Weather) -> None:
    crash(w, cuts_power=False)


@step(SINGLE)
def power_cuts(w: Weather) -> None:
    crash(w, cuts_power=True)


@step(SINGLE)
def compact(w: Weather) -> None:
    w.nodes.ask(NODE, "BGREWRITEAOF")


@step(SINGLE)
def stop_and_start(w: Weather) -> None:
    """If the disk is broken, the node ends with 1."""
    with w.during(*survived(w), w.delays):
        w.nodes.stop(NODE)
        w.wait("the node did not stop", lambda: not w.nodes.running())
        if w.random.random() < 0.5:
            w.say("  the power is switched off")
            w.nodes.cut_power(NODE, w.random)
        w.restarts.append(now())
        w.start(NODE)


@step(SINGLE)
def full_disk(w: Weather) -> None:
    w.fault("the disk is full", lambda: set_disk(w, is_full=True), lambda: set_disk(w), *survived(w), w.delays)


@step(SINGLE)
def slow_disk(w: Weather) -> None:
    seconds = w.random.choice([SLOW, 3])
    w.fault("a sync takes %g s" % seconds, lambda: set_disk(w, sync_time=seconds), lambda: set_disk(w), *survived(w), w.delays)


@step(SINGLE)
def broken_disk(w: Weather) -> None:
    """Only for appendfsync always. Otherwise, a failed sync has lost changes that were acknowledged."""
    w.failing_syncs.append((now(), now() + w.length))
    w.fault("syncs fail", lambda: world.let_syncs_fail(NODE, 1), lambda: world.let_syncs_fail(NODE, 0), *survived(w), w.delays)
