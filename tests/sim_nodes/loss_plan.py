"""loss_plan.py - the plan of every sixteenth seed: a cluster that loses kept keys, and must set them aside."""
import random

import last_copies
import loss_steps  # noqa: F401
import steps
from plan import Plan


def is_about_losses(seed):
    return seed % 16 == 6


class LossPlan(Plan):
    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        self.options = {"maxmemory": "64mb", "keep": last_copies.KEEP, "standby": choose(["kept", "yes"])}
        if self.happens(0.3):
            del self.options["standby"]
        self.choose_policy()
        self.nodes, self.spares, self.sizes, self.arbiter = choose([3, 3, 4]), 0, {}, None
        self.threads = {k: choose([1, 2]) for k in range(1, self.nodes + 1)}
        self.state_files = self.save_files = self.has_faults = True
        self.has_journal = self.has_drills = self.is_full = self.evicts = False
        self.clients = ["last_copies"]
        self.steps = [self.step(number, kind) for number, kind in enumerate(self.random.sample(list(steps.LOSSES), 2), 1)]

    def choose_policy(self):
        """In half of the seeds, only the policy spares the client's keys. They have a replica only if it selects them."""
        rng = random.Random("loss policy: %d" % self.seed)
        if rng.random() < 0.5:
            self.options["maxmemory-policy"] = rng.choice(["noeviction", "volatile-lru"])
            self.options["keep"] = "other:*"
            if rng.random() < 0.6:
                del self.options["keep"]
