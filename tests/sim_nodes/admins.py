"""admins.py - operators who list, kill and pause the clients of other nodes, and caches that redirect invalidations to them.

admin_history.py checks the results."""
import contextlib
import itertools
import random
import re

import machine
import steps
from admin_history import MAX_DELAY, Pause, check_ids, check_pause, check_reach, check_redirects
from caller import CLIENT_TIMEOUT, Callers
from connection import Connection
from history import OK, SET, UNKNOWN, Operation
from machine import now, sleep
from workload import PORT, Gone

SHARE = 0.25  # of the seeds with several nodes
PAUSE = 0.5   # seconds at most between two commands
LONGEST = 4   # seconds of CLIENT PAUSE


def switch_on(plan, may_add_step):
    """It has random numbers of its own, so that the rest of the plan stays the same."""
    rng = random.Random("admins %d" % plan.seed)
    if plan.nodes > 1 and rng.random() < SHARE:
        plan.clients.append(Admins.NAME)
        if may_add_step:
            plan.steps.append(plan.steps[-1]._replace(number=len(plan.steps) + 1, kind="pause_cluster", seed=rng.random()))


@steps.step(steps.DRILLS)
def pause_cluster(w):
    for admins in w.admins:
        admins.pause(w.random.uniform(1, LONGEST), w.random.choice(["ALL", "WRITE"]))


def is_closed(client):
    try:
        return client("PING") not in ("PONG", ["pong", ""])
    except Gone:
        return True


def has_invalidation(listener, key):
    """Returns true if the messages before the reply to a PING have one for this key."""
    listener.send(["PING"])
    messages = [*iter(listener.receive, ["pong", ""])]
    return any(keys is None or key in keys for _, _, keys in messages)


class Admins(Callers):
    NAME = "admins"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.ids, self.attempts, self.pauses, self.numbers = [], [], [], itertools.count()
        self.weather.admins.append(self)
        self.redirects = []
        self.run(self.play, self.caller())
        self.run(self.cache, self.caller())

    def play(self, call):
        nodes = self.weather.nodes
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            if not nodes.serving() or not nodes.have_met() or not nodes.serving():
                continue
            k, begin = call.rng.choice(nodes.serving()), now()
            life = nodes.life_of(k)
            with contextlib.suppress(Gone), contextlib.closing(Connection(k, PORT, CLIENT_TIMEOUT)) as client:
                number = client("CLIENT", "ID")
                self.ids.append(Operation("CLIENT ID", "ids", number, begin, now(), OK, "node %d" % k))
                call.close()
                attempt = call.rng.choice([self.list, self.kill])(call, client, number)
                if nodes.lives[life].begin < begin - 1 and k in nodes.serving() and nodes.life_of(k) == life:
                    self.attempts.append(attempt._replace(begin=begin, end=now()))

    def list(self, call, client, number):
        o = call("CLIENT LIST", str(number), ["CLIENT", "LIST", *call.rng.choice([[], ["ID", number], ["TYPE", "normal"]])])
        return o._replace(value=o.outcome == OK and (b"id=%d " % number in o.value or is_closed(client)))

    def kill(self, call, client, number):
        address = re.search(r" addr=(\S+)", client("CLIENT", "INFO"))[1]
        o = call("CLIENT KILL", str(number), ["CLIENT", "KILL", *call.rng.choice([["ID", number], ["ADDR", address]])])
        return o._replace(value=is_closed(client))

    def cache(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            with contextlib.suppress(Gone), contextlib.ExitStack() as stack:
                if serving := self.weather.nodes.serving():
                    self.redirect(call, *(stack.enter_context(contextlib.closing(Connection(k, PORT, CLIENT_TIMEOUT)))
                                          for k in call.rng.choices(serving, k=2)))

    def redirect(self, call, reader, listener):
        reader("CLIENT", "TRACKING", "ON", "REDIRECT", listener("CLIENT", "ID"))
        listener("SUBSCRIBE", "__redis__:invalidate")
        while call.rng.random() < 0.95 and not self.over.wait(call.rng.uniform(0, PAUSE / 2)):
            key = "admin:%d" % next(self.numbers)
            has_invalidation(listener, key)
            reader("GET", key)
            begin = now()
            write = call(SET, key, ["SET", key, 1, "PX", 4000 * MAX_DELAY])
            if write.outcome == OK:
                self.redirects.append(write._replace(begin=begin, value=self.delay(reader, listener, key), end=now()))

    def delay(self, reader, listener, key):
        """Returns when the last PING was sent that has overtaken the invalidation, in seconds from now; or None."""
        begin, overtaken = now(), None
        for sent in iter(now, None):
            if has_invalidation(listener, key) or (overtaken or 0) > MAX_DELAY:
                return overtaken
            if overtaken is None or sent - begin > MAX_DELAY:
                reader("PING")  # if this connection has ended, the cache drops its copies, too
            overtaken = sent - begin
            sleep(0.1)

    def pause(self, seconds, mode):
        w, writes = self.weather, []
        with w.during(w.faulty, w.delays):
            lives = {k: w.nodes.life_of(k) for k in w.nodes.serving()}
            request = self.caller()("CLIENT PAUSE", mode, ["CLIENT", "PAUSE", int(seconds * 1000), mode])
            w.say("  the cluster has got CLIENT PAUSE %s, for %.3f s" % (mode, seconds))
            while now() < request.begin + seconds:
                for k in w.nodes.serving():
                    machine.Thread(lambda k=k: writes.append(self.write(k, seconds))).start()
                sleep(0.2)
        if any(lives.get(k) == w.nodes.life_of(k) for k in w.nodes.serving()):  # a pause is only in memory
            self.pauses.append(Pause(request, seconds, writes))

    def write(self, k, timeout):
        key, begin = "admin:%d" % next(self.numbers), now()
        reply = self.weather.nodes.ask(k, "SET", key, 1, "PX", 1000, timeout=timeout)
        return Operation(SET, key, reply, begin, now(), OK if reply == "OK" else UNKNOWN, "node %d" % k)

    def wrong(self, _):
        return (check_ids(self.ids) + check_reach(self.attempts, self.weather.faulty) +
                check_redirects(self.redirects) +
                [violation for pause in self.pauses for violation in check_pause(pause)])

    def summary(self):
        return "%d ids, %d commands, %d pauses, %d redirects" % (
            len(self.ids), len(self.attempts), len(self.pauses), len(self.redirects))
