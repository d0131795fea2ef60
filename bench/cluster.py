#!/usr/bin/env python3
"""cluster.py - measures how fast a cluster detects failures, forwards requests and changes, compared with serf and redis.

    bench/cluster.py                 everything, writes obj/reports/cluster.md (about 25 minutes; as root)
    bench/cluster.py detect idle     only these, prints only: detect, writable, idle, forward, hot, copies, change
    BENCH_QUICK=1 bench/cluster.py   fewer trials, prints only

    BENCH_TRIALS   how often each kind of death is tried  (10; quick 3; serf and redis: 3; quick 1)
    BENCH_NODES    nodes of `detect`                      (16)
    BENCH_BIN      where corrald and corral-load are      (bin)

Rules:
(1) Each node of `detect` and `idle` has its own network namespace. One bridge connects them. All are removed at the end.
(2) "All know" is the time of the last log line in which one of the other nodes reports the event.
(3) The script only ends processes that it has started.
(4) Each wait has a timeout.
(5) `forward` also measures twemproxy if it is installed (the Debian package is nutcracker).
"""
import collections
import datetime
import itertools
import json
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
BIN = os.environ.get("BENCH_BIN", "bin")
QUICK = os.environ.get("BENCH_QUICK") == "1"
TRIALS = int(os.environ.get("BENCH_TRIALS", "3" if QUICK else "10"))
ANCHOR_TRIALS = 1 if QUICK else 3
NODES = int(os.environ.get("BENCH_NODES", "16"))
REPORT = "obj/reports/cluster.md"
EXPERIMENTS = ["detect", "writable", "idle", "forward", "hot", "copies", "change"]
TAG = "cb%d" % (os.getpid() % 100000)
NET = "10.%d.%d" % (random.randint(100, 200), random.randint(1, 250))
LOCAL_PORT = 18000 + os.getpid() % 500 * 20

started = []
lines = []


def say(text=""):
    print(text, flush=True)
    lines.append(text)


def note(text):
    print("cluster.py: " + text, file=sys.stderr, flush=True)


def call(*words, check=True):
    return subprocess.run(words, check=check, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True).stdout


def call_with(text, *words):
    subprocess.run(words, input=text, check=True, stdout=subprocess.DEVNULL, text=True)


def spawn(words, log, ns=None):
    if ns is not None:
        words = ["ip", "netns", "exec", ns] + words
    with open(log, "ab") as out:
        process = subprocess.Popen(words, stdout=out, stderr=out, stdin=subprocess.DEVNULL)
    started.append(process)
    return process


def stop(process, how=signal.SIGTERM):
    if process.poll() is None:
        process.send_signal(how)
    try:
        process.wait(20)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    if process in started:
        started.remove(process)


def until(what, ready, seconds=60.0):
    end = time.time() + seconds
    while time.time() < end:
        got = ready()
        if got:
            return got
        time.sleep(0.02)
    raise SystemExit("cluster.py: never came true: " + what)


def quantile(values, q):
    values = sorted(values)
    return values[min(len(values) - 1, int(q * len(values)))]


# ---- machines -------------------------------------------------------------------------------------------

class Net:
    """Network namespaces 1 .. n on a bridge. Namespace k has the address NET.k."""

    made = 0

    def __init__(self, n):
        self.n = n
        # Each bridge has its own name, because the kernel needs some time to remove an old one.
        self.tag = TAG + "abcdefgh"[Net.made]
        Net.made += 1
        call("ip", "link", "add", self.tag, "type", "bridge")
        call("ip", "link", "set", self.tag, "up")
        for k in range(1, n + 1):
            call("ip", "netns", "add", self.ns(k))
            call("ip", "link", "add", self.port(k), "type", "veth", "peer", "name", "eth0", "netns", self.ns(k))
            call("ip", "link", "set", self.port(k), "master", self.tag, "up")
            call("ip", "-n", self.ns(k), "addr", "add", "%s.%d/24" % (NET, k), "dev", "eth0")
            call("ip", "-n", self.ns(k), "link", "set", "eth0", "up")
            call("ip", "-n", self.ns(k), "link", "set", "lo", "up")

    def ns(self, k):
        return "%s-%d" % (self.tag, k)

    def port(self, k):
        return "%s.%d" % (self.tag, k)

    def plug(self, k, up):
        call("ip", "link", "set", self.port(k), "up" if up else "down")

    def sent(self, k):
        """Returns how many bytes namespace k has sent, which is what its port on the bridge has received."""
        with open("/sys/class/net/%s/statistics/rx_bytes" % self.port(k)) as f:
            return int(f.read())

    def close(self):
        for k in range(1, self.n + 1):
            call("ip", "netns", "del", self.ns(k), check=False)
        call("ip", "link", "del", self.tag, check=False)


# ---- Corral -----------------------------------------------------------------------------------------------

