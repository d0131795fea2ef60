"""plan.py - what a seed chooses: nodes, options, clients and steps.

Each seed switches on only some of the features and kinds of steps. A run with few of them reaches states that a run with
all of them never does."""
import collections
import random

import batch_herds
import copies
import flush_steps
import herds
import journal_steps
import pipelines
import steps
import writes
from clients import SPECIAL, WORKLOADS
from cluster import SECRET_FILE

# `pause` is the time before the step. `seed` determines the choices that depend on which nodes run at that moment.
Step = collections.namedtuple("Step", "number kind pause length seed")

# Each option is set in this share of the seeds, to one of these values.
OPTIONS = {
    "standby": (0.3, ["yes"]),
    "pack": (0.2, ["yes", "no"]),
    "near-copies": (0.1, [0, 2]),
    "herd-protect": (0.15, ["no"]),
    "cluster-transactions": (0.2, ["together", "split"]),
    "cluster-handover-rate": (0.3, ["64kb", "1mb"]),
    "cluster-link-buffer": (0.1, ["64kb"]),
    "cluster-calls-max": (0.05, [16]),
    "cluster-secret-file": (0.15, [SECRET_FILE]),
    "notify-keyspace-events": (0.1, ["KEA"]),
}
KEPT = "plain:* {near}* far* pair:* value:* whole:* fate:kept:* resting:* watched:* listed:* giant:* quit:* order:kept:*"
LONE_FAULTS = 0.6  # the share of the suitable seeds that end with the step `lone_fault`
VOLATILE = 0.15  # the share of the seeds without another policy that have a volatile- one
ARBITERS = 0.15  # the share of the larger clusters in which a voter has the weight 0
# With appendonly: the clients whose keys are all kept
JOURNAL_CLIENTS = ["values", "counters", "wholes", "resting", "watches", "giants"]
# This share of the seeds with these clients gets more of these steps, because the clients check what happens during them.
SUITED_STEPS = {
    "counters": (0.5, ["shrink"]),
    "groups": (0.9, ["busy"] * 3),
    "giants": (0.5, ["restart"]),
    "key_scans": (0.8, [flush_steps.slow_join.__name__, "restart"]),
    "copies": (0.5, ["restart"]),
}


