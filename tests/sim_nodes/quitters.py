"""quitters.py - workers that hang up just when their job arrives. job_history.py checks that no job is lost or doubled.

A worker closes only its sending side. So it still gets a job that its node has already sent, and every other job must
stay in its queue, or return to it."""
import itertools

import job_history
import machine
from caller import CLIENT_TIMEOUT, Callers
from dialects import Error, read_resp, resp
from history import MISS, OK, UNKNOWN, Operation
from job_history import ADD, POP
from machine import now, sleep
from workload import PORT

WORKERS = 2
PAUSE = 0.5    # seconds at most between two jobs
MOMENT = 0.003  # seconds at most between the two requests that race
RETURNS = 3    # seconds in which a job is back
# How a job is added, and the ways in which a worker waits for it. QUEUE is the key.
LIST = ["LPUSH", "QUEUE"], [["BLPOP", "QUEUE", RETURNS], ["BRPOP", "QUEUE", RETURNS], ["BLMPOP", RETURNS, 1, "QUEUE", "LEFT"]]
SORTED = ["ZADD", "QUEUE", 7], [["BZPOPMIN", "QUEUE", RETURNS], ["BZMPOP", RETURNS, 1, "QUEUE", "MAX"]]
JOB = b"job"


def has_job(reply):
    return any(map(has_job, reply)) if isinstance(reply, list) else reply == JOB


class Quitters(Callers):
    NAME = "quitters"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.histories, self.numbers = [], itertools.count()
        for _ in range(WORKERS):
            self.run(self.play, self.caller())

    def play(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            queue, (add, pops) = "quit:%d" % next(self.numbers), call.rng.choice([LIST, LIST, SORTED])
            add, pop = ([queue if word == "QUEUE" else word for word in words] for words in (add, call.rng.choice(pops)))
            history, wait = [], call.rng.choice([0, 0.05]) + MOMENT
            worker = machine.Thread(lambda: history.append(self.quit(call.rng.choice(self.hosts), queue, pop, wait)))
            call.connect()
            worker.start()
            sleep(wait - call.rng.uniform(0, MOMENT) * call.rng.random())
            added = call(ADD, queue, [*add, JOB])._replace(value=JOB)
            worker.join()
            if history[0].outcome == OK:  # then the queue must be empty
                pop = [0.05 if word == RETURNS else word for word in pop]
            self.histories.append([added, history[0], self.popped(call(POP, queue, pop))])

    def quit(self, host, queue, pop, wait):
        o = Operation(POP, queue, None, now(), None, MISS, host)
        try:
            socket = machine.connect((host, PORT), CLIENT_TIMEOUT)
        except OSError:
            return o._replace(end=now())
        try:
            with socket:
                socket.sendall(resp(*pop))
                sleep(max(0, o.begin + wait - now()))
                socket.shut_down()
                file = socket.makefile("rb")
                reply = read_resp(file) if file.peek(1) else None
            return self.popped(o._replace(value=reply, end=now(), outcome=UNKNOWN if isinstance(reply, Error) else OK))
        except OSError:
            return o._replace(end=now(), outcome=UNKNOWN)

    def popped(self, o):
        if has_job(o.value):
            return o._replace(value=JOB)
        return o._replace(value=None, outcome=MISS if o.outcome == OK else o.outcome)

    def wrong(self, upsets):
        """A job that is on its way back is lost if the node stops (put_back.h), or if memory is too full for it."""
        def excuses(history):
            is_lost = self.plan.is_full or job_history.is_upset(upsets + self.weather.moves, history[0].begin, history[-1].end)
            return [(history[0].begin, history[-1].end)] * is_lost
        return [violation for history in self.histories for violation in job_history.check(history, excuses(history))]