class Corral:
    name = "Corral"

    def __init__(self, net, folder):
        self.net = net
        self.folder = folder
        self.secret = os.path.join(folder, "secret")
        with open(self.secret, "w") as f:
            f.write(call("openssl", "rand", "-base64", "32"))
        self.processes = {}
        for k in range(1, net.n + 1):
            self.start(k)
        until("all nodes see each other", lambda: all(self.members(k) == net.n for k in self.processes))

    def log(self, k):
        return os.path.join(self.folder, "corral.%d" % k)

    def start(self, k):
        address = "%s.%d" % (NET, k)
        self.processes[k] = spawn(
            [BIN + "/corrald", "--bind", address, "--protected-mode", "no", "--threads", "1", "--maxmemory", "64mb",
             "--cluster-enabled", "yes", "--cluster-secret-file", self.secret, "--cluster-seeds",
             " ".join("%s.%d" % (NET, i) for i in (1, 2, 3)), "--cluster-announce-ip", address, ], self.log(k), self.net.ns(k))

    def info(self, k, field):
        address = "%s.%d" % (NET, k)
        text = call("ip", "netns", "exec", self.net.ns(k), "redis-cli", "-h", address, "INFO", "cluster", check=False)
        found = re.search(r"^cluster_%s:(\d+)" % field, text, re.M)
        return int(found.group(1)) if found else -1

    def members(self, k):
        return self.info(k, "members_alive")

    def told_dead(self, k, dead, since):
        """Returns the Unix time when node k reported the failure of `dead`, or None if it has not."""
        with open(self.log(k), errors="replace") as f:
            for line in f:
                if "event=member_failed" in line and " addr=%s.%d:" % (NET, dead) in line:
                    at = datetime.datetime.strptime(line.split()[0], "%Y-%m-%dT%H:%M:%S.%fZ")
                    at = at.replace(tzinfo=datetime.timezone.utc).timestamp()
                    if at >= since:
                        return at
        return None

    def back(self, k):
        until("node %d is back" % k, lambda: all(self.members(i) == self.net.n for i in self.processes))

    def close(self):
        for process in self.processes.values():
            stop(process, signal.SIGKILL)


# ---- serf -------------------------------------------------------------------------------------------------

class Serf:
    name = "serf"

    def __init__(self, net, folder):
        self.net = net
        self.folder = folder
        self.handler = os.path.join(folder, "handler")
        with open(self.handler, "w") as f:
            f.write('#!/bin/sh\nnow=$(date +%s.%N)\nwhile read name rest; do echo "$now $SERF_EVENT $name"; done '
                    '>>"$1"\n')
        os.chmod(self.handler, 0o755)
        self.processes = {}
        for k in range(1, net.n + 1):
            self.start(k)
        until("all agents see each other", lambda: all(self.members(k) == net.n for k in self.processes), 120)

    def events(self, k):
        return os.path.join(self.folder, "serf.events.%d" % k)

    def start(self, k):
        address = "%s.%d" % (NET, k)
        words = ["serf", "agent", "-node=n%d" % k, "-bind=" + address, "-rpc-addr=%s:7373" % address,
                 "-event-handler=%s %s" % (self.handler, self.events(k))]
        if k > 1:
            words.append("-retry-join=%s.1" % NET)
        self.processes[k] = spawn(words, os.path.join(self.folder, "serf.%d" % k), self.net.ns(k))

    def members(self, k):
        text = call("ip", "netns", "exec", self.net.ns(k), "serf", "members", "-status=alive",
                    "-rpc-addr=%s.%d:7373" % (NET, k), check=False)
        return text.count("alive")

    def told_dead(self, k, dead, since):
        if not os.path.exists(self.events(k)):
            return None
        with open(self.events(k)) as f:
            for line in f:
                at, event, name = line.split()[:3]
                if event == "member-failed" and name == "n%d" % dead and float(at) >= since:
                    return float(at)
        return None

    def back(self, k):
        until("agent %d is back" % k, lambda: all(self.members(i) == self.net.n for i in self.processes), 180)

    def close(self):
        for process in self.processes.values():
            stop(process, signal.SIGKILL)


# ---- redis ------------------------------------------------------------------------------------------------

