"""spans.py - writes for several nodes that meet a fault between their locks and their shares. span_history.py judges them."""
import binascii
import contextlib
import functools
import itertools
import random

import machine
import span_history
import steps
from dialects import Error, read_resp, resp
from history import Violation
from machine import ADDRESS, sleep
from span_history import NEW, OLD, Case
from workload import PORT, Workload

FORMS = {
    "mset": lambda keys: [["MSET", *(word for key in keys for word in (key, NEW))]],
    "transaction": lambda keys: [["MULTI"], *(["SETEX", key, 1000, NEW] for key in keys), ["EXEC"]],
    "pipeline": lambda keys: [["INCR", key] for key in keys],
}
FAULTS = ["crash", "crash", "freeze", "cut", "reset", "killed client"]
SHARE = 0.5     # of the suitable seeds
KEYS, REQUESTS = 8, 9
LATENCY = 0.03  # of the link on which the shares are lost
TIMEOUT = 15    # seconds for a reply


def switch_on(plan, may_add_step):
    """These choices have their own random numbers, so they change nothing else in the plan."""
    rng = random.Random("spans: %d" % plan.seed)
    if may_add_step and plan.nodes >= 3 and plan.has_faults and plan.state_files and rng.random() < SHARE:
        plan.clients.append(Spans.NAME)
        plan.steps.append(plan.steps[-1]._replace(number=len(plan.steps) + 1, kind="broken_spans", seed=rng.random()))


@steps.step(steps.DRILLS)
def broken_spans(w):
    for spans in w.spans:
        w.calm_down()
        sleep(steps.AFTERMATH / 2)
        if len(w.nodes.serving()) >= 3:
            spans.drill(w.random)


class Spans(Workload):
    NAME = "spans"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.nodes, self.cases, self.names = self.weather.nodes, [], ("span:%d" % n for n in itertools.count())
        self.weather.spans.append(self)

    def send(self, k, case, delay):
        requests = FORMS[case.form](case.keys)
        sleep(delay)
        with contextlib.suppress(OSError), machine.connect((ADDRESS % k, PORT), TIMEOUT) as socket:
            file = socket.makefile("rb")
            socket.sendall(resp("CLIENT", "SETINFO", "LIB-NAME", "spans"))
            read_resp(file)
            socket.sendall(b"".join(resp(*words) for words in requests))
            for words in requests:
                if isinstance(read_resp(file), Error) and case.form == "pipeline":
                    case.failed.append(words[1])

    def kill_clients(self, k):
        for line in (self.nodes.ask(k, "CLIENT", "LIST", port=steps.CLIENT_PORT) or "").splitlines():
            if "lib-name=spans" in line:
                self.nodes.ask(k, "CLIENT", "KILL", "ID", line.split()[0].removeprefix("id="), port=steps.CLIENT_PORT)

    def fail(self, fault, k, slow):
        w, routes = self.weather, steps.between([k], [slow]) * (fault in ("crash", "freeze", "cut"))
        steps.change_routes_by(1, routes, cuts=1)
        if fault == "crash":
            self.nodes.kill(k)
        elif fault == "reset":
            steps.break_connections(w, k)
        elif fault == "killed client":
            self.kill_clients(k)
        steps.set_frozen(w, k, fault == "freeze")
        sleep(4 if routes else 1)
        steps.change_routes_by(-1, routes, cuts=1)
        steps.set_frozen(w, k, -(fault == "freeze"))
        w.start(k)

    def drill(self, rng):
        """The requests begin at different times, so the fault meets them in different states."""
        w, fault, (k, slow) = self.weather, rng.choice(FAULTS), rng.sample(self.nodes.serving(), 2)
        cases = [Case(form, fault, list(itertools.islice(self.names, KEYS)), [], [])
                 for form in itertools.islice(itertools.cycle(FORMS), REQUESTS)]
        cases = [case for case in cases if self.nodes.ask(k, "MSET", *(word for key in case.keys for word in (key, OLD)))]
        own = [range(first, last + 1) for first, last, node in self.nodes.holders(k) if node == k]
        w.say("  %s at node %d, whose shares for node %d are late" % (fault, k, slow))
        with w.during(w.faulty, w.delays):
            steps.change_routes_by(1, [(k, slow)], latency=LATENCY)
            threads = [machine.Thread(functools.partial(self.send, k, case, rng.uniform(0, 2 * LATENCY))) for case in cases]
            for thread in threads:
                thread.start()
            sleep(3 * LATENCY)
            steps.change_routes_by(-1, [(k, slow)], latency=LATENCY)
            self.fail(fault, k, slow)
            for thread in threads:
                thread.join()
            w.settle()
            for case in cases:
                for key in case.keys:
                    is_own = any(binascii.crc_hqx(key.encode(), 0) % 16384 in slots for slots in own)
                    case.found.append((is_own, int(self.nodes.ask(slow, "GETEX", key, timeout=TIMEOUT) or 0)))
        self.cases += cases

    def violations(self, _):
        return [Violation(str(case), why, []) for case in self.cases if (why := span_history.complaint(case))]

    def summary(self):
        return "%d requests met a fault" % len(self.cases)
