"""deleters.py - clients that send each delete once, and ignore its error, like most applications.

One of them works during all steps. The others belong to the step `failed_deletes`, whose faults make deletes fail or wait."""
import binascii
import contextlib
import itertools
import random

import delete_history
import machine
import steps
from delete_history import FILL, LOCK, OLD, Case
from dialects import DIALECTS, Resp2, Text, read_resp, resp
from history import DEL, GET, MISS, OK, SET, UNKNOWN, Operation
from machine import ADDRESS, now, sleep
from standby_steps import within
from workload import PORT, Workload, tally

FORMS = ["resp2", "multi", "several", "multi several", "text", "meta", "binary", "script"]
FAULTS = ["stall", "split", "cut_off", "freeze_all", "crash"]
SHARE = 0.5    # of the suitable seeds
CLIENT_TIMEOUT = 12  # seconds until a client gives up
PROMISE = 1    # seconds in which a hint must arrive


class Group(Resp2):
    """Each key is its own tag, and the prefix of no other key."""

    def __init__(self, kind):
        self.kind = kind

    def words(self, kind, key, value):
        return ["INVALIDATE", self.kind, key] if kind == DEL else [kind, key, value, "TAGS", key]


class GroupInText(Text):
    FORMATS = {**Text.FORMATS, DEL: b"mi prefix %(key)s\r\n"}


GROUP_FORMS = {"tag": Group("TAG"), "prefix": Group("PREFIX"), "mi": GroupInText()}


def switch_on(plan, may_add_step):
    """These choices have their own random numbers, so they change nothing else in the plan."""
    rng = random.Random("deleters: %d" % plan.seed)
    if plan.nodes < 3 or not plan.has_faults or plan.spares_keys() or rng.random() >= SHARE:
        return
    plan.clients.append(Deleters.NAME)
    if may_add_step and plan.state_files:
        plan.steps.append(plan.steps[-1]._replace(number=len(plan.steps) + 1, kind="failed_deletes", seed=rng.random()))


@steps.step(steps.DRILLS)
def failed_deletes(w):
    for deleters in w.deleters:
        deleters.drill(w.random.choice(FAULTS))