class RedisCluster:
    """Three masters and three replicas on loopback with the default node timeout. redis recommends this as the smallest cluster."""
    name = "redis"

    def __init__(self, folder):
        self.folder = folder
        self.ports = [17000 + os.getpid() % 1000 * 10 + i for i in range(6)]
        self.processes = {}
        for port in self.ports:
            home = os.path.join(folder, "redis.%d" % port)
            os.makedirs(home)
            self.start(port)
        until("redis answers", lambda: all("PONG" in self.cli(p, "PING") for p in self.ports))
        call("redis-cli", "--cluster", "create", *["127.0.0.1:%d" % p for p in self.ports], "--cluster-replicas",
             "1", "--cluster-yes")
        self.whole()

    def whole(self):
        """Waits until all nodes see that all slots are served, and each replica has the data of its master."""
        def is_whole():
            roles = [self.cli(p, "INFO", "replication") for p in self.ports]
            return (all("cluster_state:ok" in self.cli(p, "CLUSTER", "INFO") and
                        "fail" not in self.cli(p, "CLUSTER", "NODES") for p in self.ports) and
                    sum("role:master" in r for r in roles) == 3 and
                    sum("master_link_status:up" in r for r in roles) == 3)
        until("redis's cluster is whole", is_whole, 120)

    def start(self, port):
        home = os.path.join(self.folder, "redis.%d" % port)
        self.processes[port] = spawn(["redis-server", "--port", str(port), "--cluster-enabled", "yes", "--dir", home,
                                      "--save", "", "--bind", "127.0.0.1"], home + "/log")

    def cli(self, port, *words):
        return call("timeout", "2", "redis-cli", "-p", str(port), *words, check=False)

    def death(self, how):
        """Returns the seconds until all other nodes report the failure, and until the keys can be written again."""
        nodes = self.cli(self.ports[0], "CLUSTER", "NODES").splitlines()
        masters = [int(re.search(r":(\d+)@", n).group(1)) for n in nodes if "master" in n and "fail" not in n]
        victim = random.choice(masters)
        line = next(n for n in nodes if ":%d@" % victim in n)
        note("redis: node %d dies" % victim)
        slot = int(re.split("[- ]", line.split()[8])[0])
        key = next("k%d" % i for i in range(10 ** 6) if self.slot("k%d" % i) == slot)
        others = [p for p in self.ports if p != victim]
        began = time.time()
        self.processes[victim].send_signal(how)
        known = writable = None
        while known is None or writable is None:
            if time.time() - began > 90:
                raise SystemExit("cluster.py: redis did not notice")
            if known is None and all(re.search(r":%d@\S+ \S*\bfail\b(?!\?)" % victim, self.cli(p, "CLUSTER", "NODES"))
                                     for p in others):
                known = time.time() - began
            if writable is None and "OK" in call("timeout", "2", "redis-cli", "-c", "-p", str(others[0]), "SET", key,
                                                 "x", check=False):
                writable = time.time() - began
        if how == signal.SIGSTOP:
            self.processes[victim].send_signal(signal.SIGCONT)
        else:
            stop(self.processes[victim])
            self.start(victim)
        self.whole()
        return known, writable

    @staticmethod
    def slot(key):
        crc = 0
        for byte in key.encode():
            crc ^= byte << 8
            for _ in range(8):
                crc = (crc << 1 ^ 0x1021 if crc & 0x8000 else crc << 1) & 0xffff
        return crc % 16384

    def close(self):
        for process in self.processes.values():
            process.send_signal(signal.SIGCONT)
            stop(process, signal.SIGKILL)


# ---- detect -----------------------------------------------------------------------------------------------

def deaths(system, kind, trials):
    """Returns for each trial the seconds until the first and until the last of the other nodes knew about the failure."""
    first, last = [], []
    for trial in range(trials):
        victim = random.randint(2, system.net.n)
        others = [k for k in system.processes if k != victim]
        time.sleep(1 + random.random())
        began = time.time()
        if kind == "kill -9":
            os.kill(child_of(system.processes[victim]), signal.SIGKILL)
        else:
            system.net.plug(victim, False)
        told = until("death %d of %s is known" % (trial, system.name), lambda: all_told(system, others, victim, began))
        first.append(min(told) - began)
        last.append(max(told) - began)
        note("%s, %s: all know after %.3f s" % (system.name, kind, last[-1]))
        if kind == "kill -9":
            stop(system.processes[victim], signal.SIGKILL)
            system.start(victim)
        else:
            system.net.plug(victim, True)
        system.back(victim)
    return first, last


def all_told(system, others, victim, since):
    told = [system.told_dead(k, victim, since) for k in others]
    return None if None in told else told


def child_of(process):
    """Returns the process id of the program. `ip netns exec` replaces itself by the program, so the id is the same."""
    return process.pid


def detect(folder):
    say("## How soon the nodes notice a failure")
    say()
    say("Seconds until the first, and until all other nodes know about it. There are %d nodes, each in its own network "
        "namespace. With `kill -9`, the process ends, and its machine tells the others. With `death`, the machine loses "
        "its network." % NODES)
    say()
    say("| system | what happens | trials | first, median | all, median | all, worst |")
    say("|---|---|---|---|---|---|")
    for System in (Corral, Serf):
        if System is Serf and not shutil.which("serf"):
            say("| serf | not installed | | | | |")
            continue
        net = Net(NODES)
        try:
            system = System(net, folder)
            for kind in ("kill -9", "death"):
                trials = TRIALS if System is Corral else ANCHOR_TRIALS
                first, last = deaths(system, kind, trials)
                say("| %s | %s | %d | %.3f | %.3f | %.3f |" % (system.name, kind, trials, statistics.median(first),
                                                            statistics.median(last), max(last)))
            system.close()
        finally:
            net.close()
    redis = RedisCluster(folder)
    for kind, how in (("kill -9", signal.SIGKILL), ("stopped", signal.SIGSTOP)):
        known, writable = zip(*[redis.death(how) for _ in range(ANCHOR_TRIALS)])
        say("| redis, 3 + 3 nodes, default timeout | %s | %d | | %.1f (writable again %.1f) | %.1f (%.1f) |" % (
            kind, ANCHOR_TRIALS, statistics.median(known), statistics.median(writable), max(known), max(writable)))
    redis.close()
    say()


