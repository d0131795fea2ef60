"""systems.py - Corral, and the servers that it replaces, on the machines 1 to 3. See README.md.

All have the same interface: `addresses(mode)`, `victim`, `processes_of(k)`, `start(k)` and `restart(k)`."""
import contextlib
import os
import socket
import urllib.request

from machines import ADDRESS, BIN, Connection, run, start_on, until

REDIS = os.environ.get("REDIS", "redis-server")
PLACES = (1, 2, 3)
BALANCER = ADDRESS % 254
DETECTION_MS = 1500  # Corral declares a silent node dead after this time, so Redis gets the same. Its defaults are 15 and 30 s


def ask(k, port, *words):
    with contextlib.closing(Connection(k, 2, port)) as connection:
        return connection.pipeline([words])[0]


def master_named_by(k, port):
    """Returns the machine of the master, or None if the sentinel knows none or does not answer."""
    reply = ask(k, port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    return int(reply[0].rpartition(".")[2]) if isinstance(reply, list) else None


class System:
    victim = 1  # the machine whose failure hurts most: it has the master, and the load balancer prefers it
    ports = {}  # for each mode
    balanced = {}  # for each mode: the port of the load balancer, that of the servers, and the lines of the health check

    def __init__(self, folder):
        self.folder, self.processes = folder / type(self).__name__, {}
        self.folder.mkdir()

    def spawn(self, k, name, *command):
        """Machine 0 is that of the applications."""
        self.processes[k, name] = start_on(k, self.folder / ("%s.%d" % (name, k)), *command)

    def stop(self, k, name):
        code = self.processes[k, name].stop(150)
        assert code == 0, "the planned stop of %s on machine %d has exited with %d" % (name, k, code)

    def processes_of(self, k):
        return [process.popen for (place, _), process in self.processes.items() if place == k]

    def places(self):
        return sorted(PLACES, key=lambda k: k != self.victim)

    def addresses(self, mode):
        if mode in self.balanced:
            return ["%s:%d" % (BALANCER, self.balanced[mode][0])]
        return ["%s:%d" % (ADDRESS % k, self.ports[mode]) for k in self.places()]

    def start_all(self):
        for k in PLACES:
            self.start(k)
        self.form()
        if self.balanced:
            self.start_balancer()

    def start_balancer(self):
        """`balance first` sends all applications to the victim. The rest is what docs/CLIENTS.md advises."""
        lines = ["defaults", "mode tcp", "balance first", "timeout connect 500ms", "timeout check 500ms", "timeout client 1h",
                 "timeout server 1h", "retries 2", "option redispatch 1",
                 "default-server check inter 250ms fall 2 rise 2 on-marked-down shutdown-sessions"]
        for mode, (port, target, check) in self.balanced.items():
            lines += ["listen " + mode, "bind %s:%d" % (BALANCER, port), *check]
            lines += ["server node%d %s:%d" % (k, ADDRESS % k, target) for k in self.places()]
        (self.folder / "haproxy.cfg").write_text("\n".join(lines) + "\n")
        self.spawn(0, "haproxy", "haproxy", "-db", "-f", self.folder / "haproxy.cfg")

    def end(self):
        for process in self.processes.values():
            process.close()


class Corral(System):
    READYZ = ["option httpchk GET /readyz", "default-server port 9122"]
    ports = {"sentinel": 26379, "cluster": 16379, "list": 11211}
    balanced = {"plain": (6379, 6379, READYZ), "single": (11211, 11211, READYZ)}

    def __init__(self, folder):
        super().__init__(folder)
        run(BIN + "/corral", "keygen", self.folder / "secret")

    def start(self, k):
        self.spawn(k, "corrald", BIN + "/corrald", "--bind", ADDRESS % k, "--protected-mode", "no", "--threads", 1,
                   "--maxmemory", "64mb", "--memcache-port", 11211, "--sentinel-port", 26379, "--http-port", 9122,
                   "--cluster-enabled", "yes", "--cluster-config-file", "state", "--cluster-secret-file", self.folder / "secret",
                   "--cluster-seeds", " ".join(ADDRESS % seed for seed in PLACES))

    def is_ready(self, k):
        with contextlib.suppress(OSError):
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://%s:9122/readyz" % (ADDRESS % k), None, 2)
            return True

    def form(self):
        until("all nodes are ready", lambda: all(map(self.is_ready, PLACES)))
        until("all voters vouch", lambda: all("cluster_seats_vouching:3" in ask(k, 6379, "INFO", "all") for k in PLACES))
        self.victim = until("there is a master", lambda: master_named_by(1, 26379))

    def restart(self, k):
        self.stop(k, "corrald")
        self.start(k)
        until("the node is ready", lambda: self.is_ready(k))


class Memcached(System):
    ports = {"list": 11311}
    balanced = {"single": (11311, 11311, ["option tcp-check", r"tcp-check send version\r\n", "tcp-check expect string VERSION"])}

    def start(self, k):
        self.spawn(k, "memcached", "memcached", "-l", ADDRESS % k, "-p", 11311, "-t", 1, "-u", "root")

    def is_ready(self, k):
        with contextlib.suppress(OSError), socket.create_connection((ADDRESS % k, 11311), 2):
            return True

    def form(self):
        until("memcached listens", lambda: all(map(self.is_ready, PLACES)))

    def restart(self, k):
        self.stop(k, "memcached")
        self.start(k)
        until("memcached listens", lambda: self.is_ready(k))


class Redis(System):
    def start_redis(self, k, port, *options):
        self.spawn(k, "redis%d" % port, REDIS, "--bind", ADDRESS % k, "--port", port, "--protected-mode", "no", "--save", "",
                   "--repl-diskless-sync-delay", 0, *options)

    @staticmethod
    def is_master(k, port):
        return ask(k, port, "ROLE")[0] == "master"

    @staticmethod
    def is_in_sync(k, port):
        return "master_link_status:up" in ask(k, port, "INFO", "replication")


class RedisSentinel(Redis):
    """Each machine has a sentinel, and the master or a replica."""
    ports = {"sentinel": 26480}
    balanced = {"plain": (6380, 6380, ["option tcp-check", r"tcp-check send info\ replication\r\n",
                                       "tcp-check expect string role:master"])}

    def master(self, k):
        return master_named_by(k, 26480)

    def start(self, k):
        """Like the usual Helm charts, this asks the other sentinels, so that an old master returns as a replica."""
        master = next(filter(None, (self.master(other) for other in PLACES if other != k)), 1)
        self.start_redis(k, 6380, *["--replicaof", ADDRESS % master, 6380] * (k != master))
        config = self.folder / ("sentinel.%d.conf" % k)
        if not config.exists():
            config.write_text("port 26480\nbind %s\nsentinel monitor mymaster %s 6380 2\n" % (ADDRESS % k, ADDRESS % master)
                              + "sentinel down-after-milliseconds mymaster %d\n" % DETECTION_MS
                              + "sentinel failover-timeout mymaster %d\n" % (2 * DETECTION_MS))
        self.spawn(k, "sentinel", REDIS, config, "--sentinel")

    def is_formed(self):
        master = self.master(1)
        return all(self.master(k) == master and "slaves=2,sentinels=3" in ask(k, 26480, "INFO", "sentinel")
                   and (k == master or self.is_in_sync(k, 6380)) for k in PLACES)

    def form(self):
        until("the sentinels know each other and the replicas", self.is_formed)

    def restart(self, k):
        if self.master(k) == k:
            until("a failover begins", lambda: ask(k, 26480, "SENTINEL", "FAILOVER", "mymaster") == "OK")
            until("all sentinels name another master", lambda: all(self.master(other) != k for other in PLACES))
        self.stop(k, "redis6380")
        self.stop(k, "sentinel")
        self.start(k)
        self.form()


class RedisCluster(Redis):
    """Each machine has a master, and the replica of another machine's master."""
    PORTS = (7001, 7002)
    ports = {"cluster": 7001}

    def start(self, k):
        for port in self.PORTS:
            self.start_redis(k, port, "--cluster-enabled", "yes", "--cluster-node-timeout", DETECTION_MS,
                             "--cluster-require-full-coverage", "no", "--cluster-replica-validity-factor", 0)

    def is_formed(self):
        return all("cluster_state:ok" in ask(k, port, "CLUSTER", "INFO") and "fail" not in ask(k, port, "CLUSTER", "NODES")
                   and (self.is_master(k, port) or self.is_in_sync(k, port)) for k in PLACES for port in self.PORTS)

    def form(self):
        nodes = [(k, port) for k in PLACES for port in self.PORTS]
        until("Redis listens", lambda: all(ask(*node, "PING") == "PONG" for node in nodes))
        for k in PLACES:
            ask(k, 7001, "CLUSTER", "ADDSLOTSRANGE", str(16384 * (k - 1) // 3), str(16384 * k // 3 - 1))
        for number, node in enumerate(nodes, 1):
            ask(*node, "CLUSTER", "SET-CONFIG-EPOCH", str(number))
        for node in nodes[1:]:
            ask(*node, "CLUSTER", "MEET", ADDRESS % 1, "7001")
        for k in PLACES:
            master = ask(k % 3 + 1, 7001, "CLUSTER", "MYID")
            until("a replica knows its master", lambda: ask(k, 7002, "CLUSTER", "REPLICATE", master) == "OK")
        until("all nodes know the replicas", lambda: all(ask(*node, "CLUSTER", "NODES").count("slave") == 3 for node in nodes))
        until("the cluster has formed", self.is_formed)

    def restart(self, k):
        for port in self.PORTS:
            if self.is_master(k, port):
                host, replica_port, _ = ask(k, port, "ROLE")[2][0]
                ask(int(host.rpartition(".")[2]), int(replica_port), "CLUSTER", "FAILOVER")
                until("the replica has taken over", lambda: self.is_in_sync(k, port))
        for port in self.PORTS:
            self.stop(k, "redis%d" % port)
        self.start(k)
        until("the cluster has formed again", self.is_formed)
