"""story.py - plays one plan in a new world, and judges it."""
import contextlib
import gc
import os
import traceback

import lookout
import world
from ballast import Ballast
from clients import WORKLOADS
from cluster import KEPT_LOST, Cluster
from last_copies import false_alarms
from machine import now, sleep
from steps import Stuck, Weather

PROBES = 32  # keys that each node must be able to store at the end
ENDING = 2   # seconds for which the clients go on after the last step


def say(text):
    print("%10.6f  %s" % (now(), text))


def stay_on_one_core():
    """Only one thread runs at a time, and waking one on another core takes much longer. With SCHED_BATCH, the thread that
    hands over goes to sleep before the next one runs, which saves a switch."""
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    with open("/proc/self/stat") as stat:
        os.sched_setaffinity(0, [int(stat.read().rpartition(")")[2].split()[36])])


def play(plan, folder, tell):
    """Calls `tell` in a new world. Returns the complaints, the hash of the run, and its length in simulated seconds."""
    stay_on_one_core()
    gc.disable()  # it would close sockets at times that the seed has not chosen
    shared = world.begin(plan.seed, plan.preempt_one_in, world.ns(plan.preempt_max), plan.socket_buffer)
    for k, seconds in plan.uptimes.items():
        world.set_uptime(k, world.ns(seconds))
    nodes = Cluster(plan, folder, shared)
    weather = Weather(nodes, say)
    for source in nodes.places:
        for target in nodes.places:
            world.change_route(source, target, 0, world.ns(plan.latency), 0)
    try:
        complaints = tell(plan, nodes, weather)
    except Stuck as stuck:
        complaints = [str(stuck)]
    except Exception:
        complaints = ["the driver has failed: " + traceback.format_exc()]
    complaints = bad_exits(nodes, weather) + complaints
    result = complaints, world.hash_of_run(), now()
    nodes.kill_all()
    return result


def begin(plan, nodes, weather):
    """Starts the nodes and the clients of the plan, and returns the clients."""
    for k in range(1, plan.nodes + 1):
        nodes.start(k)
    weather.settle()
    lookout.watch(weather)
    workloads = [Ballast(weather, plan.seed)] if plan.is_full else []
    weather.say("the clients begin")
    return workloads + [WORKLOADS[name](weather, plan.seed) for name in plan.clients]


def tell_steps(plan, nodes, weather):
    workloads = begin(plan, nodes, weather)
    sleep(0.5)
    for step in plan.steps:
        weather.play(step)
    weather.calm_down()
    weather.say("the nodes agree")
    weather.wait("the nodes did not serve all keys", lambda: all(serves(nodes, k) for k in nodes.running()))
    sleep(ENDING)
    return judge(workloads) + false_alarms(weather)


def judge(workloads):
    for workload in workloads:
        workload.over.set()
    return [complaint for workload in workloads for complaint in workload.end()]


def serves(nodes, k):
    return nodes.ask(k, "DEL", *("probe:%d" % n for n in range(PROBES))) is not None


def refused_starts(nodes, weather):
    """With appendonly, a node does not start if a broken disk keeps it from removing its save-file (server/journal/README.md)."""
    if not weather.failing_syncs:
        return 0
    with open(nodes.log(1)) as log:
        return log.read().count("it cannot be removed, and would be read again")


def bad_exits(nodes, weather):
    """A node ends with 1 if it knows that its stop costs the cluster its majority, or if it refuses to start."""
    nodes.running()
    exits = list(nodes.exits)
    for _ in range(refused_starts(nodes, weather)):
        with contextlib.suppress(ValueError):  # it was killed first
            exits.remove((1, 1, False))
    return ["node %d ended with %d%s" % (k, code, "" if was_told else " by itself") for k, code, was_told in exits
            if not was_told or code != 0 and not (code in (1, KEPT_LOST) and weather.faulty)]
