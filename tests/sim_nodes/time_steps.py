"""time_steps.py - long times, which a run of a minute never reaches.

It would take too long to simulate all that idle nodes do in such a time. So the time of the whole world jumps, as if all
machines and clients had been paused. Afterwards, all timeouts are over, and whatever the nodes remember is old."""
import random

import world
from machine import sleep
from steps import AFTERMATH, DRILLS, step

FIRST_SEED = 100  # the lower ones are those of `make test-all`, which should stay short
JUMPS, WRAPS = 0.15, 0.3  # the shares of the seeds with one of these steps, and with clocks that wrap around
DAY = 24 * 3600
HOUR_TTLS = {"resting", "sessions", "writes", "fates"}  # these clients do not expect their keys to expire


def switch_on(plan, may_add_step):
    """These choices have their own random numbers, so they change nothing else in the plan."""
    rng = random.Random("time: %d" % plan.seed)
    if plan.seed < FIRST_SEED:
        return
    if rng.random() < WRAPS:  # nodes store and send the lower 32 bits of milliseconds
        plan.uptimes = {k: rng.choice([2**31, 2**32]) / 1000 - rng.uniform(2, 25) for k in plan.threads}
    if may_add_step and rng.random() < JUMPS:
        jump = plan.steps[0]._replace(kind=rng.choice(["ten_minutes_pass", "twenty_five_days_pass"]))
        plan.steps.insert(rng.randint(1, len(plan.steps)), jump)
        plan.steps = [old._replace(number=number) for number, old in enumerate(plan.steps, 1)]


def jump(w, seconds):
    """Leases end, so this counts as a fault. But appendonly and standbys must keep the kept keys."""
    survives = (w.plan.has_journal or "protection" in w.plan.clients) and (seconds < 3600 or not HOUR_TTLS & set(w.plan.clients))
    w.calm_down()
    with w.during(w.faulty, w.delays, *[w.survived] * survives):
        world.skip(world.ns(seconds))
        sleep(w.lease)
        w.settle()
    sleep(max(AFTERMATH, 3 * w.lease))  # from then on, the judges allow nothing
    w.say("  the clients go on")
    sleep(1)


@step(DRILLS)
def ten_minutes_pass(w):
    """This is longer than the timeouts and pauses of a node."""
    jump(w, 600)


@step(DRILLS)
def twenty_five_days_pass(w):
    """This is more than 2^31 ms."""
    jump(w, 25 * DAY)