# ---- writable ---------------------------------------------------------------------------------------------

# Waits for a line, then stores all keys at one node. Prints how long this took, and how many replies were
# errors.
WRITER = r'''
import socket, sys, time
link = socket.create_connection((sys.argv[1], int(sys.argv[2])))
answers = link.makefile("rb")
sys.stdin.readline()
began, errors = time.time(), 0
for n in range(int(sys.argv[3])):
    while True:
        link.sendall(b"SET key:%d x\r\n" % n)
        if answers.readline() == b"+OK\r\n":
            break
        errors += 1
        time.sleep(0.005)
print(time.time() - began, errors)
'''


def until_writable(ns, host, port, keys, kill):
    words = ["ip", "netns", "exec", ns, sys.executable, "-c", WRITER, host, str(port), str(keys)]
    writer = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    started.append(writer)
    time.sleep(1)
    kill()
    out = writer.communicate("\n", timeout=60)[0].split()
    started.remove(writer)
    return float(out[0]), int(out[1])


def say_writable(what, n, got):
    took, errors = zip(*got)
    say("| %s | %d | %d | %.2f | %.2f | %d |" % (what, n, len(got), statistics.median(took), max(took), max(errors)))


def writable(folder):
    say("## How soon all keys can be written again after a crash")
    say()
    say("Seconds until a client has stored 20 keys for each of the old nodes, one after the other. Each node is in its own "
        "network namespace. The errors are those of the worst trial.")
    say()
    say("| what happens | nodes | trials | median | worst | errors |")
    say("|---|---|---|---|---|---|")
    for n in (3, NODES):
        net = Net(n)
        try:
            system = Corral(net, folder)
            for kind in ("kill -9", "death"):
                got = []
                for _ in range(TRIALS):
                    victim = random.randint(1, n)
                    asked = victim % n + 1
                    time.sleep(5)  # seats that were started again vouch for nobody before
                    got.append(until_writable(net.ns(asked), "%s.%d" % (NET, asked), 6379, 20 * n, lambda: (
                        os.kill(system.processes[victim].pid, signal.SIGKILL) if kind == "kill -9" else
                        net.plug(victim, False))))
                    if kind == "kill -9":
                        stop(system.processes[victim], signal.SIGKILL)
                        system.start(victim)
                    else:
                        net.plug(victim, True)
                    system.back(victim)
                say_writable("a machine is unplugged" if kind == "death" else "a process is killed", n, got)
            system.close()
        finally:
            net.close()
    say()


# ---- idle -------------------------------------------------------------------------------------------------

def idle(folder):
    say("## How much idle nodes send to each other")
    say()
    say("Bytes per second, with all headers, measured for %d s." % (10 if QUICK else 30))
    say()
    say("| nodes | mean of all nodes | the node that sends most |")
    say("|---|---|---|")
    for n in (3, 30):
        net = Net(n)
        try:
            system = Corral(net, tempfile.mkdtemp(dir=folder))
            time.sleep(8)
            seconds = 10 if QUICK else 30
            before = [net.sent(k) for k in range(1, n + 1)]
            time.sleep(seconds)
            rates = [(net.sent(k) - before[k - 1]) / seconds for k in range(1, n + 1)]
            say("| %d | %.0f | %.0f |" % (n, statistics.mean(rates), max(rates)))
            system.close()
        finally:
            net.close()
    say()


# ---- three nodes on loopback --------------------------------------------------------------------------------

def cpu_seconds(processes):
    total = 0
    for process in processes:
        if process.poll() is None:
            with open("/proc/%d/stat" % process.pid) as f:
                fields = f.read().rsplit(")", 1)[1].split()
            total += int(fields[11]) + int(fields[12])
    return total / os.sysconf("SC_CLK_TCK")


