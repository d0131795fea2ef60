"""weather.py - plays the faults of a schedule on real nodes."""
import contextlib
import heapq
import itertools
import random
import signal
import time

import probe
import schedule
from machine import Event, now
from nodes import SEATS

SETTLE = 10  # seconds after a fault in which the cluster may still find out that keys are lost
STEP_TIMEOUT_S = 120  # seconds for each step of an interlude
HANDOVER = 1  # seconds after its SIGTERM in which a node hands over its slots
FREEZE = (0.1, 0.2)  # seconds for which a node that stops is frozen
STEP = 0.02  # seconds between two looks at the processes


class Broken(Exception):
    """The run cannot continue. The arguments say why."""


class Weather:
    burst = 100  # jobs at most that a producer adds at once, so that a queue is full at some times, and empty at others
    new_end = staticmethod(Event)  # for a workload

    def __init__(self, nodes, players, began, log):
        """`log` gets a line when a fault really begins or ends, with the seconds since `began`."""
        self.nodes, self.players, self.began, self.log = nodes, players, began, log
        self.zero = began  # the time 0 of the schedule; each interlude moves it
        self.upsets = []   # the begin and the end of each fault that may cost keys
        # While it is quiet, no client deletes a prefix or a tag. Tracking clients would drop all their copies, and this would
        # hide that an invalidation is missing.
        self.is_quiet = False
        self.hurry_until = 0  # until then, counters count faster, because the last handover takes only milliseconds

    def play(self, faults, seconds):
        """Returns a list of complaints."""
        try:
            for are_interludes, some in itertools.groupby(faults, lambda fault: fault.deed in schedule.INTERLUDES):
                if are_interludes:
                    for fault in some:
                        self.interlude(fault)
                else:
                    self.overlap(some)
            self.sleep_until(self.zero + seconds)
        except Broken as broken:
            return list(broken.args)
        return []

    def overlap(self, faults):
        order = itertools.count()
        due = [(self.zero + fault.begin, next(order), True, fault) for fault in faults]
        heapq.heapify(due)
        begun = {}
        while due:
            when, _, begins, fault = heapq.heappop(due)
            self.sleep_until(when)
            if not is_possible(self.nodes, fault, begins):
                heapq.heappush(due, (now() + 0.05, next(order), begins, fault))
                continue
            self.note("begins" if begins else "ends", fault)
            if begins:
                begun[fault] = now()
            change(self.nodes, fault, begins)
            if begins:
                heapq.heappush(due, (now() + fault.length, next(order), False, fault))
            elif schedule.may_lose_keys(fault):
                self.upsets.append((begun[fault], now() + SETTLE))

    def interlude(self, fault):
        self.sleep_until(self.zero + fault.begin)
        self.wait("a node did not stop", self.nodes.all_run)
        self.note("begins", fault)
        if fault.deed == schedule.SHRINK:
            self.shrink(fault)
        else:
            with self.quiet():
                self.sleep_until(now() + fault.length)
        self.note("ends", fault)
        self.zero = now() - fault.begin

    def shrink(self, fault):
        order = list(dict.fromkeys([*fault.nodes, *self.nodes.all]))
        if not self.nodes.state_files:
            order.sort(key=lambda k: k <= SEATS)  # the voters never change, so they stop last
        early, two = order[:-2], order[-2:]
        at_once, times = fault.others
        self.settle(self.nodes.all, [])
        for first in range(0, len(early), at_once):
            self.stop(early[first:first + at_once])
        begin = now()
        for _ in range(times):
            self.grow(two, two)
            self.stop_joint_node(*two)
            self.note("is at one node", fault)
            self.sleep_until(now() + fault.length)
        with self.quiet():
            self.grow(self.nodes.all, early)
        if not self.nodes.state_files:  # one of three voters is no quorum
            self.upsets.append((begin, now() + SETTLE))

    def stop_joint_node(self, one, other):
        """This is the harder case of the two, because the node still has keys of the other one when it has no slots any more."""
        joint = other if probe.joint_node(one) == other else one
        self.hurry_until = now() + HANDOVER
        self.stop([joint])

    def grow(self, some, holders):
        for k in filter(self.nodes.is_gone, some):
            self.nodes.start(k)
        self.settle(some, holders)

    def stop(self, some):
        """The nodes freeze for a moment before they hand over their slots. Otherwise their timers would put the steps of each
        handover into the same order."""
        for number in (signal.SIGTERM, signal.SIGSTOP, signal.SIGCONT):
            for k in some:
                self.nodes.signal(k, number)
            time.sleep(random.uniform(*FREEZE))
        self.wait("nodes %s did not stop" % some, lambda: all(map(self.nodes.is_gone, some)))

    def settle(self, some, holders):
        """Only `holders` must get slots. Other nodes may be on probation for minutes."""
        self.wait("nodes %s did not come together" % list(some),
                  lambda: all(probe.is_settled(k, len(some), k in holders) for k in some))

    @contextlib.contextmanager
    def quiet(self):
        self.set_quiet(True)
        yield
        self.set_quiet(False)

    def set_quiet(self, is_quiet):
        self.watch()
        self.is_quiet = is_quiet
        self.players.stdin.write(b"%d" % is_quiet)

    def note(self, what, fault):
        print("%8.3f  %-50s %s" % (now() - self.began, schedule.write(fault), what), file=self.log)

    def sleep_until(self, moment):
        self.watch()
        while now() < moment:
            time.sleep(STEP)
            self.watch()

    def wait(self, complaint, condition):
        limit = now() + STEP_TIMEOUT_S
        while not condition():
            if now() > limit:
                raise Broken("%s within %d s" % (complaint, STEP_TIMEOUT_S))
            self.sleep_until(now() + 0.1)

    def watch(self):
        if self.nodes.died():
            raise Broken(*("node %d ended by itself: see %s" % (k, self.nodes.log(k)) for k in self.nodes.died()))
        if self.players.poll() is not None:
            raise Broken("the clients ended by themselves")


def is_possible(nodes, fault, begins):
    """Returns false while a fault has to wait. A fault that ends a process waits until the last one has started it
    again. A fault that starts a process waits until the old one has handed over its keys. A restart also waits for all
    other nodes."""
    if fault.deed not in schedule.ABSENCES:
        return True
    if fault.deed == schedule.RESTART and begins:
        return nodes.all_run()
    starts = begins == (fault.deed == schedule.JOIN)
    return nodes.is_gone(fault.nodes[0]) if starts else fault.nodes[0] in nodes.wanted


def change(nodes, fault, begins):
    k = fault.nodes[0]
    if fault.deed in (schedule.CUT, schedule.DEAF):
        nodes.hear(fault.nodes, fault.others, 1 if begins else -1)
        if fault.deed == schedule.CUT:
            nodes.hear(fault.others, fault.nodes, 1 if begins else -1)
    elif fault.deed == schedule.PAUSE:
        nodes.signal(k, signal.SIGSTOP if begins else signal.SIGCONT)
    elif fault.deed == schedule.STEP:
        nodes.step(k, fault.others[0] if begins else 0)
    elif begins == (fault.deed != schedule.JOIN):
        nodes.signal(k, signal.SIGKILL if fault.deed == schedule.KILL else signal.SIGTERM)
    else:
        nodes.start(k)
