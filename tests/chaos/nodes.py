"""nodes.py - runs each corrald in its own network namespace. A bridge connects them.

Node K has the address 10.9.0.K, and the clients have 10.9.0.254. Everything is inside the namespaces that `chaos` has
created for itself, and ends with them."""
import collections
import contextlib
import os
import signal
import subprocess

from machine import ADDRESS

SEATS = 3


def run(*command, text=None):
    subprocess.run(command, input=text, text=True, check=True, stdout=subprocess.DEVNULL)


class Nodes:
    def __init__(self, count, guests, binary, folder, options, clock, state_files):
        """`guests` is the number of nodes that can join in addition to `all`. If `clock` is a fast_clock.so, `step`
        can set the wall clocks."""
        self.all, self.places = range(1, count + 1), range(1, count + guests + 1)
        self.binary, self.folder, self.options, self.clock = binary, folder, options, clock
        self.state_files = state_files
        for k in self.places: # of an earlier run in this folder
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.state_file(k))
        self.processes, self.wanted = {}, set()  # the nodes that should be alive
        self.deaf = collections.Counter()        # (who, to whom): how many faults say so
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "name", "bridge", "type", "bridge")
        run("ip", "addr", "add", ADDRESS % 254 + "/24", "dev", "bridge")
        run("ip", "link", "set", "bridge", "up")
        for k in self.places:
            name = "node%d" % k
            run("ip", "netns", "add", name)
            run("ip", "link", "add", "name", name, "type", "veth", "peer", "name", "eth0", "netns", name)
            run("ip", "link", "set", name, "master", "bridge", "up")
            run("ip", "-n", name, "addr", "add", ADDRESS % k + "/24", "dev", "eth0")
            run("ip", "-n", name, "link", "set", "eth0", "up")
            run("ip", "-n", name, "link", "set", "lo", "up")
            self.filter(k, "table inet chaos { set deaf { type ipv4_addr; }\n"
                           "chain in { type filter hook input priority 0; ip saddr @deaf drop; }\n}\n")
        with open(os.path.join(folder, "secret"), "w") as secret:
            run("chmod", "600", secret.name)
            secret.write("Y2hhb3MgY2hhb3MgY2hhb3MgY2hhb3MgY2hhb3MgISE=\n")

    def filter(self, k, rules):
        run("ip", "netns", "exec", "node%d" % k, "nft", "-f", "-", text=rules)

    def start(self, k):
        log = open(self.log(k), "ab")
        state = self.state_file(k) if self.state_files else ""
        # LD_PRELOAD splits a path at spaces, and LD_LIBRARY_PATH does not.
        clock = {"LD_LIBRARY_PATH": os.path.dirname(self.clock),
                 "LD_PRELOAD": os.path.basename(self.clock) + " " + os.environ.get("LD_PRELOAD", ""),
                 "CLOCK_STEP_FILE": self.step_file(k)} if self.clock else {}
        # `ip` is replaced by corrald, so the pid is that of the node.
        self.processes[k] = subprocess.Popen(
            ["ip", "netns", "exec", "node%d" % k, self.binary, "--bind", ADDRESS % k, "--protected-mode", "no",
             "--threads", "1", "--self-check", "yes", "--maxmemory", "64mb", "--cluster-enabled", "yes",
             "--cluster-secret-file", os.path.join(self.folder, "secret"), "--cluster-announce-ip", ADDRESS % k,
             "--cluster-seeds", " ".join(ADDRESS % seat for seat in range(1, SEATS + 1)),
             "--cluster-config-file", state, "--consistency", "strict", "--cluster-drain-timeout", "20", *self.options],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, **clock})
        log.close()
        self.wanted.add(k)

    def state_file(self, k):
        return os.path.join(self.folder, "state%d" % k)

    def step_file(self, k):
        return os.path.join(self.folder, "step%d" % k)

    def step(self, k, seconds):
        """Sets the wall clock of the node ahead by so many seconds."""
        with open(self.step_file(k) + ".new", "w") as file:
            file.write("%d\n" % seconds)
        os.replace(file.name, self.step_file(k))

    def log(self, k):
        return os.path.join(self.folder, "node%d.log" % k)

    def signal(self, k, number):
        if number != signal.SIGSTOP and number != signal.SIGCONT:
            self.wanted.discard(k)
        if self.processes[k].poll() is None:
            self.processes[k].send_signal(number)

    def is_gone(self, k):
        return k not in self.processes or self.processes[k].poll() is not None

    def all_run(self):
        """Returns true if no node is stopped or about to stop, except that nodes which are not in `all` may be away."""
        return self.wanted.issuperset(self.all) and all(k in self.wanted or self.is_gone(k) for k in self.places)

    def died(self):
        """Returns the nodes that have ended by themselves."""
        return [k for k in sorted(self.wanted) if self.is_gone(k)]

    def hear(self, nodes, others, change):
        """Adds (1) or removes (-1) a fault that keeps `nodes` from getting packets of `others`."""
        for k in nodes:
            self.deaf.update({(k, other): change for other in others})
            mute = [ADDRESS % other for other in self.places if self.deaf[k, other] > 0]
            self.filter(k, "flush set inet chaos deaf\n" +
                        ("add element inet chaos deaf { %s }\n" % ", ".join(mute) if mute else ""))

    def stop(self):
        for process in self.processes.values():
            if process.poll() is None:
                process.kill()
        for process in self.processes.values():
            process.wait()