class Plan:
    def __init__(self, seed):
        self.seed, self.random = seed, random.Random(seed)
        choose = self.random.choice
        self.options = {name: choose(values) for name, (share, values) in OPTIONS.items() if self.happens(share)}
        self.choose_clients()
        self.herds, self.forms = herds.features_of(seed), batch_herds.forms_of(seed)
        self.has_drills = "standby" in self.options and "resting" in self.clients
        self.nodes = choose([3, 4, 4, 5] if self.has_drills else [1, 2, 2, 3, 3, 3, 4, 4, 5])
        self.spares = choose([1, 2] if self.has_drills else [0, 1, 2])
        self.state_files = self.happens(0.8)
        self.save_files = self.state_files and self.happens(0.4)
        self.zones = choose([0, 0, 2, 3])
        self.choose_memory()
        self.threads = {k: choose([1, 2]) for k in range(1, self.nodes + self.spares + 1)}
        self.choose_machine()
        self.choose_sizes()
        # 0: as the node chooses. Each shard needs 1 MB.
        self.shards = random.Random("shards: %d" % seed).choice([0, 2 if self.is_full else 8])
        self.has_faults = self.happens(0.6)
        kinds = self.some_of(steps.PLANNED, 0.5) + (self.some_of(steps.FAULTS, 0.3) * 2 if self.has_faults else [])
        kinds += self.suit_clients() + self.suit_resting()
        if self.has_faults and self.nodes >= 4 and self.happens(0.25):  # only then, several nodes can be without a majority
            kinds += ["no_majority"] * 2
        if "cluster-secret-file" in self.options:
            if seed % 3 == 0:
                self.options["cluster-links"] = "clear"
            kinds.append("change_secret")
        self.steps = [self.step(number, choose(kinds)) for number in range(1, self.random.randint(3, 8) + 1)]
        if "values" not in self.clients and any(step.kind == "no_majority" for step in self.steps):
            self.clients.append("values")  # they notice requests that hang
        self.has_journal, self.tight_limits, self.uptimes = False, False, {}
        self.choose_disks()
        if self.nodes == 1 and self.happens(0.7):
            self.choose_journal()
        self.choose_arbiter(3)
        self.choose_lone_fault()
        pipelines.switch_on(self)

    def happens(self, share):
        return self.random.random() < share

    def some_of(self, names, share):
        return [name for name in names if self.happens(share)] or [self.random.choice(list(names))]

    def choose_clients(self):
        """The clients for values have the most variants, and only those with resting keys check second copies."""
        self.clients = self.some_of([name for name in WORKLOADS if name not in SPECIAL], 0.12)
        for name, share in ("values", 0.3), ("resting", 0.4 * ("standby" in self.options)):
            if name not in self.clients and self.happens(share):
                self.clients.append(name)

    def choose_memory(self):
        self.is_full = self.happens(0.5)
        self.options["maxmemory"] = "4mb" if self.is_full else "64mb"
        refusals = 4 if "wholes" in self.clients else 1  # they check what a refused request leaves behind
        how = self.random.choice(["evict", "keep", "keep", "keep ballast"] + ["noeviction"] * refusals)
        if how.startswith("keep"):
            self.options["keep"] = KEPT + " ballast:*" * (how == "keep ballast")
            if "standby" in self.options and self.happens(0.5):
                self.options["standby"] = "kept"
        elif how == "noeviction":
            self.options["maxmemory-policy"] = "noeviction"
        if self.is_full and self.options.get("cluster-handover-rate") == "64kb":
            self.options["cluster-handover-rate"] = "512kb"  # otherwise each planned stop takes a minute
        self.evicts = self.is_full and how == "evict"
        rng = random.Random("policy: %d" % self.seed)
        if self.is_full and rng.random() < 0.3:  # the other seeds have the default, allkeys-adaptive
            self.options.setdefault("maxmemory-policy", rng.choice(["allkeys-s3fifo", "allkeys-lru"]))
        if rng.random() < VOLATILE:
            self.options.setdefault("maxmemory-policy", rng.choice(["volatile-lru", "volatile-ttl"]))

    def kept_words(self):
        """Without the option, noeviction keeps all keys. But the clients `rules` set it."""
        keeps_all = self.options.get("maxmemory-policy") == "noeviction" and "rules" not in self.clients
        return self.options.get("keep", "*" * keeps_all).split()

    def keeps(self, key):
        return any(key.startswith(word[:-1]) for word in self.kept_words())

    def spares_keys(self):
        """Returns true if the policy leaves some keys or all of them alone, whatever their names."""
        return not self.options.get("maxmemory-policy", "allkeys-").startswith("allkeys-")

    def may_spare(self, key):
        """Returns true if a read of this key must fail while its node cannot be reached."""
        return self.keeps(key) or self.spares_keys()

    def may_evict(self, key):
        return self.is_full and not self.keeps(key) and self.options.get("maxmemory-policy") != "noeviction"

    def choose_sizes(self):
        """`sizes` has the options of the nodes that differ from the others."""
        self.sizes = {}
        if self.happens(0.25):
            for k in self.threads:
                self.sizes[k] = {"weight": self.random.choice([30, 100, 300])}
                if self.is_full:
                    self.sizes[k]["maxmemory"] = "%dmb" % self.random.choice([3, 4, 6])

    def choose_arbiter(self, nodes_needed):
        """An arbiter is one of the first voters, and has the weight 0."""
        rng = random.Random("arbiter: %d" % self.seed)
        self.arbiter = rng.randint(1, 3) if rng.random() < ARBITERS and self.nodes >= nodes_needed else None

    def choose_lone_fault(self):
        rng = random.Random("lone fault: %d" % self.seed)
        if self.nodes >= 3 and self.state_files and self.has_faults and rng.random() < LONE_FAULTS:
            self.clients.append("impatient")
            self.steps.append(self.steps[-1]._replace(number=len(self.steps) + 1, kind="lone_fault", seed=rng.random()))

    def delays_cache(self):
        """Returns true if a failed node may hold up requests for keys that `keep` does not name (README.md)."""
        return self.options.get("standby") == "yes" or "cluster-calls-max" in self.options or self.spares_keys()

    def sizes_of(self, k):
        return {**self.sizes.get(k, {}), **({"weight": 0} if k == self.arbiter else {})}

    def megabytes(self, k):
        return int(self.options_of(k)["maxmemory"].removesuffix("mb"))

    def suit_clients(self):
        """Sets the options without which some clients would seldom check anything. Returns more kinds of steps."""
        if "herds" in self.clients and self.happens(0.6):
            self.options["herd-protect"] = herds.RULE
        if "news" in self.clients and self.happens(0.7):
            self.options["notify-keyspace-events"] = "KEA"
        if "copies" in self.clients:
            self.options["max-age"] = copies.RULE
        suited = [SUITED_STEPS[name] for name in self.clients if name in SUITED_STEPS]
        return [kind for share, kinds in suited if self.happens(share) for kind in kinds * 2]

    def suit_resting(self):
        if "resting" not in self.clients:
            return []
        if self.has_drills:
            # The keys of most other clients change all the time, so the nodes would never report 100 %.
            self.options["standby"] = "yes" if self.clients == ["resting"] and not self.is_full else "resting:*"
            if self.happens(0.4):  # nodes then ask each other less often, so what they know is older
                self.options["cluster-lease-ms"] = 5000
            return ["covered_crash"] * 4 + ["visit"] * 3
        self.save_files = self.state_files
        return ["restart_all"]

    def choose_journal(self):
        """Turns the plan into one for a single node with appendonly, which is in no cluster."""
        choose = self.random.choice
        self.has_journal, self.sync_time = True, choose([0.0005, 0.005, 0.03])
        self.spares, self.threads, self.sizes = 0, {1: choose([1, 2, 2])}, {}
        self.state_files = self.evicts = self.has_drills = False
        self.save_files = self.happens(0.5)
        self.options = {name: value for name, value in self.options.items() if name in ("maxmemory", "pack")}
        self.options.update({"appendonly": "yes", "appendfsync": choose(["always", "always", "everysec", "no"]),
                             "keep": KEPT + " durable:*" + choose(["", "", " ballast:*"]),
                             "auto-aof-rewrite-min-size": choose(["20kb", "200kb", "64mb"])})
        self.clients = ["durables"] + self.some_of(JOURNAL_CLIENTS, 0.2)
        kinds = self.some_of(journal_steps.SINGLE, 0.5) + [choose(["kills", "power_cuts"])] * 3
        if self.options["appendfsync"] != "always":
            kinds = [kind for kind in kinds if kind != "broken_disk"]
            if "power_cuts" in kinds:  # the other judges allow no old values
                self.clients = ["durables"]
        self.steps = [self.step(number, choose(kinds)) for number in range(1, self.random.randint(3, 8) + 1)]
        if self.options["appendfsync"] == "always" or "power_cuts" not in kinds:
            self.choose_writes()

    def choose_writes(self):
        if self.happens(0.5):
            self.clients.append("writes")
            self.options["keep"] += " " + writes.KEEP

    def choose_disks(self):
        """Without `vote_files`, each node loses its votes before it starts."""
        rng = random.Random("votes: %d" % self.seed)
        self.sync_time, self.vote_files = rng.choice([0, 0.0005, 0.005, 0.03]), rng.random() < 0.85

    def choose_machine(self):
        """These choices have their own random numbers, so that a change of the plans does not change the scenarios."""
        choose = random.Random("server: %d" % self.seed).choice
        self.latency = choose([0, 0, 0.0004, 0.002])  # in addition to 0.1 ms
        self.preempt_one_in, self.preempt_max = choose([(0, 0), (64, 0.0002), (64, 0.005), (1024, 0.03)])
        self.socket_buffer = choose([16, 256, 4096]) * 1024

    def step(self, number, kind):
        pause = self.random.choice([0.05, 1, 3]) * self.random.random()
        length = self.random.choice([0.1, 1, 4, 4, 15]) * self.random.uniform(0.5, 1)
        return Step(number, kind, round(pause, 3), round(length, 3), self.random.getrandbits(32))

    def options_of(self, k):
        zone = {"zone": "zone%d" % (k % self.zones)} if self.zones else {}
        return {**self.options, **zone, **self.sizes_of(k), "threads": self.threads[k]}

    def describe(self):
        files = ["state files"] * self.state_files + ["save-files"] * self.save_files + ["full"] * self.is_full
        files += ["no vote files"] * (self.state_files and not self.vote_files) + ["tight limits"] * self.tight_limits
        far = ["a latency of %g ms" % (1000 * self.latency)] * (self.latency > 0)
        return "\n".join([
            "nodes:   %s" % ", ".join(["%d and %d more" % (self.nodes, self.spares), "%d zones" % self.zones, *files, *far]),
            "workers: %s%s" % (" ".join(map(str, self.threads.values())), ", %d shards" % self.shards * (self.shards > 0)),
            *("node %d:  %s" % (k, self.sizes_of(k)) for k in self.threads if self.sizes_of(k)),
            *["uptimes: %s" % " ".join("%.3f" % seconds for seconds in self.uptimes.values())] * bool(self.uptimes),
            "options: %s" % " ".join("--%s '%s'" % option for option in self.options.items()),
            "clients: %s" % ",".join(self.clients),
            *["herds:   %s" % ", ".join(self.herds)] * ("herds" in self.clients),
            *["forms:   reads: %s; stores: %s" % tuple(map(", ".join, self.forms))] * bool({"herds", "copies"} & {*self.clients}),
            *("step %2d: after %.3f s, %s (%.3f s)" % (s.number, s.pause, s.kind, s.length) for s in self.steps)])
