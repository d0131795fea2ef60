"""shares.py - gives databases their own memory: db-reserved-memory, db-maxmemory and db-keep-memory.

Only full nodes reach the limits, and these may evict or refuse anyway. So the judges allow nothing more than in other seeds."""
import random

import herds
from batch_herds import DB as HERDS_DB
from key_scans import FLUSHED_DB, LISTED_DB
from sessions import CACHE_DB, KEPT_DB
from steps import DRILLS, step
from write_cases import OTHER_DB

SHARE = 0.4  # of the seeds
CHANGES = 0.6  # the share of those in which an operator changes the shares
DATABASES = [0] * 4 + [KEPT_DB, CACHE_DB, HERDS_DB, OTHER_DB, LISTED_DB, FLUSHED_DB]
SHARE_MB = 2  # that a node needs for each share in each shard


def most_shares(plan):
    if plan.spares_keys():
        return 0
    return min(4, min(map(plan.megabytes, plan.threads)) // (SHARE_MB * max(plan.shards, 1 if plan.is_full else 2)))


def choose_shares(plan, rng):
    """Returns the values of both options."""
    databases = sorted(set(rng.choices(DATABASES, k=most_shares(plan))))
    return {"db-reserved-memory": " ".join("%d:%d%%" % (db, 60 // len(databases)) for db in databases if rng.random() < 0.8),
            "db-maxmemory": " ".join("%d:90%%" % db for db in databases if rng.random() < 0.5)}


def switch_on(plan, may_add_step):
    """These choices have their own random numbers, so they change nothing else in the plan."""
    rng = random.Random("shares: %d" % plan.seed)
    if rng.random() >= SHARE:
        return
    plan.options.update({name: value for name, value in choose_shares(plan, rng).items() if value})
    plan.options["db-keep-memory"] = "0:45%" if plan.is_full and plan.keeps("ballast:") else "0:100%"
    if plan.options.get("herd-protect") == herds.RULE:
        plan.options["herd-protect"] = herds.RULE_BY_DATABASE
    if may_add_step and most_shares(plan) > 0 and rng.random() < CHANGES:
        plan.steps.insert(rng.randint(0, len(plan.steps)), plan.steps[0]._replace(kind="change_shares", seed=rng.getrandbits(32)))
        plan.steps = [old._replace(number=number) for number, old in enumerate(plan.steps, 1)]


@step(DRILLS)
def change_shares(w):
    """Items move between the parts of each shard, perhaps during a change of the policy."""
    k, options = w.one(), choose_shares(w.plan, w.random)
    if w.random.random() < 0.5:
        options["maxmemory-policy"] = w.random.choice(["allkeys-adaptive", "allkeys-lru", "allkeys-arc"])
    w.say("  node %d gets %s" % (k, options))
    w.nodes.ask(k, "CONFIG", "SET", *(word for option in options.items() for word in option))