class Deleters(Workload):
    NAME = "deleters"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.nodes, self.rng = self.weather.nodes, random.Random("deleters %d" % self.seed)
        self.names, self.cases, self.failed = ("deleted:%d;" % n for n in itertools.count()), [], []
        self.weather.deleters.append(self)
        self.run(self.play)

    def send(self, k, form, kind, key, value=""):
        """Returns an Operation, whose value is the reply or the error."""
        dialect, begin, outcome, reply = GROUP_FORMS.get(form) or DIALECTS[form], now(), UNKNOWN, None
        with contextlib.suppress(OSError), machine.connect((ADDRESS % k, dialect.port), CLIENT_TIMEOUT) as socket:
            socket.sendall(dialect.request(kind, key, value.encode()))
            outcome, reply = dialect.read(kind, socket.makefile("rb"))
        return Operation(kind, key, reply.decode() if isinstance(reply, bytes) else reply, begin, now(), outcome,
                         "%s at %d" % (form, k))

    def read(self, k, key):
        read = self.send(k, "resp2", GET, key)
        return read._replace(outcome=OK) if read.outcome == MISS else read

    # ---- during all steps ----

    def play(self):
        stored = []
        while not self.over.wait(self.rng.uniform(0, 0.5)):
            if not self.nodes.serving():
                continue
            k = self.rng.choice(self.nodes.serving())
            if len(stored) < 4:
                stored += [key for key in itertools.islice(self.names, 12) if self.nodes.ask(k, "SET", key, OLD, timeout=0.1)]
                continue
            life, delete = self.nodes.life_of(k), self.send(k, self.rng.choice(FORMS), DEL, stored.pop())
            if delete.outcome != OK and delete.value:
                self.failed.append((k, life, delete))

    def violations(self, _):
        return delete_history.check(self.cases + [
            Case(delete, None, self.read(k, delete.key)) for k, life, delete in self.failed
            if k in self.nodes.serving() and self.nodes.life_of(k) == life and delete.end + PROMISE < now()])

    def summary(self):
        return tally([case.delete for case in self.cases] + [delete for _, _, delete in self.failed])

    # ---- the step ----

    def drill(self, fault):
        w = self.weather
        w.calm_down()
        sleep(steps.AFTERMATH / 2)
        if fault == "crash" and not within(steps.READY, self.any_node_may_vanish):
            w.say("  crash: skipped, because the voters could not spare every node")
            return
        ranges = self.nodes.holders(self.nodes.serving()[0])
        if len(self.nodes.serving()) < 3 or not ranges:
            return
        self.holder = self.rng.choice(ranges)[2]
        self.entry, self.third = self.rng.sample([k for k in self.nodes.serving() if k != self.holder], 2)
        self.free_keys = (key for key in self.names if any(
            k == self.holder and first <= binascii.crc_hqx(key.encode(), 0) % 16384 <= last for first, last, k in ranges))
        self.deletes, self.drops, self.locks, self.tasks = [], [], {}, []
        w.say("  %s: node %d gets deletes for node %d" % (fault, self.entry, self.holder))
        with w.during(w.faulty, w.delays):
            self.groups = [(form, key) for form, key in zip(GROUP_FORMS, self.free_keys)
                           if self.send(self.entry, form, SET, key, OLD).outcome == OK and fault != "crash"]
            getattr(self, fault)(self.stored_keys(), self.stored_keys())
            for task in self.tasks:
                task.join()
            w.wait("the nodes did not meet again", self.are_reachable)
            sleep(PROMISE)
            self.cases += [Case(o, self.surviving_lock(o.key), self.read(self.third, o.key)) for o in self.deletes]
            w.start(self.holder)
        if self.drops:  # their keys can be found only when no slots move
            w.calm_down()
            w.wait("hints did not end", lambda: self.nodes.figures(self.entry).get("hints_waiting") == "0")
            self.cases += [Case(o, None, self.read(self.third, o.key)) for o in self.drops]

    def any_node_may_vanish(self):
        """While one voter becomes three, there is no quorum without the first."""
        every = {k: self.nodes.figures(k) for k in self.nodes.running()}
        return all(every.values()) and len(steps.may_vanish(self.weather, every)) == len(every)

    def stored_keys(self):
        keys = itertools.islice(self.free_keys, len(FORMS))
        return [key for key in keys if self.send(self.entry, "resp2", SET, key, OLD).outcome == OK]

    def are_reachable(self):
        """Each worker has its own links, and new connections go to the workers in turn."""
        neighbours = ["{%s}probe" % o.key for o in self.deletes] + ["probe"]
        return all(self.nodes.ask(k, "DEL", *neighbours) is not None for k in [self.entry, self.entry, self.third, self.third])

    def meanwhile(self, task, *arguments):
        self.tasks.append(machine.Thread(lambda: task(*arguments)))
        self.tasks[-1].start()

    def delete_all(self, keys, forms=FORMS):
        for key, form in zip(keys, itertools.cycle(forms)):
            self.meanwhile(lambda *how: self.deletes.append(self.send(self.entry, *how)), form, DEL, key)
        while self.groups:
            form, key = self.groups.pop()
            self.meanwhile(lambda *how: self.drops.append(self.send(self.entry, *how)), form, DEL, key)

    def take_lock(self, key, *before):
        """A fault may lose the lock. It then also loses the witness, which is older and has the same slot."""
        begin, requests = now(), [("SET", "{%s}witness" % key, 1), *before, ("SET", key, LOCK, "NX")]
        with contextlib.suppress(OSError), machine.connect((ADDRESS % self.third, PORT), CLIENT_TIMEOUT) as socket:
            file = socket.makefile("rb")
            for words in requests:
                socket.sendall(resp(*words))
                reply = read_resp(file)
            if reply == b"OK":
                self.locks[key] = Operation(SET, key, LOCK, begin, now(), OK)

    def surviving_lock(self, key):
        if key in self.locks and not self.weather.plan.is_full and self.read(self.third, "{%s}witness" % key).value == "1":
            return self.locks[key]
        return None

    # ---- its faults ----

    @contextlib.contextmanager
    def frozen(self, some):
        for k in some:
            steps.set_frozen(self.weather, k, 1)
        yield
        for k in some:
            steps.set_frozen(self.weather, k, -1)

    @contextlib.contextmanager
    def cut(self, some):
        routes = steps.between(some, self.nodes.places)
        steps.change_routes_by(1, routes, cuts=1)
        yield
        steps.change_routes_by(-1, routes, cuts=1)

    def delete_early_and_late(self, early, late, pause):
        for keys in early, late:
            self.delete_all(keys)
            sleep(pause)

    def stall(self, *keys):
        with self.frozen([self.holder]):
            self.delete_early_and_late(*keys, 0.35)

    def freeze_all(self, *keys):
        with self.frozen(self.nodes.running()):
            self.delete_early_and_late(*keys, 1.5)

    def split(self, *keys):
        with self.cut(self.nodes.places):
            self.delete_early_and_late(*keys, 2.5)

    def cut_off(self, keys, locks):
        with self.cut([self.entry]):
            self.delete_all(keys + locks)
            sleep(0.25)
            for key in locks:
                self.meanwhile(self.take_lock, key, ("DEL", key))
            sleep(4)

    def crash(self, keys, locks):
        """A full link or a slow replica may delay a SET for any time."""
        self.nodes.kill(self.holder)
        sleep(0.8)
        for key in keys if not {"standby", "cluster-calls-max"} & self.weather.plan.options.keys() else []:
            self.meanwhile(self.send, self.entry, "resp2", SET, key, FILL)
        sleep(0.1)
        self.delete_all(keys + locks, ["resp2", "several"])
        sleep(0.1)
        for key in locks:
            self.meanwhile(self.take_lock, key)