class Local:
    def __init__(self, folder, n=3, extra=(), nth=0):
        """Clusters that run at the same time need different numbers `nth`, from 0 to 2."""
        self.folder = folder
        self.base = LOCAL_PORT + 10 * nth
        self.extra = list(extra)
        self.nodes = []
        self.seeds = " ".join("127.0.0.1:%d" % (self.base + 80 + 2 * i) for i in range(n))
        for _ in range(n):
            self.add()
        self.settled(n)

    def add(self):
        k = len(self.nodes)
        ports = {"resp": self.base + k, "mc": self.base + 40 + k, "bus": self.base + 80 + 2 * k,
                 "client": self.base + 160 + k}
        log = os.path.join(self.folder, "local.%d" % k)
        process = spawn([BIN + "/corrald", "--port", str(ports["resp"]), "--memcache-port", str(ports["mc"]),
                         "--cluster-enabled", "yes", "--cluster-port", str(ports["bus"]), "--cluster-client-port",
                         str(ports["client"]), "--cluster-seeds", self.seeds, "--threads", "1",
                         "--maxmemory", "1gb", ] + self.extra, log)
        self.nodes.append((process, ports))
        return k

    def cli(self, k, *words):
        return call("timeout", "5", "redis-cli", "-p", str(self.nodes[k][1]["resp"]), *words, check=False)

    def info(self, k, field):
        found = re.search(r"^%s:(\d+)" % field, self.cli(k, "INFO"), re.M)
        return int(found.group(1)) if found else -1

    def alive(self):
        return [k for k, (process, _) in enumerate(self.nodes) if process.poll() is None]

    def even(self):
        """Returns true if each node serves a part of the keys, all slots are served, and no items must still be moved."""
        held = [self.info(k, "cluster_granules_held") for k in self.alive()]
        pulls = [self.info(k, "cluster_granules_pulling") for k in self.alive()]
        return sum(held) == 1024 and min(held) > 0 and max(pulls) == 0

    def settled(self, n):
        until("%d nodes have all slots" % n, lambda: all(self.info(k, "cluster_members_alive") == n
                                                         for k in self.alive()) and self.even())

    def cpu(self, only=None):
        """Returns the CPU seconds (user and system) that all nodes, or one node, have used so far."""
        return cpu_seconds(process for process, _ in (self.nodes if only is None else [self.nodes[only]]))

    def close(self):
        for process, _ in self.nodes:
            stop(process, signal.SIGKILL)


def load(port, seconds, *words):
    out = call(BIN + "/corral-load", "--port", str(port), "--json", "--seconds", str(seconds), *words)
    return json.loads(out)


Target = collections.namedtuple("Target", "port processes protocol", defaults=["resp"])


def corral_targets(folder, n, nth, *extra):
    """Returns the same nodes twice: for RESP, and for memcached's text protocol."""
    local = Local(tempfile.mkdtemp(dir=folder), n, extra, nth)
    ports, processes = local.nodes[0][1], [process for process, _ in local.nodes]
    return Target(ports["resp"], processes), Target(ports["mc"], processes, "memcache")


def answering(port, processes):
    until("port %d answers" % port, lambda: call("redis-cli", "-p", str(port), "EXISTS", "k", check=False).strip() == "0")
    return Target(port, processes)


def redis_target(folder, port):
    words = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--save", ""]
    return answering(port, [spawn(words, os.path.join(folder, "redis.%d" % port))])


def twemproxy_target(folder, port):
    """A proxy in front of three redis servers, which is the usual way to shard keys for ordinary clients."""
    servers = [redis_target(folder, port + 1 + k) for k in range(3)]
    config = os.path.join(folder, "twemproxy.yml")
    with open(config, "w") as f:
        f.write("cache:\n  listen: 127.0.0.1:%d\n  redis: true\n  servers:\n" % port)
        f.writelines("    - 127.0.0.1:%d:1\n" % server.port for server in servers)
    proxy = spawn(["nutcracker", "-c", config, "-a", "127.0.0.1", "-s", str(port + 4)], config + ".log")
    return answering(port, [proxy] + [server.processes[0] for server in servers])


def request_ns(target, *words):
    """Returns the processor time that all processes of the target need for a request."""
    before = cpu_seconds(target.processes)
    requests = find(load(target.port, 1, "--protocol", target.protocol, "--keys", "100k", "--connections", "50", *words),
                    "requests")
    return (cpu_seconds(target.processes) - before) / requests * 1e9


