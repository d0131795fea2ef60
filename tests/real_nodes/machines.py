"""machines.py - real nodes, each in a network namespace of its own. See README.md."""
import binascii
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib import waiting  # noqa: E402
from lib.client import Client  # noqa: E402
from lib.process import Process, flags  # noqa: E402
from lib.resp import info_fields  # noqa: E402
from lib.servers import BIN, agree  # noqa: E402

ADDRESS, PORT = "10.77.0.%d", 6379
MACHINES = 6


def run(*words):
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE, text=True).stdout


def isolate():
    """Starts this script again in new namespaces, and builds the network there. The kernel ends all processes and removes
    all devices when the script ends."""
    if os.getpid() != 1:
        user = ["--map-root-user"] * (os.getuid() != 0)
        os.execvp("unshare", ["unshare", *user, "--net", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child",
                              sys.executable, *sys.argv])
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    run("mount", "-t", "tmpfs", "none", "/run")
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "name", "switch", "up", "type", "bridge")
    run("ip", "address", "add", ADDRESS % 254 + "/24", "dev", "switch")
    for k in range(1, MACHINES + 1):
        run("ip", "netns", "add", "node%d" % k)
        run("ip", "link", "add", "name", "port%d" % k, "master", "switch", "up", "type", "veth",
            "peer", "name", "eth0", "netns", "node%d" % k)
        run("ip", "-n", "node%d" % k, "address", "add", ADDRESS % k + "/24", "dev", "eth0")
        for device in "lo", "eth0":
            run("ip", "-n", "node%d" % k, "link", "set", device, "up")


def until(what, condition, seconds=90, pause=0.1):
    return waiting.until(what, condition, seconds, pause)


def start_on(k, home, *command):
    """Machine 0 is that of the script."""
    return Process(*command, prefix=["ip", "netns", "exec", "node%d" % k] * (k > 0), home=home).start(wait=False)


def slot_of(key):
    return binascii.crc_hqx(key.encode(), 0) % 16384


class Error(str):
    """An error reply, or the reason why there is no reply."""


class Connection:
    def __init__(self, k, timeout, port=PORT):
        self.address, self.timeout, self.client = (ADDRESS % k, port), timeout, None

    def pipeline(self, requests):
        """Returns one reply for each request. Connects again if the last call has failed."""
        replies = []
        try:
            if self.client is None:
                self.client = Client(self.address, self.timeout, text=True)
                self.client.decoder.error = lambda text: Error(text.decode())
            self.client.send(*requests)
            for _ in requests:
                replies += self.client.receive(1)
        except OSError as error:
            self.close()
            replies += [Error(error)] * (len(requests) - len(replies))
        return replies

    def close(self):
        if self.client is not None:
            self.client.close()
        self.client = None


class Cluster:
    """Node K runs on machine K. The block of `with` ends all nodes, and keeps their files only after a failure."""

    def __init__(self, count, options):
        self.places, self.options, self.processes = range(1, count + 1), options, {}
        self.folder = Path(tempfile.mkdtemp(prefix="corral-nodes."))
        run(BIN + "/corral", "keygen", self.folder / "secret")
        for k in self.places:
            self.directory(k).mkdir(parents=True)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for k in list(self.processes):
            self.kill(k)
        for directory in filter(os.path.ismount, map(self.directory, self.places)):
            run("umount", directory)
        if failure is None:
            shutil.rmtree(self.folder)
        else:
            print("The logs of the nodes are in %s" % self.folder, flush=True)

    def directory(self, k):
        return self.folder / str(k) / "data"

    # ---- processes ----

    def start(self, k, programs=BIN):
        options = {"bind": ADDRESS % k, "protected-mode": "no", "threads": 1, "maxmemory": "64mb", "dir": self.directory(k),
                   "cluster-enabled": "yes", "cluster-config-file": self.directory(k) / "state",
                   "cluster-secret-file": self.folder / "secret", "cluster-seeds": " ".join(ADDRESS % seed for seed in (1, 2, 3)),
                   **self.options}
        self.processes[k] = start_on(k, self.folder / str(k), programs + "/corrald", *flags(options))

    def start_all(self, programs=BIN):
        for k in self.places:
            self.start(k, programs)
        self.until_protected()

    def stop(self, k):
        code = self.processes[k].stop(150)
        del self.processes[k]
        assert code == 0, "the planned stop of node %d has exited with %d" % (k, code)

    def kill(self, k):
        self.processes.pop(k).close()

    # ---- faults ----

    def freeze(self, k, seconds):
        self.processes[k].freeze()
        time.sleep(seconds)
        self.processes[k].resume()

    @contextlib.contextmanager
    def losing_packets(self, k, percent):
        """Machine K loses this share of the packets that it sends or receives."""
        match = "" if percent == 100 else "numgen random mod 100 < %d" % percent
        chains = "".join("chain %s { type filter hook %s priority 0; %s drop; }; " % (hook, hook, match)
                         for hook in ("input", "output"))
        run("ip", "netns", "exec", "node%d" % k, "nft", "table inet loss { %s}" % chains)
        try:
            yield
        finally:
            run("ip", "netns", "exec", "node%d" % k, "nft", "delete table inet loss")

    # ---- questions ----

    def ask(self, k, *words):
        with contextlib.closing(Connection(k, 2)) as connection:
            return connection.pipeline([words])[0]

    def info(self, k):
        return info_fields(self.ask(k, "INFO", "all"))

    def homes(self):
        """Returns for each slot the node to which a cluster client would send it."""
        ranges = self.ask(min(self.processes), "CLUSTER", "SLOTS")
        return {slot: int(node[0].rpartition(".")[2]) for first, last, node, *_ in ranges for slot in range(first, last + 1)}

    def is_settled(self):
        return agree([self.info(k) for k in self.processes])

    def is_protected(self):
        return self.is_settled() and all(
            info.get("kept_unprotected_reason") in ("none", "standby-off") and info["cluster_seats_vouching"] == "3"
            for info in map(self.info, self.processes))

    def until_settled(self):
        until("the nodes agree", self.is_settled)

    def until_protected(self):
        until("all voters vouch, and all replicas are complete", self.is_protected)
