"""voter_steps.py - a majority of the voters fails, and returns with its disks or without them. steps.py says what a step is.

Each step begins after a fixed time of calm. Its second fault does not wait until the cluster has recovered from the first."""
import contextlib
import re

import disk
import world
from machine import sleep
from steps import VOTERS, Stuck, between, change_routes_by, step

CALM = 5  # seconds


def voter_step(function):
    """`function` also gets the voters, in a random order."""
    def play(w):
        w.settle()
        sleep(CALM)
        lines = [value for name, value in w.nodes.figures(w.one()).items() if re.fullmatch(r"seat\d+", name)]
        voters = [w.nodes.node_at(line.partition("addr=")[2]) for line in lines]
        if len(voters) < 3:
            return
        with contextlib.ExitStack() as stack:
            for client in w.bystanders:
                stack.enter_context(client.incident())
            stack.enter_context(w.during(w.faulty, w.delays))
            function(w, w.random.sample(voters, len(voters)))
            bring_back(w)
            sleep(CALM)
            w.settle()
    play.__name__ = function.__name__
    return step(VOTERS)(play)


def pause(w, *longest):
    sleep(w.random.choice(longest) * w.random.random())


def announce(w, k, what):
    for client in w.bystanders:
        client.note_victim(k)
    w.say("  node %d %s" % (k, what))


def crash(w, k):
    announce(w, k, "crashes")
    w.nodes.kill(k)


def bring_back(w):
    for k in w.random.sample(w.nodes.places, len(w.nodes.places)):
        if k not in w.nodes.running():
            pause(w, 0.1, 3, 8)
            w.start(k)
    w.wait("a node did not stop", lambda: not w.nodes.still_stop(w.nodes.places))
    for k in w.nodes.places:
        w.start(k)