def forward(folder):
    rounds = 3 if QUICK else 9
    say("## Requests that another node has to answer")
    say()
    say("This compares a single server with a cluster of three. Each server has one thread. 50 clients are connected to one "
        "node, which forwards two thirds of their requests. twemproxy forwards all. There are ten GETs for each SET, 100,000 "
        "keys of 32 bytes, and values of 100 bytes. The times are the processor time of all processes for a request. All "
        "systems are measured in turn, and each number is the median of %d rounds." % rounds)
    say()
    say("| pipeline | system | single server, ns | cluster, ns | a forwarded request, ns | ratio to a direct one |")
    say("|---|---|---|---|---|---|")
    secret = os.path.join(tempfile.mkdtemp(dir=folder), "key")
    call(BIN + "/corral", "keygen", secret)
    single, three = corral_targets(folder, 1, 0), corral_targets(folder, 3, 1)
    sealed = corral_targets(folder, 3, 2, "--cluster-secret-file", secret)
    # name, single server, cluster, the part of the requests that is forwarded
    systems = [("Corral", single[0], three[0], 2 / 3), ("Corral, memcached's text protocol", single[1], three[1], 2 / 3),
               ("Corral with TLS between nodes", single[0], sealed[0], 2 / 3)]
    if shutil.which("nutcracker"):
        systems.append(("redis with twemproxy", redis_target(folder, LOCAL_PORT + 30), twemproxy_target(folder, LOCAL_PORT + 31), 1))
    targets = {target.port: target for system in systems for target in system[1:3]}.values()
    for target in targets:
        load(target.port, 0, "--protocol", target.protocol, "--keys", "100k", "--preload")
    for pipeline in (1, 16):
        times = [{target.port: request_ns(target, "--pipeline", str(pipeline)) for target in targets} for _ in range(rounds)]
        for name, alone, cluster, part in systems:
            rows = []
            for direct, mean in ((ns[alone.port], ns[cluster.port]) for ns in times):
                forwarded = (mean - direct * (1 - part)) / part
                rows.append((direct, mean, forwarded, forwarded / direct))
            say("| %d | %s | %.0f | %.0f | %.0f | %.2f |" % (pipeline, name, *map(statistics.median, zip(*rows))))
    say()
    for target in targets:
        for process in target.processes:
            stop(process, signal.SIGKILL)


def owner_of(local, key):
    """Returns the node that serves the key."""
    slot = int(local.cli(0, "CLUSTER", "KEYSLOT", key))
    for k in local.alive():
        line = next(line for line in local.cli(k, "CLUSTER", "NODES").splitlines() if "myself" in line)
        for part in line.split()[8:]:
            first, _, last = part.partition("-")
            if int(first) <= slot <= int(last or first):
                return k
    raise SystemExit("cluster.py: nobody has slot %d" % slot)


def hot(folder):
    """Measures one key that all clients read. The machine has fewer cores than nodes. Therefore the nodes get the same number
    of requests one after the other. The CPU time of the busiest node then shows how much five machines could answer."""
    nodes, requests, rounds = 5, 100000 if QUICK else 400000, 3 if QUICK else 5
    say("## One hot key that clients read at all nodes")
    say()
    say("%d nodes with one worker each get the same number of reads of one key, from 50 clients each. The value has 100 bytes. "
        "The times are processor time, divided by the number of all reads. The last column says how many times as many "
        "reads the cluster can answer as a single node, if each node has its own core. *Copies* are the "
        "[copies of hot keys](../cluster/OPERATING.md#copies-of-hot-keys)." % nodes)
    say()
    say("| copies | pipeline | single node, ns | the node with the key, ns | the busiest node, ns | times as many reads |")
    say("|---|---|---|---|---|---|")
    common = ["--keys", "1", "--connections", "50", "--ratio", "1:0"]
    for copies in ("0", "1024"):
        local = Local(tempfile.mkdtemp(dir=folder), nodes, ["--near-copies", copies])
        load(local.nodes[0][1]["resp"], 0, "--preload", *common)
        owner = owner_of(local, local.cli(0, "RANDOMKEY").strip())
        for pipeline in (1, 16):
            words = common + ["--pipeline", str(pipeline)]
            got = []
            for _ in range(rounds):
                before = local.cpu(owner)
                load(local.nodes[owner][1]["resp"], 60, "--requests", str(requests), *words)
                alone = local.cpu(owner) - before
                before = [local.cpu(k) for k in range(nodes)]
                for k in range(nodes):
                    load(local.nodes[k][1]["resp"], 60, "--requests", str(requests), *words)
                spent = [local.cpu(k) - before[k] for k in range(nodes)]
                got.append([alone / requests * 1e9, spent[owner] / nodes / requests * 1e9,
                            max(spent) / nodes / requests * 1e9, alone * nodes / max(spent)])
            say("| %s | %d | %.0f | %.0f | %.0f | %.1f |" % (
                "no" if copies == "0" else "yes", pipeline, *[statistics.median(r[i] for r in got) for i in range(4)]))
        local.close()
    say()


def find(tree, name):
    """Returns the first number with this name, at any depth."""
    if isinstance(tree, dict):
        if name in tree and isinstance(tree[name], (int, float)):
            return tree[name]
        tree = list(tree.values())
    if isinstance(tree, list):
        for branch in tree:
            got = find(branch, name)
            if got is not None:
                return got
    return None


