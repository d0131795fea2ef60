"""standby_steps.py - failures that must lose no kept key (cluster/REPLICATION.md). steps.py says what a step is.

These steps do not overlap. Each one ends when the nodes agree and are protected again. Nothing excuses a loss after
the failure of one machine, not even during a move. A second machine fails as soon as it says that it is protected again, and
is taken at its word."""
import contextlib
import glob
import itertools
import math
import os

import steps
from history import OK, Operation
from machine import Thread, now, sleep
from protection_history import ALLOWED, HICCUP, JOIN, PROTECTED, RETURNS, SOON, VICTIM
from steps import STANDBYS, between, change_routes_by, set_frozen, step

ENOUGH = 3     # nodes, so that a majority of the voters survives a crash
TAKEOVER = 12  # seconds for which a victim stays away at most
SHORT = 0.5    # seconds for which a standby may freeze
SETTLING = 1   # seconds after the nodes agree in which requests may still fail
CONFUSED = 4   # further seconds in which a node that has returned may claim granules in vain
CALM = 3       # seconds without a step after which a cluster must survive the faults of any one machine
GLANCE = 0.02  # seconds between two looks at a node whose answer is about to change
WAYS = ["is killed"] * 4 + ["loses its power", "loses its power", "freezes", "is cut off", "goes deaf"]


def reason_of(w, k):
    info = w.nodes.protection(k)
    return PROTECTED if info.get("protected") == "yes" else info.get("unprotected_reason", "no-answer")


def look(w, kind, k, begin=None):
    begin = begin or now()
    w.looks.append(Operation(kind, "node %d" % k, reason_of(w, k), begin, now(), OK))
    return w.looks[-1].value


def within(seconds, condition, pause=0.1):
    limit = now() + seconds
    while not (result := condition()) and now() < limit:
        sleep(pause)
    return result


def all_vouch(w):
    return all(int(figures.get("seats", 0)) >= ENOUGH and figures["seats_vouching"] == figures["seats"]
               for figures in map(w.nodes.figures, w.nodes.running()))


def await_protection(w):
    w.wait("the voters did not return", lambda: all_vouch(w) and w.nodes.is_settled())
    begin = now()
    for k in w.nodes.running():
        while look(w, RETURNS, k, begin) != PROTECTED and now() < begin + SOON:
            w.looks.pop()
            sleep(0.1)
    sleep(max([0] + [end - now() for _, end in w.upsets if end < math.inf]))


def await_calm(w):
    sleep(CALM)


def standby_step(function):
    def play(w):
        if not w.looks:
            await_protection(w)
        function(w)
        await_protection(w)
    play.__name__ = function.__name__
    return step(STANDBYS)(play)


@contextlib.contextmanager
def trouble(w, *lists):
    """Lasts until the nodes agree again."""
    with w.during(w.faulty, w.survived, *lists, aftermath=SETTLING):
        yield
        w.wait("the nodes did not agree", lambda: w.nodes.is_settled(w.away))


# ---- crashes ----

@contextlib.contextmanager
def failed(w, k, how):
    """A machine without power does not reset its connections to other nodes."""
    is_silent = how in ("loses its power", "is cut off", "goes deaf")
    routes = [route for route in between([k], w.nodes.places) * is_silent if route[1] == k or how != "goes deaf"]
    change_routes_by(1, routes, cuts=1)
    if how == "freezes":
        set_frozen(w, k, 1)
    elif how in ("is killed", "loses its power"):
        w.nodes.kill(k)
    w.away.add(k)
    yield
    w.say("  node %d is back" % k)
    w.away.remove(k)
    change_routes_by(-1, routes, cuts=1)
    if how == "freezes":
        set_frozen(w, k, -1)
    w.wait("node %d did not stop" % k, lambda: not w.nodes.still_stop([k]))
    if k not in w.nodes.running() and not w.has_replaced and w.random.random() < 0.3:
        replace(w, k)
    w.start(k)


def replace(w, k):
    """Deletes the state files of node K. A seed does this only once, because a majority of the voters must keep theirs."""
    w.say("  node %d has lost its state file" % k)
    w.has_replaced = True
    for path in glob.glob(os.path.join(w.nodes.folder, "state.%d*" % k)):
        if not os.path.isdir(path):  # the keys that were set aside
            os.remove(path)


@contextlib.contextmanager
def crashed(w, k):
    """The kept keys must survive, whatever node K says."""
    how, reason = w.random.choice(WAYS), look(w, VICTIM, k)
    w.say("  node %d %s (%s)" % (k, how, reason))
    with trouble(w, w.crashes if how == "is killed" else w.delays), failed(w, k, how):
        yield


def crash(w, k):
    """Node K fails. It returns early, or when the others have taken over. Then one of them may fail, too."""
    with crashed(w, k):
        if w.random.random() < 0.4:
            sleep(w.random.choice([0.05, 3, 3]) * w.random.random())
        elif within(TAKEOVER, lambda: w.nodes.is_settled(w.away)):
            if len(w.away) == 1 and len(present(w)) > ENOUGH and w.random.random() < 0.4:
                crash_when_protected(w, w.random.choice(present(w)))


def present(w):
    return [k for k in w.nodes.serving() if k not in w.away]


def crash_when_protected(w, k, pause=GLANCE):
    """Takes the node at its word at the first moment."""
    if within(SOON / 2, lambda: reason_of(w, k) == PROTECTED, pause):
        crash(w, k)


def joint_node(w):
    return w.nodes.joint_node() or w.one()


def standby_of(w, k):
    return w.nodes.standby_of(k) or w.other_than(k)


@standby_step
def crash_of_home(w):
    await_calm(w)
    crash(w, w.other_than(joint_node(w)))


@standby_step
def crash_of_joint_node(w):
    await_calm(w)
    crash(w, joint_node(w))