@voter_step
def crash_of_majority(w, voters):
    for k in voters[:w.random.choice([len(voters) // 2 + 1] * 3 + [len(voters)])]:
        crash(w, k)


@voter_step
def crash_in_recovery(w, voters):
    crash(w, voters[0])
    pause(w, 3, 3, 8)
    if w.random.random() < 0.3:
        for client in w.bystanders:  # slots will move back, and their keys stay at the donor until they are pulled
            client.note_homes(voters[1])
        w.start(voters[0])
        pause(w, 2)
        for client in w.bystanders:
            client.read_moved_keys(voters[1])
    crash(w, voters[1])


@voter_step
def crash_in_restart(w, voters):
    announce(w, voters[0], "stops")
    w.nodes.stop(voters[0])
    pause(w, 1, 4, 8)
    crash(w, voters[1])


@voter_step
def crash_with_bad_disk(w, voters):
    """The voter with the bad disk may crash, too, and lose what it has not synced."""
    k, how = voters[1], w.random.choice(list(disk.FAULTS))
    w.say("  the disk of node %d is %s" % (k, how))
    world.set_disk(k, *disk.FAULTS[how])
    crash(w, voters[0])
    pause(w, 4, 12)
    if w.random.random() < 0.6:
        crash(w, k)
    w.nodes.repair_disk(k)


@voter_step
def majority_loses_files(w, voters):
    """The cluster must serve again without an operator, unless these voters are not the first seeds. Any key may be lost."""
    least = len(voters) // 2 + 1
    majority = [k for k in voters if k in w.nodes.seeds][:least + w.random.choice([0, 0, 1])]
    if len(majority) < least:
        return
    for k in w.nodes.running():
        announce(w, k, "may lose its keys")
    for k in majority:
        crash(w, k)
        w.nodes.replace_machine(k)


@voter_step
def seeds_restart_without_files(w, voters):
    """Most seeds stop as planned, and return without their files while they reach no other node. Only all of them together
    may begin a second cluster, and then any key may be lost. Clients that write to both clusters see two histories until
    these meet. So all seeds are wiped only if there are no such clients."""
    most = min(len(w.nodes.seeds), len(w.nodes.places) - 1)
    wiped = w.random.sample(w.nodes.seeds, w.random.randint(len(w.nodes.seeds) // 2 + 1, most))
    if len(wiped) == len(w.nodes.seeds) and set(w.plan.clients) - {"bystanders", "sentinels"}:
        wiped.pop()
    may_begin = len(wiped) == len(w.nodes.seeds)
    for k in w.nodes.running() if may_begin else wiped:
        announce(w, k, "may lose its keys")
    for k in wiped:
        w.stop([k])
        w.nodes.replace_machine(k)
        w.settle()
    routes = between(wiped, set(w.nodes.places) - set(wiped))
    change_routes_by(1, routes, cuts=1)
    for k in wiped:
        w.start(k)
    sleep(w.random.choice([1, 4, 8]))
    for client in w.bystanders:
        client.overwrite(wiped[0])
    if not may_begin and any(w.nodes.figures(k).get("granules_held", "0") != "0" for k in wiped):
        raise Stuck("nodes without files have begun a cluster although a seed is missing")
    change_routes_by(-1, routes, cuts=1)
    w.settle()


@voter_step
def switch_reboots(w, voters):
    """No node reaches another one, and their ports return within some seconds. A standby may take over from a node that
    returns after the quorum, and lacks some of its cache keys. No other key may be lost."""
    order = w.random.sample(w.nodes.places, len(w.nodes.places))
    last_of_quorum = sorted(map(order.index, voters))[len(voters) // 2]
    for client in w.bystanders if "standby" in w.plan.options else []:
        for k in order[last_of_quorum + 1:]:
            client.note_failover(k)
    cables = [between([k], w.nodes.places) for k in order]
    for routes in cables:
        change_routes_by(1, routes, cuts=1)
    sleep(w.random.choice([4, 10]))
    for routes in cables:
        pause(w, 8 / len(cables))
        change_routes_by(-1, routes, cuts=1)


@voter_step
def other_number_of_seeds(w, voters):
    """A rolling restart changes three seeds to five, or five to three. A node may crash while the voters follow."""
    if len(w.nodes.places) < 5:
        return
    w.nodes.seeds = w.nodes.places[:5 if len(voters) == 3 else 3]
    for k in w.random.sample(w.nodes.places, len(w.nodes.places)):
        w.settle()
        w.stop([k])
        w.start(k)
    if w.random.random() < 0.5:
        w.settle()
        pause(w, 5)
        crash(w, w.one())
        bring_back(w)
    wanted = {"seats": str(len(w.nodes.seeds)), "seats_vouching": str(len(w.nodes.seeds))}
    w.wait("the voters did not follow the seeds", lambda: wanted.items() <= w.nodes.figures(1).items())


@contextlib.contextmanager
def outvoted(w, cut, forgetful):
    """One voter is cut off with its keys, which the block may overwrite. Afterwards, it meets only the forgetful one."""
    routes = between([cut], w.nodes.places)
    announce(w, cut, "is cut off")
    change_routes_by(1, routes, cuts=1)
    yield
    w.start(forgetful)
    change_routes_by(-1, routes, cuts=1)
    sleep(CALM)


def overwrite_and_crash(w, cut, k):
    sleep(w.random.choice([4, 12, 45]))
    for client in w.bystanders:
        client.overwrite(k)
    for other in sorted(set(w.nodes.running()) - {cut}):
        crash(w, other)


@voter_step
def cut_with_bad_disk(w, voters):
    cut, k = voters[:2]
    how = w.random.choice(["slow", "stuck", "stuck"])
    w.say("  the disk of node %d is %s" % (k, how))
    world.set_disk(k, *disk.FAULTS[how])
    with outvoted(w, cut, k):
        overwrite_and_crash(w, cut, k)
        w.nodes.repair_disk(k)


@voter_step
def cut_with_missing_volume(w, voters):
    cut, k = voters[:2]
    crash(w, k)
    with outvoted(w, cut, k), w.nodes.unmounted(k):
        w.start(k)
        overwrite_and_crash(w, cut, k)
