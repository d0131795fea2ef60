"""standby_plan.py - the plan of every fourth seed: a cluster with `keep` and `standby`, whose nodes crash."""
import random

import accounts
import admins
import deleters
import illness_steps  # noqa: F401
import limits
import locks
import orders
import sentinels
import snapshots
import spans
import sessions
import shares
import steps
import time_steps
from loss_plan import LossPlan, is_about_losses
from machine import ADDRESS
from plan import KEPT, Plan
from voter_plan import VoterPlan, is_about_voters

# The clients that judge kept keys, and their shares of these seeds
CLIENTS = {"sessions": 0.8, "durables": 0.4, "jobs": 0.4, "locks": 0.4, "wholes": 0.2, "counters": 0.15, "fates": 0.15,
           "resting": 0.15, "values": 0.1, "giants": 0.1, "watches": 0.05, "groups": 0.05}
OPTIONS = ["pack", "near-copies", "cluster-transactions", "cluster-link-buffer", "notify-keyspace-events", "cluster-secret-file"]
MORE_STEPS = ["crash_in_move"] * 3 + ["crash_of_joint_node", "flapping_network", "set_clock"]


def plan_of(seed):
    kinds = (is_about_losses, LossPlan), (is_about_standbys, StandbyPlan), (is_about_voters, VoterPlan)
    plan = next((kind for is_about, kind in kinds if is_about(seed)), Plan)(seed)
    sentinels.switch_on(plan, may_add_step=type(plan) is Plan)
    time_steps.switch_on(plan, may_add_step=type(plan) in (Plan, StandbyPlan))
    snapshots.switch_on(plan)
    deleters.switch_on(plan, may_add_step=type(plan) is Plan)
    admins.switch_on(plan, may_add_step=type(plan) is Plan)
    limits.switch_on(plan)
    shares.switch_on(plan, may_add_step=type(plan) in (Plan, StandbyPlan))
    accounts.switch_on(plan)
    orders.switch_on(plan)
    spans.switch_on(plan, may_add_step=type(plan) is Plan)
    return plan


def is_about_standbys(seed):
    return seed % 4 == 3


class StandbyPlan(Plan):
    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        self.nodes, self.spares, self.sizes = choose([3, 3, 3, 4, 4, 5, 6]), 1, {}
        self.threads = {k: choose([1, 2]) for k in range(1, self.nodes + self.spares + 1)}
        self.choose_arbiter(4)
        self.state_files = self.has_faults = True
        self.save_files = self.has_journal = self.has_drills = self.evicts = False
        if self.happens(0.2):
            self.latency = 0.01
        self.options = {name: value for name, value in self.options.items() if name in OPTIONS}
        self.options.update({"maxmemory": "4mb" if self.is_full else "64mb", "standby": choose(["kept", "kept", "yes"]),
                             "keep": " ".join([KEPT, "durable:*", locks.KEEP, sessions.KEEP])})
        if self.happens(0.3):
            self.options["cluster-handover-rate"] = "1mb" if self.is_full else "64kb"
        if self.nodes >= 5 and self.happens(0.5):  # five voters, so that any two nodes may fail
            self.options["cluster-seeds"] = " ".join(ADDRESS % k for k in range(1, 6))
        self.clients = ["protection"] + ([name for name, share in CLIENTS.items() if self.happens(share)] or ["sessions"])
        self.clients += ["key_scans"] * (random.Random("standby scans: %d" % seed).random() < 0.2)
        kinds = [*steps.STANDBYS, *MORE_STEPS, *["crash_in_takeover"] * (2 if self.nodes > 3 else 0)]
        self.steps = [self.step(number, choose(kinds)) for number in range(1, self.random.randint(2, 4) + 1)]
        self.choose_writes()
        if not self.is_full and random.Random("standby policy: %d" % seed).random() < 0.3:
            del self.options["keep"]
            self.options["maxmemory-policy"] = "noeviction"
