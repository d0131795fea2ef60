"""cluster.py - starts, stops and asks the simulated nodes. Node K runs on host K, and keeps its files in a folder."""
import base64
import concurrent.futures
import contextlib
import ctypes
import os
import pathlib
import random
import shutil
import signal
import subprocess

import disk
import world
from machine import ADDRESS, connect, now
from sentinel_history import Life
from workload import Client, Gone, PORT

MEMCACHE_PORT = 11211
CLIENT_PORT = PORT + 10000
SEEDS_MAX = 3
KEPT_LOST = 3  # the exit code of a node that could not hand over its kept keys
MODEL = 15  # the host of the model, see writes.py
SECRET_FILE = "secret"
NO_RANDOM_ADDRESSES = 0x40000  # for personality(2)
# jemalloc would give memory back by the real clock.
ENVIRONMENT = {"MALLOC_CONF": "narenas:1,dirty_decay_ms:-1,muzzy_decay_ms:-1", "TZ": "UTC0"}


class Cluster:
    def __init__(self, plan, folder, shared):
        """`shared` is the descriptor of the world."""
        self.plan, self.folder, self.shared = plan, folder, shared
        self.places = range(1, plan.nodes + plan.spares + 1)
        self.seeds = range(1, min(plan.nodes, SEEDS_MAX) + 1)
        self.processes = {}    # of each node that runs: its number in the world, and the real process
        self.stopping = set()  # the nodes that have got SIGTERM
        self.exits = []        # the node and the exit code of each process that has ended, and whether it was told to
        self.lives = []        # each process that was started
        self.has_replaced = False
        self.last_power_cut = 0
        self.model = None      # its process
        ctypes.CDLL(None).personality(NO_RANDOM_ADDRESSES)
        # A node dies with the thread that has started it, so that none is left if the driver is killed.
        self.parent = concurrent.futures.ThreadPoolExecutor(1)
        self.secrets = [0]  # the numbers of the keys in the cluster-secret-file
        self.write_secrets()
        if plan.has_journal:
            disk.prepare(folder)
        self.disk_rng = random.Random("disks: %d" % plan.seed)
        for k in self.places:
            self.repair_disk(k)

    def repair_disk(self, k):
        world.set_disk(k, 0, world.ns(self.plan.sync_time))

    def vote_file(self, k):
        return os.path.join(self.folder, "state.%d.votes" % k)

    def write_secrets(self):
        with open(os.open(os.path.join(self.folder, SECRET_FILE), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            file.writelines(base64.b64encode(b"%032d" % number) + b"\n" for number in self.secrets)

    def options(self, k):
        options = {"bind": ADDRESS % k, "port": PORT, "memcache-port": MEMCACHE_PORT, "io-uring": "no", "self-check": "yes",
                   "cluster-enabled": "yes", "cluster-seeds": " ".join(ADDRESS % seed for seed in self.seeds),
                   **self.plan.options_of(k)}
        if self.plan.has_journal:
            options = {name: value for name, value in options.items() if not name.startswith("cluster-")}
        if self.plan.state_files:
            options["cluster-config-file"] = "state.%d" % k
        if self.plan.save_files:
            options["save-file"] = "items.%d" % k
        return [word for name, value in options.items() for word in ("--" + name, str(value))]

    def log(self, k):
        return os.path.join(self.folder, "log.%d" % k)

    def start(self, k):
        for ending in ["", ".synced"] * (not self.plan.vote_files):
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.vote_file(k) + ending)
        self.processes[k] = self.launch(k, self.options(k))
        self.lives.append(Life(k, now()))

    def life_of(self, k):
        """Returns the index of the latest process of node K in `lives`."""
        return max(at for at, life in enumerate(self.lives) if life.node == k)

    def end_life(self, k):
        life = self.lives[self.life_of(k)]
        self.lives[self.life_of(k)] = life._replace(end=min(life.end, now()))

    def start_model(self):
        """Starts a single node that no step touches, and returns its address."""
        options = "--bind %s --port %d --memcache-port %d --io-uring no --threads 1 --maxmemory 64mb --herd-protect no"
        _, self.model = self.launch(MODEL, (options % (ADDRESS % MODEL, PORT, MEMCACHE_PORT)).split())
        return ADDRESS % MODEL

    def launch(self, k, options):
        number = world.new_process(k)
        sanitizers = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        with open(self.log(k), "ab") as log:
            process = self.parent.submit(
                subprocess.Popen, ["corrald", *options], executable=os.path.join(os.environ["CORRAL_SIM_FOLDER"], "node"),
                env={**ENVIRONMENT, **sanitizers, "CORRAL_WORLD": "%d:%d" % (self.shared, number),
                     "CORRAL_SHARDS": str(self.plan.shards)},
                cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[self.shared]).result()
        world.started(number, process.pid)
        return number, process

    def running(self):
        """Returns the nodes that have a process, including those that are frozen or stopping."""
        for k, (number, process) in list(self.processes.items()):
            if world.has_ended(number):
                self.exits.append((k, process.wait(), k in self.stopping))
                self.stopping.discard(k)
                del self.processes[k]
        return sorted(self.processes)

    def serving(self):
        return [k for k in self.running() if k not in self.stopping]

    def recipients(self, without):
        """Returns the nodes that can take the keys of these."""
        return set(self.serving()) - {*without, self.plan.arbiter}

    def still_stop(self, some):
        return any(k in some and k in self.stopping for k in self.running())

    def signal(self, k, number):
        if k in self.running():
            world.signal(self.processes[k][0], number)

    def stop(self, k):
        if k in self.serving():
            self.stopping.add(k)
            self.end_life(k)
            self.signal(k, signal.SIGTERM)

    def kill(self, k):
        if k in self.running():
            number, process = self.processes.pop(k)
            self.end_life(k)
            self.stopping.discard(k)
            process.kill()
            process.wait()
            world.killed(number)
            if self.disk_rng.random() < 0.7:  # the whole machine has crashed
                disk.lose_unsynced_votes(self.vote_file(k), self.disk_rng)

    def kill_all(self):
        for k in self.running():
            self.kill(k)
        if self.model is not None:
            self.model.kill()
            self.model.wait()

    def cut_power(self, k, rng):
        self.kill(k)
        world.cut_power(k)
        disk.cut_power(self.folder, rng)
        self.last_power_cut = now()

    def replace_machine(self, k):
        self.has_replaced = True
        for name in os.listdir(self.folder):
            if name.startswith(("state.%d" % k, "items.%d" % k)):
                (shutil.rmtree if name.endswith(".aside") else os.remove)(os.path.join(self.folder, name))

    @contextlib.contextmanager
    def unmounted(self, k):
        """Node K is down, and lacks its state file and its vote file meanwhile. It is killed before they return."""
        def files():
            return [path for path in pathlib.Path(self.folder).glob("state.%d*" % k) if path.is_file()]

        self.has_replaced = True
        contents = {path: path.read_bytes() for path in files()}
        for path in contents:
            path.unlink()
        yield
        self.kill(k)
        for path in files():
            path.unlink()
        for path, content in contents.items():
            path.write_bytes(content)

    def ask(self, k, *words, timeout=1, port=PORT):
        """Returns the reply of node K, or None after an error."""
        client = Client(0, [port], [ADDRESS % k], timeout)
        with contextlib.suppress(OSError, Gone), connect((ADDRESS % k, port), timeout) as client.socket:
            client.file = client.socket.makefile("rb")
            return client(*words)
        return None

    def fields(self, k, section, prefix):
        """Returns some fields of INFO without their prefix, or nothing if the node does not answer."""
        lines = (self.ask(k, "INFO", section) or "").split("\r\n")
        return dict(line[len(prefix):].split(":", 1) for line in lines if line.startswith(prefix))

    def figures(self, k):
        return self.fields(k, "cluster", "cluster_")

    def protection(self, k):
        return self.fields(k, "replication", "kept_")

    def node_at(self, address):
        return next((k for k in self.places if ADDRESS % k == address.partition(":")[0]), None)

    def standby_of(self, k):
        return self.node_at(self.protection(k).get("heir", ""))

    def ranges_in(self, text):
        """Returns the first slot, the last slot and the node of each range in a reply like that of CLUSTER NODES."""
        return [(int(span.partition("-")[0]), int(span.rpartition("-")[2]), self.node_at(words[1]))
                for words in map(str.split, text.splitlines()) for span in words[8:]]

    def holders(self, asked):
        """Returns the ranges that are served now, as far as this node knows."""
        return self.ranges_in(self.ask(asked, "CLUSTER", "HOLDERS") or "")

    def joint_node(self, asked=None):
        """Returns the node of slot 0, or None if the node that is asked knows none."""
        return next((k for first, _, k in self.holders(asked or self.serving()[0]) if first == 0), None)

    def have_met(self):
        """Returns true if all nodes are members of one cluster that serves. Keys may still be moving."""
        nodes = self.serving()
        return all(figures.get("state") == "ok" and figures["members_alive"] == str(len(nodes))
                   for figures in map(self.figures, nodes))

    def lack_majority(self):
        """Returns true if some node reaches no majority of the voters."""
        return any(0 < int(figures.get("seats", 0)) >= 2 * int(figures["seats_answering"])
                   for figures in map(self.figures, self.serving()))

    def lack_former_member(self):
        """Returns true if some node has run before, but does not serve now, or has lost its id."""
        return self.has_replaced or any(os.path.exists(self.log(k)) for k in set(self.places) - set(self.serving()))

    def serve_all(self):
        return sum(int(figures.get("granules_held", 0)) for figures in map(self.figures, self.serving())) >= 1024

    def is_settled(self, away=()):
        """Returns true if all nodes that are not `away` know each other, serve their shares, and move nothing."""
        if self.plan.has_journal:
            info = self.ask(1, "INFO", "persistence") or ""
            return "aof_last_write_status:ok" in info and "aof_rewrite_in_progress:0" in info
        nodes, held = [k for k in self.running() if k not in away], 0
        wanted = {"state": "ok", "members_alive": str(len(nodes)), "granules_moving": "0", "granules_pulling": "0"}
        for k in nodes:
            figures = self.figures(k)
            if any(figures.get(name) != value for name, value in wanted.items()):
                return False
            held += int(figures["granules_held"])
        return held == 1024 and not self.stopping.difference(away)