@standby_step
def crash_of_standby(w):
    """Afterwards, the node whose standby has failed may fail, too."""
    holder = w.random.choice([joint_node(w), w.one()])
    await_calm(w)
    crash(w, standby_of(w, holder))
    if w.random.random() < 0.5:
        crash_when_protected(w, holder)


@standby_step
def crash_in_takeover(w):
    """The standby of a failed node fails, too, as soon as it serves that node's keys and says that it is protected."""
    def held():
        return int(w.nodes.figures(standby).get("granules_held", 0))

    await_calm(w)
    k = w.random.choice([joint_node(w), w.one()])
    standby, pause = standby_of(w, k), 0.002 + w.plan.latency
    own = held()
    with crashed(w, k):
        if len(present(w)) >= ENOUGH and within(TAKEOVER, lambda: held() > own, pause):
            crash_when_protected(w, standby, pause)


@standby_step
def outage(w):
    """No node reaches another one. All processes go on, so nothing may be lost."""
    routes, seconds = list(itertools.permutations(w.nodes.places, 2)), w.random.uniform(0.5, 6)
    w.say("  the whole network fails for %.3f s" % seconds)
    with trouble(w, w.delays):
        change_routes_by(1, routes, cuts=1)
        sleep(seconds)
        change_routes_by(-1, routes, cuts=1)


# ---- moves ----

def absent(w):
    return [k for k in w.nodes.places if k not in w.nodes.running()]


class Yields:
    """Reads in the logs which nodes have given granules away since this object was made."""

    def __init__(self, nodes):
        self.nodes, self.read = nodes, {k: os.path.getsize(nodes.log(k)) for k in nodes.running()}

    def donors(self):
        return [k for k in self.read if os.path.getsize(self.nodes.log(k)) > self.read[k] and self.has_yielded(k)]

    def has_yielded(self, k):
        with open(self.nodes.log(k), "rb") as log:
            log.seek(self.read[k])
            return b"cause=yielded" in log.read()


def await_moment(w, yields):
    """Returns while standbys change, just after a claim, or while items move. Returns a node that has yielded, if any."""
    trip = 0.0005 + 2 * w.plan.latency
    if w.random.random() < 0.25:
        sleep(w.random.uniform(0, 0.7))
    else:
        within(3, yields.donors, trip / 2)
        sleep(w.random.choice([2 * trip, 10 * trip, 0.2, 1.5]) * w.random.random())
    return yields.donors()


def crash_in_join(w, new):
    yields, old = Yields(w.nodes), w.nodes.running()
    w.start(new)
    donors = await_moment(w, yields) or old
    crash(w, w.random.choice([new, new, w.random.choice(donors), w.random.choice(old)]))


def crash_in_stop(w):
    yields, donor = Yields(w.nodes), w.random.choice([joint_node(w), w.one(), w.one()])
    victim = w.random.choice([donor, donor, standby_of(w, donor), w.other_than(donor)])
    w.say("  node %d stops" % donor)
    w.nodes.stop(donor)
    await_moment(w, yields)
    if victim in w.nodes.running():
        crash(w, victim)
    w.wait("node %d did not stop" % donor, lambda: not w.nodes.still_stop([donor]))


def may_stop(w):
    """Another node must be there to take over its vote."""
    voters = int(w.nodes.figures(w.one()).get("seats", ENOUGH))
    return len(w.nodes.running()) > voters and not (absent(w) and w.random.random() < 0.5)


@standby_step
def crash_in_move(w):
    if may_stop(w):
        crash_in_stop(w)
    else:
        crash_in_join(w, w.random.choice(absent(w)))


def await_no_confusion(w):
    """A node that was frozen or cut off still takes others for dead, which leaves it unprotected for a moment."""
    sleep(max([SETTLING] + [end + CONFUSED - now() for _, end in w.delays]))


def watch(w, kind, some, is_over):
    """These nodes must stay protected."""
    limit = now() + steps.SETTLE_TIMEOUT
    while all(look(w, kind, k) in ALLOWED[kind] for k in some) and not is_over() and now() < limit:
        sleep(w.random.uniform(0, 0.15))


@standby_step
def calm_move(w):
    if may_stop(w):
        w.stop([w.one()])
    else:
        old, new = w.nodes.running(), w.random.choice(absent(w))
        await_no_confusion(w)
        w.start(new)
        watch(w, JOIN, old, lambda: w.nodes.figures(new).get("granules_held", "0") != "0" and w.nodes.is_settled())
    if w.random.random() < 0.5:
        w.settle()
        crash_when_protected(w, w.one())


# ---- small faults ----

@standby_step
def hiccup(w):
    holder = w.one()
    await_no_confusion(w)
    with trouble(w):
        standby, thaw = standby_of(w, holder), now() + SHORT
        w.say("  node %d, the standby of node %d, is frozen for %g s" % (standby, holder, SHORT))
        set_frozen(w, standby, 1)
        watcher = Thread(lambda: watch(w, HICCUP, [holder], lambda: now() > thaw + 1))
        watcher.start()
        sleep(thaw - now())
        set_frozen(w, standby, -1)
        watcher.join()


@standby_step
def broken_connections(w):
    """Often while keys move. Afterwards, the node may fail."""
    k = w.random.choice([joint_node(w), w.one()])
    if absent(w) and w.random.random() < 0.5:
        yields = Yields(w.nodes)
        w.start(absent(w)[0])
        await_moment(w, yields)
    w.say("  the connections of node %d break" % k)
    with trouble(w):
        for _ in range(w.random.randint(1, 8)):
            steps.break_connections(w, k)
            sleep(w.random.uniform(0, 0.2))
    if w.random.random() < 0.5:
        crash_when_protected(w, k)
