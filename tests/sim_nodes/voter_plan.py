"""voter_plan.py - the plan of every eighth seed: a cluster with state files, in which a majority of the voters fails."""
import random

import bystanders
import steps
import voter_steps  # noqa: F401
from plan import KEPT, Plan


def is_about_voters(seed):
    return seed % 8 == 5


class VoterPlan(Plan):
    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        keep = {"keep": KEPT + " " + bystanders.KEEP}
        self.options = {"maxmemory": "64mb", **choose([{}, keep, {**keep, "standby": "kept"}, {**keep, "standby": "yes"}])}
        self.nodes = choose([3, 3, 3, 4, 6] if "keep" in self.options else [4, 5, 6])
        if "keep" in self.options and random.Random("voter policy: %d" % seed).random() < 0.3:
            del self.options["keep"]
            self.options["maxmemory-policy"] = "noeviction"
        self.spares, self.sizes, self.arbiter = 0, {}, None
        self.threads = dict.fromkeys(range(1, self.nodes + 1), 1)
        self.state_files = self.has_faults = True
        self.has_journal = self.has_drills = self.is_full = self.evicts = False
        self.clients = ["bystanders"] + ["values"] * self.happens(0.3)
        self.steps = [self.step(number, choose(list(steps.VOTERS))) for number in range(1, self.random.randint(2, 3) + 1)]