def copies(folder):
    keys = 100000
    words = ["--keys", str(keys), "--connections", "50", "--ratio", "0:1", "--distribution", "sequential"]
    say("## Changes of keys that have a second copy")
    say()
    say("50 clients set each of %d keys once, through one node of three. The times are the processor time of all nodes for a "
        "SET, as medians of five runs. With `standby yes`, each key has [a second copy](../docs/DURABILITY.md#replicas-of-cache-keys) "
        "before that." % keys)
    say()
    say("| pipeline | `standby no`, us | `standby yes`, us |")
    say("|---|---|---|")
    figures = {(standby, pipeline): [] for standby in ("no", "yes") for pipeline in (1, 16)}
    for standby in ("no", "yes") * (1 if QUICK else 5):
        local = Local(tempfile.mkdtemp(dir=folder), 3, ("--standby", standby))
        port = local.nodes[0][1]["resp"]
        load(port, 0, "--preload", *words)
        for pipeline in (1, 16):
            if standby == "yes":
                until_copied(local, local.alive())
            before = local.cpu()
            load(port, 60, "--requests", str(keys), "--pipeline", str(pipeline), *words)
            figures[standby, pipeline].append((local.cpu() - before) / keys * 1e6)
        local.close()
    for pipeline in (1, 16):
        say("| %d | %.1f | %.1f |" % (pipeline, *[statistics.median(figures[standby, pipeline]) for standby in ("no", "yes")]))
    say()


def until_copied(local, nodes):
    until("the keys have a copy", lambda: all(int(local.info(k, "cluster_standby_percent") or 0) >= 99 for k in nodes))
    time.sleep(4)  # the last keys are copied some seconds later


def change(folder):
    keys = 20000
    say("## What a client notices while nodes come and go")
    say()
    say("A client with four threads uses all nodes, by both protocols. It has stored %d keys, and knows the value that each of "
        "them must have. After a crash, the keys of one node may be missing (*allowed*)." % keys)
    say()
    say("| change | nodes before | reads | misses | allowed | old values | errors | slowest batch of 16, ms |")
    say("|---|---|---|---|---|---|---|---|")
    local = Local(tempfile.mkdtemp(dir=folder), 3)
    for what in ("nothing", "join", "drain", "crash"):
        change_once(folder, local, what, what, keys)
    local.close()
    local = Local(tempfile.mkdtemp(dir=folder), 3, ("--standby", "yes"))
    change_once(folder, local, "crash", "crash, with `standby yes`", keys)
    local.close()
    say()
    database(folder)
    without_heir(folder)


# Reads random keys until the standard input ends. Fetches each missing key from the database, which is only a counter here, and
# stores it. Prints the time of each query.
APPLICATION = r'''
import random, select, socket, sys, time
link = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
replies, keys = link.makefile("rb"), range(int(sys.argv[2]))
while not select.select([sys.stdin], [], [], 0.005)[0]:
    some = random.sample(keys, 200)
    link.sendall(b"MGET " + b" ".join(b"page:%d" % k for k in some) + b"\r\n")
    if not replies.readline().startswith(b"*"):
        continue
    missing = []
    for k in some:
        if replies.readline() == b"$-1\r\n":
            missing.append(k)
        else:
            replies.readline()
    now = time.time()
    for k in missing:
        print(now)
        link.sendall(b"SET page:%d x EX %d\r\n" % (k, random.randint(10, 30)))
    for k in missing:
        replies.readline()
'''


def database(folder):
    keys, before, after = 20000, 20, 10
    say("### Queries at the database")
    say()
    say("An application reads %d keys at random, all equally often. It fetches missing keys from the database, and stores them for 10 to "
        "30 s. Then one of three nodes is killed." % keys)
    say()
    say("| | queries a second, in the %d s before | in the %d s after | ratio |" % (before, after))
    say("|---|---|---|---|")
    for standby in ("no", "yes"):
        local = Local(tempfile.mkdtemp(dir=folder), 3, ("--standby", standby))
        with tempfile.TemporaryFile("w+", dir=folder) as out:
            application = subprocess.Popen([sys.executable, "-c", APPLICATION, str(local.nodes[0][1]["resp"]), str(keys)],
                                           stdin=subprocess.PIPE, stdout=out)
            started.append(application)
            time.sleep(40 + before)  # until the first keys have expired, and the times of the others are mixed
            killed = time.time()
            local.nodes[2][0].kill()
            time.sleep(after + 1)
            application.stdin.close()
            application.wait()
            started.remove(application)
            out.seek(0)
            times = [float(line) for line in out]
        usual = sum(killed - before <= at < killed for at in times) / before
        more = sum(killed <= at < killed + after for at in times) / after
        say("| `standby %s` | %d | %d | %.2f |" % (standby, usual, more, more / usual))
        local.close()
    say()


# Changes keys one after the other. Prints for each when it began, and when it had the reply.
CHANGES = r'''
import socket, sys, time
link = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
replies = link.makefile("rb")
for key in sys.stdin.read().split():
    began = time.monotonic()
    link.sendall(b"SET %s y\r\n" % key.encode())
    assert replies.readline() == b"+OK\r\n"
    print(began, time.monotonic())
'''


