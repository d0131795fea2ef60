"""illness_steps.py - a series of faults of one machine, which must lose no acknowledged change of a kept key.

Nothing that a node says excuses a loss here. Each series begins in a calm cluster. It either ends before the others stop
waiting for the machine, or runs with min-replicas-to-write and may end with its death."""
import contextlib

from standby_steps import (TAKEOVER, await_calm, await_protection, crash, failed, joint_node, standby_of, standby_step, trouble,
                           within)
from cluster import CLIENT_PORT
from machine import now, sleep
from steps import between, change_routes_by

LONGEST = 22  # seconds for a series. The other nodes wait for 30 s
WAYS = ["is cut off"] * 4 + ["freezes", "goes deaf"]


@contextlib.contextmanager
def changed(routes, **how):
    change_routes_by(1, routes, **how)
    yield
    change_routes_by(-1, routes, **how)


def vanish(w, k, how, seconds):
    w.say("  node %d %s for %.3f s" % (k, how, seconds))
    with failed(w, k, how):
        sleep(seconds)


@contextlib.contextmanager
def flapping(w, k):
    """Most gaps are long enough for a feed to fail, and most returns are too short for a new replica."""
    rng = w.random
    for _ in range(rng.choice([1, 1, 2, 3])):
        vanish(w, k, rng.choice(WAYS), rng.uniform(1, rng.choice([1.6, 1.6, 3])))
        sleep(rng.uniform(0, rng.choice([0.1, 0.6, 0.6, 2])))
    yield


@contextlib.contextmanager
def packet_loss(w, k):
    percent = w.random.choice([10, 30, 30, 50])
    w.say("  node %d loses %d%% of its packets" % (k, percent))
    with changed(between([k], w.nodes.places), loss=percent):
        sleep(w.random.uniform(2, 14))
        yield


@contextlib.contextmanager
def cut_link(w, k):
    other = w.random.choice([standby_of(w, k), standby_of(w, k), w.other_than(k)])
    w.say("  node %d cannot reach node %d" % (k, other))
    with changed(between([k], [other]), cuts=1):
        sleep(w.random.uniform(1, 6))
        yield


def require_replicas(w, count):
    for k in w.nodes.running():
        w.wait("node %d took no option" % k,
               lambda k=k: w.nodes.ask(k, "CONFIG", "SET", "min-replicas-to-write", count, port=CLIENT_PORT))


def suffer(w, k, illness, needs_replica):
    """After the illness, node K vanishes for longer than a failover takes."""
    limit, dies = now() + LONGEST, needs_replica and w.random.random() < 0.7
    w.say("  min-replicas-to-write is %d" % needs_replica)
    with trouble(w, w.delays):
        require_replicas(w, int(needs_replica))
        with illness(w, k):
            how = w.random.choice(["is killed", "loses its power"] if dies else WAYS)
            vanish(w, k, how, min(w.random.uniform(5, 9), limit - now()))
        require_replicas(w, 0)


def fall_ill(w, illness):
    """Afterwards, the node may crash as soon as WAIT has promised a client that this loses nothing."""
    await_calm(w)
    k = w.random.choice([joint_node(w), w.one(), w.one()])
    suffer(w, k, illness, w.random.random() < 0.5)
    if w.random.random() < 0.25:
        await_protection(w)
        if within(5, lambda: w.nodes.ask(k, "WAIT", 1, 100) == 1):
            crash(w, k)


@standby_step
def bad_link_in_takeover(w):
    """A standby loses packets to another node while it takes over. That link then fails, and the holder returns."""
    def held():
        return int(w.nodes.figures(standby).get("granules_held", 0))

    await_calm(w)
    k = w.one()
    standby = standby_of(w, k)
    others, own = [node for node in w.nodes.running() if node not in (k, standby)], held()
    if len(others) < 2:
        return
    other = w.random.choice(others)
    w.say("  node %d is cut off, and its standby, node %d, has a bad link to node %d" % (k, standby, other))
    with trouble(w, w.delays):
        with failed(w, k, "is cut off"), changed([(standby, other)], loss=50):
            within(TAKEOVER, lambda: held() > own, 0.002 + w.plan.latency)
        with changed(between([standby], [other]), cuts=1):
            sleep(w.random.uniform(1, 8))


@standby_step
def flapping_network(w):
    fall_ill(w, flapping)


@standby_step
def lossy_network(w):
    fall_ill(w, packet_loss)


@standby_step
def single_cut_link(w):
    fall_ill(w, cut_link)
