"""steps.py - what an operator does to the cluster, and what goes wrong.

The steps of an operator follow each other. A fault lasts for the length of its step, and the next steps overlap with it.
A step that is impossible at its moment does nothing, so any step can be left out of a plan."""
import contextlib
import itertools
import math
import os
import random
import re
import signal

import disk
import machine
import world
from cluster import CLIENT_PORT
from machine import now, sleep
from pace import Over, Pace
from resting_history import LATELY
from workload import PORT

AFTERMATH = 10  # seconds after a fault in which the cluster may still find out that keys are lost
SETTLE_TIMEOUT = 150  # seconds for a node to stop, or for the nodes to agree
READY = 15      # seconds for which an operator waits before giving up a step
RESERVED = 17   # leases after a start in which the voters wait for nodes with saved items
LOOK = 0.25     # seconds between two looks at the cluster
HARMLESS = 0.1  # seconds for which a node may freeze without any effect on clients
BUSY = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local left, last = tonumber(ARGV[1]), now()
while left > 0 do
  local step = now() - last
  last = last + step
  if step > 0 and step < 4.5 then left = left - step end -- or else the clock was set
end
return 1"""
PLANNED, FAULTS, DRILLS = {}, {}, {}  # a plan has drills only if its options and clients suit them
SINGLE = {}  # for a single node with appendonly: journal_steps.py
STANDBYS = {}   # for a cluster whose kept keys survive a crash: standby_steps.py
VOTERS = {}  # for a cluster whose voters remember: voter_steps.py
LOSSES = {}  # for a cluster that loses kept keys: loss_steps.py


class Stuck(Exception):
    """The run cannot continue."""


class Weather:
    """Plays the steps, and tells the judges what they have to allow."""
    is_quiet, hurry_until = False, 0  # see tests/chaos/weather.py

    def __init__(self, nodes, say):
        self.nodes, self.plan, self.write, self.began = nodes, nodes.plan, say, 0
        self.pace = Pace(may_slow_down=bool(self.plan.steps))
        self.burst = random.Random("burst %d" % self.plan.seed).choice([10, 10, 30, 100])  # see tests/chaos/weather.py
        # Each of these lists has the begin and the end of some times:
        self.faulty = []  # keys may be lost, and requests may fail
        self.delays = []  # requests may take long, because a node is frozen or busy, or because packets are slow
        self.moves = []   # keys may be changing their node
        self.flushes = []  # a client flushes a database, so the nodes treat the loads of all databases as outdated
        self.new_links = []  # the nodes replace their connections, because a secret was removed
        # Parts of `faulty` that must not lose keys which seldom change (resting_history.py):
        self.outages, self.covered_crashes = [], []
        self.survived = []    # the parts of `faulty` that lose no kept key, thanks to appendonly or a standby
        self.crashes = []     # the parts of `faulty` in which nodes were only killed
        self.power_cuts = []  # their moments
        self.restarts = []  # the moments at which a single node was started again
        self.failing_syncs = []
        self.survivors, self.lone_faults = [], []  # of the step `lone_fault`: the nodes that notice it now, and its times
        self.has_replaced = False  # a node has come back without its state file
        self.looks, self.away = [], set()  # for standby_steps.py: what nodes have said about their protection, and its victims
        self.bystanders = []               # the clients that voter_steps.py tells about its faults
        self.last_copies = []              # the same for loss_steps.py
        self.deleters = []                 # the clients of the step `failed_deletes`
        self.spans = []                    # the same for `broken_spans`
        self.admins = []                   # the same for `pause_cluster`
        self.threads, self.frozen = [], {}
        self.random, self.length = None, 0  # of the current step

    def say(self, text):
        self.pace.stir()
        self.write(text)

    def new_end(self):
        return Over(self.pace)

    @property
    def lease(self):
        return int(self.plan.options.get("cluster-lease-ms", 2000)) / 1000

    @property
    def upsets(self):
        """The times in which keys may be lost."""
        return [time for time in self.faulty if time not in self.survived] + [(0, math.inf)] * self.plan.evicts

    def play(self, step):
        sleep(step.pause)
        self.random, self.length = random.Random(step.seed), step.length
        self.say("step %d: %s" % (step.number, step.kind))
        if self.nodes.serving() or step.kind == "join":
            {**PLANNED, **FAULTS, **DRILLS, **SINGLE, **STANDBYS, **VOTERS, **LOSSES}[step.kind](self)

    def await_faults(self):
        """Waits for the end of all faults."""
        for fault in self.threads:
            fault.join()

    def calm_down(self):
        """Waits for the end of all faults, and starts the nodes of the beginning."""
        self.await_faults()
        self.wait("a node did not stop", lambda: not self.nodes.still_stop(self.nodes.places))
        for k in self.nodes.places:
            if k not in self.nodes.running() and (k <= self.plan.nodes or self.faulty):
                self.start(k)
        self.settle()

    # ---- for the steps ----

    @contextlib.contextmanager
    def during(self, *lists, aftermath=None):
        """New voters and absent standbys can delay the recovery by almost three leases (cluster/OPERATING.md)."""
        if aftermath is None:
            aftermath = max(AFTERMATH, 3 * self.lease)
        time = [now(), math.inf]
        for times in lists:
            times.append(time)
        yield
        time[1] = now() + aftermath

    def fault(self, what, begin, end, *lists):
        """Calls `begin` now, and `end` after the length of the step."""
        length = self.length

        def lasts():
            with self.during(*lists):
                self.say("  %s, for %.3f s" % (what, length) if length else "  " + what)
                begin()
                sleep(length)
                self.say("  over: %s" % what)
                end()
        self.threads.append(machine.Thread(lasts))
        self.threads[-1].start()

    def one(self):
        return self.random.choice(self.nodes.serving())

    def some(self, most):
        serving = self.nodes.serving()
        return sorted(self.random.sample(serving, self.random.randint(1, max(1, min(most, len(serving))))))

    def other_than(self, k):
        return self.random.choice([other for other in self.nodes.running() if other != k] or [k])

    def start(self, k):
        if k not in self.nodes.running():
            self.say("  node %d starts" % k)
            is_stranger = not (self.plan.state_files and os.path.exists(self.nodes.log(k)))
            if self.plan.has_faults and os.path.exists(os.path.join(self.nodes.folder, "items.%d" % k)):
                machine.Thread(self.await_saved).start()
            self.nodes.start(k)
            if is_stranger and not self.runs_seed():
                machine.Thread(self.await_seed).start()

    def await_saved(self):
        """Voters that start from their save-files reserve slots for the nodes that had them. They cannot know whether an
        absent node will bring its items, so its slots are not served until it is back or the reservation ends."""
        begin, lease = now(), self.lease
        while now() < begin + RESERVED * lease:
            sleep(1)
            has_fault = any(time[1] > begin and time not in self.outages for time in self.faulty)
            if has_fault and self.nodes.lack_former_member() and not self.nodes.serve_all():
                self.faulty.append([now() - 1, now() + 2 + 2 * lease])

    def runs_seed(self):
        return any(k in self.nodes.seeds for k in self.nodes.serving())

    def await_seed(self):
        """A new node cannot find its cluster while none of its seeds runs."""
        with self.during(self.faulty):
            while not self.runs_seed():
                sleep(LOOK)

    def stop(self, some):
        """An operator first waits for the nodes that have just started, but not for the end of a fault."""
        limit = now() + AFTERMATH
        while not (have_met := self.nodes.have_met()) and now() < limit:
            sleep(LOOK)
        self.say("  nodes %s stop" % some)
        last = not self.nodes.recipients(some)
        begin = now()
        # A voter hands over its vote before its slots. The last hand-over of all is worth waiting for.
        self.hurry_until = begin + (3.5 if len(self.nodes.recipients(some)) == 1 else 1)
        is_saved = last and have_met and self.plan.save_files
        with self.during(*[self.faulty] * (last or not have_met or self.needs_votes_of(some)), *[self.outages] * is_saved):
            for k in some:
                self.nodes.stop(k)
            self.wait("nodes %s did not stop" % some, lambda: not self.nodes.still_stop(some))
        self.hurry_until = min(self.hurry_until, max(now(), begin + 1))
        if not last and any(end > begin for _, end in self.faulty):
            machine.Thread(self.await_majority).start()

    def await_majority(self):
        """A voter that stops during a fault may be unable to hand over its vote. If the other nodes then have no
        majority, they serve nothing until it is back."""
        begin = now()
        sleep(AFTERMATH / 2)  # until the nodes have noticed it
        if self.nodes.lack_majority():
            with self.during(self.faulty):
                self.faulty[-1][0] = begin
                while self.nodes.lack_majority():
                    sleep(1)

    def first_seeds(self):
        return self.nodes.seeds if len(self.nodes.seeds) == 3 else [1]

    def needs_votes_of(self, some):
        """Without state files, the first nodes vote for ever."""
        voters = set(self.first_seeds())
        return not self.plan.state_files and 2 * len(voters & set(self.nodes.serving()) - set(some)) < len(voters)

    def wait(self, complaint, condition):
        limit = now() + SETTLE_TIMEOUT
        while not condition():
            if now() > limit:
                raise Stuck("%s within %d s" % (complaint, SETTLE_TIMEOUT))
            sleep(LOOK)

    def settle(self):
        self.wait("the nodes did not agree", self.nodes.is_settled)


def voters_in(some_figures):
    """Returns a text with the addresses of all voters."""
    return " ".join(value for figures in some_figures for name, value in figures.items() if re.fullmatch(r"seat\d+", name))


def step(table):
    def add(function):
        table[function.__name__] = function
        return function
    return add


# ---- the operator ----

@step(PLANNED)
def join(w):
    absent = [k for k in w.nodes.places if k not in w.nodes.running()]
    for k in absent[:w.random.choice([1, 1, 2])]:
        w.start(k)
        if w.random.random() < 0.5:  # as `corral join` does
            w.nodes.ask(w.other_than(k), "CLUSTER", "MEET", machine.ADDRESS % k, PORT)


@step(PLANNED)
def visit(w):
    """A spare node joins. Just after it has got its first keys, it is taken away again, or it crashes."""
    for k in [k for k in w.nodes.places if k not in w.nodes.running() and k > w.plan.nodes][:1]:
        w.start(k)
        limit = w.hurry_until = now() + 3
        while now() < limit and w.nodes.figures(k).get("granules_held", "0") == "0":
            sleep(0.05)
        sleep(w.random.uniform(0, 0.3))
        voters = voters_in([w.nodes.figures(other) for other in w.nodes.serving()])
        may_crash = w.plan.has_faults and len(w.nodes.serving()) > 3 and machine.ADDRESS % k not in voters
        if may_crash and w.random.random() < 0.3:
            is_awaited = w.plan.kept_words() and "standby" in w.plan.options and w.nodes.protection(k).get("protected") == "no"
            with w.during(w.faulty):
                w.say("  node %d crashes" % k)
                w.nodes.kill(k)
                if is_awaited:  # its slots wait for 15 leases, unless the operator restarts it (docs/GUARANTEES.md)
                    sleep(w.length)
                    w.start(k)
        elif w.nodes.recipients([k]):
            w.stop([k])
        if w.plan.has_drills and w.random.random() < 0.7:
            sleep(LATELY)  # a crash may lose the keys that are younger
            covered_crash(w)


@step(PLANNED)
def drain(w):
    """One node or several at once."""
    some = w.some(w.random.choice([1, len(w.nodes.serving()) - 1]))
    if w.nodes.recipients(some) and not w.needs_votes_of(some):
        w.stop(some)


@step(PLANNED)
def shrink(w):
    """The nodes stop one after the other until one is left, and start again. Often the joint node is the last to stop."""
    before = w.nodes.serving()
    order = w.random.sample(before, len(before))
    if (joint := w.nodes.joint_node(order[0])) in before and w.random.random() < 0.7:
        order.remove(joint)
        order.insert(-1, joint)
    for k in order[:-1]:
        if w.nodes.recipients([k]) and not w.needs_votes_of([k]):
            w.stop([k])
    sleep(min(w.length, 1))
    for k in before:
        w.start(k)


@step(PLANNED)
def restart(w):
    k = w.one()
    w.stop([k])
    sleep(min(w.length, 1))
    w.start(k)


@step(PLANNED)
def restart_all(w):
    """Without state files, a cluster begins only with all its first seeds (cluster/OPERATING.md)."""
    before = w.nodes.serving()
    after = before + [k for k in w.first_seeds() if k not in before and not w.plan.state_files]
    with w.during(w.faulty, *[w.outages] * w.plan.save_files):
        w.stop(before)
        for k in w.random.sample(after, len(after)):
            sleep(w.random.uniform(0, 0.3))
            w.start(k)


@step(PLANNED)
def rest(w):
    """Gives the cluster time to choose its voters and to make second copies."""
    sleep(w.length)


@step(DRILLS)
def change_secret(w):
    """Takes the three steps of docs/SECURITY.md. Each node must have read the file before the next one."""
    w.await_faults()
    old, new = w.nodes.secrets[0], w.nodes.secrets[0] + 1
    for secrets in [old, new], [new, old], [new]:
        sleep(w.random.uniform(LOOK, 1))
        w.nodes.secrets = secrets
        w.nodes.write_secrets()
        with w.during(*[w.new_links] * (secrets == [new]), aftermath=0):
            for k in w.nodes.running():
                w.nodes.signal(k, signal.SIGHUP)
                sleep(w.random.uniform(0, 0.1))


# ---- faults ----

@step(FAULTS)
def kill(w):
    some = w.some(w.random.choice([1, 1, 1, 3]))
    w.fault("nodes %s are dead" % some, lambda: [w.nodes.kill(k) for k in some], lambda: [w.start(k) for k in some], w.faulty,
            w.crashes)


@step(FAULTS)
def no_majority(w):
    """Up to half of the nodes are on their own for a long time."""
    serving, w.length = w.nodes.serving(), 15 + w.length
    some = sorted(w.random.sample(serving, max(1, len(serving) // 2))) if w.random.random() < 0.7 else [w.one()]
    others = [other for other in w.nodes.running() if other not in some]
    if w.random.random() < 0.5:
        change_routes(w, "nodes %s are cut off" % some, between(some, set(w.nodes.places) - set(some)), w.faulty, cuts=1)
    else:
        w.fault("nodes %s are dead" % others, lambda: [w.nodes.kill(other) for other in others],
                lambda: [w.start(other) for other in others], w.faulty)


def may_vanish(w, every):
    """Returns the nodes without which a majority of the voters remains. `every` has the figures of each node."""
    if all(int(figures["seats"]) >= 3 and figures["seats_vouching"] == figures["seats"] for figures in every.values()):
        return list(every)
    return [k for k in every if machine.ADDRESS % k not in voters_in(every.values())]


def wait_for_victim(w, is_ready, is_victim=lambda figures: True):
    """Returns a node that may vanish, at the first moment at which all nodes are ready. Gives up after a while."""
    limit = now() + READY
    while now() < limit:
        every = {k: w.nodes.figures(k) for k in w.nodes.running()}
        if len(every) > 1 and all(figures.get("members_alive") == str(len(every)) and is_ready(figures)
                                  for figures in every.values()):
            if victims := [k for k in may_vanish(w, every) if is_victim(every[k])]:
                return w.random.choice(victims)
        sleep(w.random.uniform(0, 0.1))
    return None


def forget(w, k, node_id):
    w.say("  node %d is forgotten, and gets a new machine" % k)
    for other in w.nodes.running():
        w.nodes.ask(other, "CLUSTER", "FORGET", node_id)
    w.nodes.replace_machine(k)


@step(FAULTS)
def replace(w):
    """A machine is lost for good. The operator waits for the end of other faults, because they may cost the majority."""
    w.await_faults()
    if k := wait_for_victim(w, lambda figures: figures["state"] == "ok"):
        with w.during(w.faulty):
            node_id = w.nodes.ask(k, "CLUSTER", "MYID")
            w.nodes.kill(k)
            sleep(w.length)
            forget(w, k, node_id)
            w.start(k)


def is_at_rest(figures):
    return figures["granules_moving"] == figures["granules_pulling"] == "0"


@step(DRILLS)
def covered_crash(w):
    """Kills one node, or two in a row, at the first moment at which the figures say that this loses no key.

    Either no keys move, and the victim reports that all its keys have a second copy. Or all nodes report this after a crash."""
    def is_covered(figures):  # a full cache may never get to 100
        return int(figures["standby_percent"]) >= (1 if w.plan.evicts and not w.plan.keeps("resting:") else 100)

    dead = []
    w.await_faults()
    ends = [time[1] for time in w.faulty if time not in w.covered_crashes and time[1] < math.inf]
    sleep(max(0, max(ends, default=0) + 2 - now()))  # otherwise an earlier fault would excuse each loss
    with contextlib.ExitStack() as crashes:
        for _ in range(w.random.choice([1, 2, 2, 2])):
            k = wait_for_victim(w, lambda figures: is_at_rest(figures) or dead and is_covered(figures), is_covered)
            if k is None:
                break
            w.say("  all keys have a copy, and node %d crashes" % k)
            crashes.enter_context(w.during(w.faulty, w.covered_crashes))
            w.nodes.kill(k)
            dead.append(k)
        sleep(min(w.length, 4))
        for k in dead:
            w.start(k)


def set_frozen(w, k, change):
    w.frozen[k] = w.frozen.get(k, 0) + change
    w.nodes.signal(k, signal.SIGSTOP if w.frozen[k] else signal.SIGCONT)


@step(FAULTS)
def freeze(w):
    k = w.random.choice(w.nodes.running())
    w.fault("node %d is frozen" % k, lambda: set_frozen(w, k, 1), lambda: set_frozen(w, k, -1),
            *[w.faulty, w.delays] * (w.length > HARMLESS))


@step(FAULTS)
def spoiled_stop(w):
    """A node hands over its keys. Meanwhile, it is killed, gets a second SIGTERM, or freezes."""
    k, how, limit = w.one(), w.random.choice(["is killed", "must stop at once", "freezes", "freezes"]), now() + 1
    if (other := w.other_than(k)) == k:
        return
    with w.during(w.faulty, *[w.delays] * (how == "freezes")):
        w.nodes.stop(k)
        while now() < limit and w.nodes.figures(other).get("granules_pulling") == "0":
            sleep(0.01)
        w.say("  node %d stops, and %s" % (k, how))
        if how == "freezes":
            set_frozen(w, k, 1)
            sleep(w.length)
            set_frozen(w, k, -1)
        elif how == "is killed":
            w.nodes.kill(k)
        else:
            w.nodes.signal(k, signal.SIGTERM)
        w.wait("node %d did not stop" % k, lambda: not w.nodes.still_stop([k]))
        w.start(k)


@step(FAULTS)
def pause(w):
    k, what, seconds = w.one(), w.random.choice(["ALL", "WRITE"]), min(w.length, 4)
    w.length = seconds
    w.fault("node %d has got CLIENT PAUSE %s" % (k, what),
            lambda: w.nodes.ask(k, "CLIENT", "PAUSE", int(seconds * 1000), what, port=CLIENT_PORT), lambda: None,
            w.faulty, w.delays)


@step(FAULTS)
def long_script(w):
    k, seconds = w.one(), min(w.length, 4)
    w.length = 0
    w.fault("node %d runs a script of %.3f s" % (k, seconds),
            lambda: w.nodes.ask(k, "EVAL", BUSY, 0, seconds, timeout=seconds + 1), lambda: None, w.faulty, w.delays)


@step(DRILLS)
def busy(w):
    """One node lets requests wait for longer than a lease, while nothing else is wrong."""
    w.await_faults()
    sleep(1)
    w.length = w.random.uniform(3, 4)
    w.random.choice([long_script, pause])(w)
    w.await_faults()


def change_routes_by(sign, routes, cuts=0, latency=0, loss=0):
    for source, target in routes:
        world.change_route(source, target, sign * cuts, sign * world.ns(latency), sign * loss)


def change_routes(w, what, routes, *lists, **how):
    w.fault(what, lambda: change_routes_by(1, routes, **how), lambda: change_routes_by(-1, routes, **how), *lists)


def between(some, others):
    return [route for one, other in itertools.product(some, others) if one != other for route in [(one, other), (other, one)]]


@step(DRILLS)
def lone_fault(w):
    """One node fails while nothing else is wrong. Or its link to another one does, and so no failover ends the wait."""
    w.calm_down()
    sleep(AFTERMATH / 2)
    if len(w.nodes.serving()) < 3:
        return
    k, how = w.one(), w.random.choice(["is killed", "is frozen", "is cut off", "loses one link"])
    others = {"is cut off": w.nodes.places, "loses one link": [w.other_than(k)]}.get(how, [])
    w.say("  node %d %s" % (k, how))
    with w.during(w.faulty, *[w.delays] * (how == "is frozen")), w.during(w.lone_faults, aftermath=0):
        change_routes_by(1, between([k], others), cuts=1)
        if how == "is killed":
            w.nodes.kill(k)
        set_frozen(w, k, how == "is frozen")
        w.survivors = [other for other in others or w.nodes.serving() if other != k and other in w.nodes.serving()]
        sleep(7 if how == "loses one link" else 3)
        w.survivors = []
        change_routes_by(-1, between([k], others), cuts=1)
        set_frozen(w, k, -(how == "is frozen"))
        w.start(k)


@step(FAULTS)
def partition(w):
    some = w.some(len(w.nodes.serving()) // 2)
    change_routes(w, "nodes %s are cut off" % some, between(some, set(w.nodes.places) - set(some)), w.faulty, cuts=1)


@step(FAULTS)
def cut(w):
    k = w.one()
    other = w.other_than(k)
    change_routes(w, "nodes %d and %d do not hear each other" % (k, other), between([k], [other]), w.faulty, cuts=1)


@step(FAULTS)
def deaf(w):
    k = w.one()
    others = w.random.choice([[w.other_than(k)], list(w.nodes.places)])
    change_routes(w, "node %d does not hear nodes %s" % (k, others), [(other, k) for other in others if other != k],
                  w.faulty, cuts=1)


@step(FAULTS)
def slow_link(w):
    k, latency, loss = w.one(), w.random.choice([0.02, 0.2]), w.random.choice([0, 10])
    change_routes(w, "packets of node %d take %g s, and %d %% are lost" % (k, latency, loss), between([k], w.nodes.places),
                  w.faulty, w.delays, latency=latency, loss=loss)


def break_connections(w, k):
    for other in w.nodes.places:
        world.reset(k, other)


@step(FAULTS)
def broken_links(w):
    """A firewall forgets the connections of a node again and again."""
    k, rng, seconds = w.one(), w.random, min(w.length, 2)

    def forgets():
        for _ in range(1 + int(seconds * 10)):
            break_connections(w, k)
            sleep(rng.uniform(0, 0.2))
    w.length = 0
    w.fault("the connections of node %d break" % k, forgets, lambda: None, w.faulty)


@step(FAULTS)
def bad_disk(w):
    k, how = w.one(), w.random.choice(list(disk.FAULTS))
    w.fault("the disk of node %d is %s" % (k, how),
            lambda: world.set_disk(k, *disk.FAULTS[how]), lambda: w.nodes.repair_disk(k), w.faulty)


@step(FAULTS)
def set_clock(w):
    k, seconds = w.one(), w.random.choice([-86400, -5, 5, 86400])
    w.fault("the clock of node %d is wrong by %d s" % (k, seconds),
            lambda: world.move_clock(k, world.ns(seconds)), lambda: world.move_clock(k, -world.ns(seconds)))