def without_heir(folder):
    trials = (TRIALS + 1) // 2
    say("### Writes while the node with the copies fails")
    say()
    say("A client changes the keys of one node, one after the other. The node that fails is its heir. The "
        "table has the longest `SET` in the half second after the failure, in %d trials." % trials)
    say()
    say("| the other node is | median, ms | worst, ms |")
    say("|---|---|---|")
    for what, how in (("killed", signal.SIGKILL), ("paused", signal.SIGSTOP)):
        longest, failed = [], []
        for _ in range(trials):
            local = Local(tempfile.mkdtemp(dir=folder), 3, ("--standby", "yes"))
            port = local.nodes[0][1]["resp"]
            mine = keys_of(local, 0, 10000)
            call_with("\n".join("SET %s x" % key for key in mine), "redis-cli", "-p", str(port))
            until_copied(local, [0])
            heir_port = int(re.search(r"^kept_heir:.*:(\d+)", local.cli(0, "INFO"), re.M).group(1))
            heir = next(process for process, ports in local.nodes if ports["resp"] == heir_port)
            client = subprocess.Popen([sys.executable, "-c", CHANGES, str(port)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            started.append(client)
            threading.Timer(0.3, lambda: (failed.append(time.monotonic()), heir.send_signal(how))).start()
            times = [tuple(map(float, line.split())) for line in client.communicate("\n".join(mine))[0].splitlines()]
            longest.append(max(end - begin for begin, end in times if end > failed[-1] and begin < failed[-1] + 0.5) * 1000)
            started.remove(client)
            heir.send_signal(signal.SIGCONT)
            local.close()
        say("| %s | %.0f | %.0f |" % (what, statistics.median(longest), max(longest)))
    say()


def keys_of(local, node, count):
    """Returns the names of keys that this node serves."""
    line = next(line for line in local.cli(node, "CLUSTER", "NODES").splitlines() if "myself" in line)
    ranges = [part.partition("-") for part in line.split()[8:]]
    slots = {slot for first, _, last in ranges for slot in range(int(first), int(last or first) + 1)}
    names = ("key:%d" % n for n in itertools.count())
    return list(itertools.islice((name for name in names if RedisCluster.slot(name) in slots), count))


def change_once(folder, local, what, name, keys):
    alive = local.alive()
    victim = alive[-1] if what in ("drain", "crash") else None
    ports = [kind + str(local.nodes[k][1]["mc" if kind else "resp"]) for k in alive if k != victim for kind in ("", "m")]
    place = tempfile.mkdtemp(dir=folder)
    stop_file, ready_file = os.path.join(place, "stop"), os.path.join(place, "ready")
    words = [sys.executable, "tests/system/cluster/loop.py", "--stop", stop_file, "--ready", ready_file, "--keys",
             str(keys)] + (["--read-only"] if what == "crash" else []) + ports
    client = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
    started.append(client)
    until("the client has stored its keys", lambda: os.path.exists(ready_file))
    if "standby" in name:
        until_copied(local, alive)
    time.sleep(1)
    n = len(alive)
    if what == "join":
        local.add()
        local.settled(n + 1)
    elif what == "drain":
        local.nodes[victim][0].send_signal(signal.SIGTERM)
        until("the node has drained", lambda: local.nodes[victim][0].poll() is not None, 150)
        local.settled(n - 1)
    elif what == "crash":
        local.nodes[victim][0].kill()
        local.nodes[victim][0].wait()
        local.settled(n - 1)
    time.sleep(1)
    open(stop_file, "w").close()
    got = dict(pair.split("=") for pair in client.communicate(timeout=60)[0].split())
    started.remove(client)
    allowed = "%.0f" % (1.02 * keys / n) if what == "crash" else "0"
    say("| %s | %d | %s | %s | %s | %s | %s | %s |" % (name, n, got["gets"], got["misses"], allowed, got["stale"],
                                                     got["errors"], got["slowest_ms"]))


def main():
    chosen = sys.argv[1:] or EXPERIMENTS
    for name in chosen:
        if name not in EXPERIMENTS:
            raise SystemExit("cluster.py: no experiment is called %r; there are: %s" % (name, " ".join(EXPERIMENTS)))
    folder = tempfile.mkdtemp()
    machine = "%d cores, Linux %s" % (os.cpu_count(), os.uname().release)
    say("# Clusters: measurements with real nodes")
    say()
    say("bench/CLUSTERS.md explains this report. %s, %s." % (
        datetime.datetime.utcnow().strftime("%Y-%m-%d %H:%M UTC"), machine))
    say()
    try:
        for name in chosen:
            globals()[name](folder)
        if len(sys.argv) == 1 and not QUICK:
            os.makedirs(os.path.dirname(REPORT), exist_ok=True)
            with open(REPORT, "w") as f:
                f.write("\n".join(lines).rstrip() + "\n")
    finally:
        for process in list(started):
            try:
                process.send_signal(signal.SIGCONT)
                stop(process, signal.SIGKILL)
            except ProcessLookupError:
                pass
        shutil.rmtree(folder, ignore_errors=True)


main()
