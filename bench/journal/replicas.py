#!/usr/bin/env python3
"""replicas.py - what the option standby costs, and what it saves in a crash.

    bench/journal/replicas.py [writes] [far] [instructions] [crash] [upgrade]   prints these tables, by default all

    BENCH_BIN      the folder with corrald and corral-load                       (bin)
    BENCH_BEFORE   the same for an earlier version; `upgrade` needs it           (none)
    BENCH_REDIS    the folder with redis-server                                  (that of PATH)
    BENCH_PORT     the first of 100 ports                                        (20000)
    BENCH_ROUNDS   `writes` and `far` print the medians of so many rounds        (15)

Each table takes a minute or two. All servers run on 127.0.0.1, with one worker.

writes:       LPUSH with 100 bytes to a kept list, in three nodes and in redis with a replica. Latency is the median of one
              client, and CPU time that of all servers with 50 clients. Ratios are to redis with WAIT in the same pipeline.
far:          the same while a proxy delays the data between the servers by 10 ms in each direction. Gossip has no delay.
instructions: of the worker, for keys that it serves, kept or not. Needs valgrind.
crash:        one of ten full nodes with `standby yes` is killed, while an application reads, fills and changes keys.
upgrade:      three nodes get the new version one by one, with kills in between. A client knows the right values. The exit
              code is 1 if it reads an old one."""
import asyncio
import binascii
import collections
import contextlib
import glob
import itertools
import json
import multiprocessing
import os
import re
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
BIN, BEFORE = os.path.abspath(os.environ.get("BENCH_BIN", "bin")), os.environ.get("BENCH_BEFORE")
PORT, ROUNDS = int(os.environ.get("BENCH_PORT", "20000")), int(os.environ.get("BENCH_ROUNDS", "15"))
GOSSIP, LINK, CLIENT, PROXY = PORT + 20, PORT + 40, PORT + 60, PORT + 80
HOST, JOB, ONE_WAY_S = "127.0.0.1", "j" * 100, 0.01
REDIS = 10  # the number of the primary among the servers
PIPELINED = "`WAIT 1` in the same pipeline"
KEPT = ["--standby", "kept", "--keep", "kept:*"]
Process = subprocess.Popen[bytes]


def encode(*words: object) -> bytes:
    texts = [str(word).encode() for word in words]
    return b"*%d\r\n" % len(texts) + b"".join(b"$%d\r\n%s\r\n" % (len(text), text) for text in texts)


WAIT = encode("WAIT", 1, 5000)


def print_table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    print("| %s |\n|%s" % (" | ".join(head), "---|" * len(head)), flush=True)
    for row in rows:
        print("| %s |" % " | ".join(row), flush=True)
    print()


def until(what: str, condition: Callable[[], bool], seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            sys.exit("replicas.py: it took more than %g s until %s" % (seconds, what))
        time.sleep(0.05)


# ---- servers ----

class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((HOST, port), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def reply(self) -> bytes:
        line = self.replies.readline()
        if not line or line.startswith(b"-"):
            raise OSError(line.decode() or "the connection is closed")
        return self.replies.read(int(line[1:]) + 2) if line.startswith(b"$") and line != b"$-1\r\n" else line

    def send(self, requests: Sequence[bytes]) -> bytes:
        """Returns the last reply."""
        self.socket.sendall(b"".join(requests))
        return [self.reply() for _ in requests][-1]

    def close(self) -> None:
        self.replies.close()
        self.socket.close()


def ask(port: int, *words: object) -> str:
    with contextlib.suppress(OSError), contextlib.closing(Client(port)) as client:
        return client.send([encode(*words)]).decode()
    return ""


def info(port: int) -> dict[str, str]:
    return dict(re.findall(r"^(\w+):(.*)\r$", ask(port, "INFO", "everything"), re.MULTILINE))


class Servers:
    """Server k has the port PORT + k."""

    def __init__(self) -> None:
        self.folder = tempfile.TemporaryDirectory()
        self.processes: dict[int, Process] = {}

    def log(self, k: int) -> str:
        return "%s/log.%d" % (self.folder.name, k)

    def run(self, k: int, command: list[str]) -> None:
        with open(self.log(k), "ab") as log:
            self.processes[k] = subprocess.Popen([*command, "--bind", HOST, "--port", str(PORT + k)],
                                                 stdout=log, stderr=log, cwd=self.folder.name)

    def kill(self, k: int) -> None:
        self.processes[k].kill()
        self.processes.pop(k).wait()

    def cpu_seconds(self) -> float:
        total = 0
        for process in self.processes.values():
            for path in glob.glob("/proc/%d/task/*/schedstat" % process.pid):
                with open(path) as figures:
                    total += int(figures.read().split()[0])
        return total / 1e9

    def close(self) -> None:
        for k in list(self.processes):
            self.kill(k)
        self.folder.cleanup()


class Cluster(Servers):
    def __init__(self, options: list[str], is_far: bool = False) -> None:
        super().__init__()
        self.options, self.is_far = options, is_far

    def start(self, k: int, programs: str = BIN, under: Sequence[str] = ()) -> None:
        self.run(k, [*under, os.path.abspath(programs) + "/corrald", "--threads", "1", "--memcache-port", "0",
                     "--maxmemory", "256mb", "--cluster-enabled", "yes", "--cluster-config-file", "state.%d" % k,
                     "--cluster-port", str(GOSSIP + k), "--cluster-link-port", str(LINK + k),
                     "--cluster-client-port", str(CLIENT + k),
                     "--cluster-seeds", " ".join("%s:%d" % (HOST, GOSSIP + seed) for seed in range(3)),
                     *(["--cluster-announce-link-port", str(PROXY + k)] if self.is_far else []), *self.options])

    def is_settled(self) -> bool:
        every = [info(PORT + k) for k in self.processes]
        wanted = {"cluster_state": "ok", "cluster_members_alive": str(len(every)), "cluster_granules_moving": "0",
                  "cluster_granules_pulling": "0"}
        return all(wanted.items() <= fields.items() and fields["cluster_granules_held"] != "0" and
                   int(fields["cluster_seats_vouching"]) >= min(3, len(every)) for fields in every)

    def is_protected(self) -> bool:
        """Earlier versions, and nodes without standby, have nothing to wait for."""
        return all(info(PORT + k).get("kept_unprotected_reason", "none") in ("none", "standby-off") for k in self.processes)

    def until_protected(self) -> None:
        until("the nodes agree", self.is_settled)
        until("the nodes are protected", self.is_protected)

    def keys_of(self, k: int, prefix: str) -> Iterator[str]:
        line = next(line for line in ask(PORT + k, "CLUSTER", "NODES").splitlines() if "myself" in line)
        ranges = [part.partition("-") for part in line.split()[8:]]
        slots = {slot for first, _, last in ranges for slot in range(int(first), int(last or first) + 1)}
        names = (prefix + str(n) for n in itertools.count())
        return (name for name in names if binascii.crc_hqx(name.encode(), 0) % 16384 in slots)


def run_proxy(targets: dict[int, int]) -> None:
    async def pass_on(source: asyncio.StreamReader, to: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError):
            while data := await source.read(1 << 20):
                loop.call_later(ONE_WAY_S, to.write, data)
        loop.call_later(ONE_WAY_S, to.close)

    async def accept(source: asyncio.StreamReader, to: asyncio.StreamWriter) -> None:
        try:
            other_source, other = await asyncio.open_connection(HOST, targets[to.get_extra_info("sockname")[1]])
        except OSError:
            to.close()
            return
        await asyncio.gather(pass_on(source, other), pass_on(other_source, to))

    async def serve() -> None:
        for port in targets:
            await asyncio.start_server(accept, HOST, port)
        await asyncio.Event().wait()

    asyncio.run(serve())


@contextlib.contextmanager
def proxy(targets: dict[int, int]) -> Iterator[None]:
    """Delays all that goes from these ports to their targets, and back."""
    process = multiprocessing.Process(target=run_proxy, args=(targets,), daemon=True)
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()


# ---- writes ----

def latency_us(port: int, steps: list[list[bytes]], seconds: float) -> float:
    """The client sends the requests of each step together, and waits for their replies."""
    took, end = [], time.monotonic() + seconds
    with contextlib.closing(Client(port)) as client:
        while (began := time.monotonic()) < end:
            last = [client.send(step) for step in steps][-1]
            took.append(time.monotonic() - began)
            assert steps[-1][-1] != WAIT or last == b":1\r\n", "WAIT has failed"
    return statistics.median(took) * 1e6


def cpu_us(servers: Servers, port: int, steps: list[list[bytes]], seconds: float) -> float:
    """Each reply is one line."""
    selector, messages, writes = selectors.DefaultSelector(), [b"".join(step) for step in steps], 0
    clients = [Client(port) for _ in range(50)]
    before, end = servers.cpu_seconds(), time.monotonic() + seconds
    for client in clients:
        selector.register(client.socket, selectors.EVENT_READ, [client.socket, 0, len(steps[0])])
        client.socket.sendall(messages[0])
    while selector.get_map():
        for key, _ in selector.select():
            connection, step, missing = key.data
            data = connection.recv(4096)
            assert data and b"-" not in data and b":0\r" not in data, data
            if (missing := missing - data.count(b"\n")) == 0:
                step = (step + 1) % len(steps)
                missing = len(steps[step])
                writes += step == 0
                if step == 0 and time.monotonic() > end:
                    selector.unregister(connection)
                else:
                    connection.sendall(messages[step])
            key.data[1:] = step, missing
    used = servers.cpu_seconds() - before
    for client in clients:
        client.close()
    return used / writes * 1e6


def start_redis(servers: Servers, is_far: bool) -> None:
    command = [os.path.join(os.environ.get("BENCH_REDIS", ""), "redis-server"), "--save", "", "--repl-diskless-sync-delay", "0"]
    primary, replica = PORT + REDIS, PORT + REDIS + 1
    servers.run(REDIS, command)
    servers.run(REDIS + 1, [*command, "--replicaof", HOST, str(PROXY + REDIS if is_far else primary)])
    until("redis has its replica", lambda: "state=online" in info(primary).get("slave0", ""))
    ask(primary, "SET", "first", "write")
    until("the replica has a write", lambda: ask(replica, "EXISTS", "first") == ":1\r\n")


def measure_writes(targets: dict[str, tuple[Servers, int, str]]) -> Iterator[list[str]]:
    """Each round measures all rows, so that a machine whose speed drifts affects them alike."""
    figures = collections.defaultdict(list)
    for _, (name, (servers, port, key)) in itertools.product(range(ROUNDS), targets.items()):
        push = encode("LPUSH", key, JOB)
        ways = {"without `WAIT`": [[push]], PIPELINED: [[push, WAIT]], "`WAIT 1` as a second request": [[push], [WAIT]]}
        for way, steps in ways.items():
            figures[name, way].append((latency_us(port, steps, 0.15), cpu_us(servers, port, steps, 0.3)))
            ask(port, "DEL", key)
    for row, rounds in figures.items():
        ratios = [(latency / peer[0], cpu / peer[1]) for (latency, cpu), peer in zip(rounds, figures["redis", PIPELINED])]
        latency, cpu, latency_ratio, cpu_ratio = map(statistics.median, [*zip(*rounds), *zip(*ratios)])
        yield [*row, "%.0f" % latency, "%.2f" % latency_ratio, "%.1f" % cpu, "%.2f" % cpu_ratio]


def writes(is_far: bool = False) -> None:
    proxies = {PROXY + REDIS: PORT + REDIS} | {PROXY + k: LINK + k for k in range(3)}
    with contextlib.closing(Cluster(KEPT, is_far)) as cluster, contextlib.closing(Servers()) as redis, proxy(proxies):
        for k in range(3):
            cluster.start(k)
        start_redis(redis, is_far)
        cluster.until_protected()
        print_table(["Server", "Write", "Latency, µs", "Latency ratio", "CPU time, µs", "CPU ratio"], measure_writes({
            "Corral": (cluster, PORT, next(cluster.keys_of(0, "kept:"))),
            "redis": (redis, PORT + REDIS, "kept:1"),
            "Corral, key of another node": (cluster, PORT, next(cluster.keys_of(1, "kept:")))}))


# ---- instructions ----

CASES = list(itertools.product(["page:", "kept:"], ["SET", "GET"], [1, 16]))


def count_once(cluster: Cluster, requests: list[bytes], pipeline: int) -> float:
    """Each ECHO makes callgrind write its counts, and begin again. callgrind_control would stall the node for longer."""
    with contextlib.closing(Client(PORT)) as client:
        client.send([encode("ECHO", "begin")])
        for at in range(0, len(requests), pipeline):
            client.send(requests[at:at + pipeline])
        client.send([encode("ECHO", "end")])
    with open(max(glob.glob(cluster.folder.name + "/counts.*-01"), key=os.path.getmtime)) as dump:
        return next(int(line.split()[1]) for line in dump if line.startswith("summary:")) / len(requests)


def count_case(cluster: Cluster, prefix: str, command: str, pipeline: int) -> float:
    """On a busy machine, the node under valgrind may be declared dead. Such an attempt does not count."""
    def own_keys() -> list[str]:
        return list(itertools.islice(cluster.keys_of(0, prefix), 4000))

    for _ in range(5):
        cluster.until_protected()
        keys = own_keys()
        with contextlib.suppress(OSError):
            count_once(cluster, [encode("SET", key, JOB) for key in keys], 16)
            requests = [encode(command, key, *[JOB] * (command == "SET")) for key in keys]
            count = min(count_once(cluster, requests, pipeline) for _ in range(2))
            if keys == own_keys():
                return count
    sys.exit("replicas.py: the machine is too busy to count instructions")


def count_instructions(programs: str, standby: str) -> list[float]:
    """The only worker is the first thread. The allocator's statistics, which it reads once a second, do not count."""
    options = ["--standby", standby, "--keep", "kept:*", "--pack", "no", "--hz", "1", "--slowlog-log-slower-than", "-1",
               "--io-uring", "no", "--cluster-lease-ms", "8000"]
    with contextlib.closing(Cluster(options)) as cluster:
        cluster.start(0, programs, ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--callgrind-out-file=counts",
                                    "--toggle-collect=memory_measure", "--collect-atstart=yes", "--dump-before=cmd_echo",
                                    "--fair-sched=yes", "--instr-atstart=no"])
        until("valgrind has started", lambda: ask(PORT, "PING") != "")
        for k in 1, 2:
            cluster.start(k, programs)
        cluster.until_protected()
        subprocess.run(["callgrind_control", "--instr=on", str(cluster.processes[0].pid)], capture_output=True, check=True)
        return [count_case(cluster, *case) for case in CASES]


def instructions() -> None:
    kinds = {"`standby no`": (BIN, "no"), "`standby kept`": (BIN, "kept")}
    if BEFORE:
        kinds |= {"Before, `standby no`": (BEFORE, "no"), "Before, `standby kept`": (BEFORE, "kept")}
    counts = [count_instructions(*kind) for kind in kinds.values()]
    print_table(["Key", "Request", "Pipeline", *kinds],
                (["kept" if prefix == "kept:" else "plain", "`%s`" % command, str(pipeline), "%.0f" % first,
                  *["%.0f (%+.1f %%)" % (n, 100 * n / first - 100) for n in others]]
                 for (prefix, command, pipeline), first, *others in zip(CASES, *counts)))


# ---- a crash ----

def application(*options: object) -> dict[str, float]:
    words = ["--host", HOST, "--port", PORT, "--keys", 500000, "--value-size", 1000, "--ratio", "20:1", "--fill", "--json",
             "--seed", time.monotonic_ns() % 10**9, *options]
    figures: dict[str, float] = json.loads(subprocess.run([BIN + "/corral-load", *map(str, words)], capture_output=True).stdout)
    return figures


def measure_crash(name: str, programs: str) -> list[str]:
    def phase(seconds: int) -> list[str]:
        before = cluster.cpu_seconds()
        figures = application("--rate", 5000, "--seconds", seconds)
        return ["%.1f %%" % (100 * figures["hits"] / (figures["hits"] + figures["misses"])),
                "%.0f" % figures["p50_us"], "%.0f" % figures["p99_us"],
                "%.0f" % ((cluster.cpu_seconds() - before) / figures["requests"] * 1e6)]

    def serve_all() -> bool:
        return all("cluster_state:ok" in ask(PORT + k, "CLUSTER", "INFO") and
                   not re.search(r":%d@.* \d+(-\d+)?$" % (CLIENT + 9), ask(CLIENT + k, "CLUSTER", "NODES"), re.MULTILINE)
                   for k in cluster.processes)

    with contextlib.closing(Cluster(["--standby", "yes", "--maxmemory", "16mb", "--pack", "no"])) as cluster:
        for k in range(10):
            cluster.start(k, programs)
        cluster.until_protected()
        application("--requests", 600000, "--pipeline", 16)
        assert all(info(PORT + k)["evicted_keys"] != "0" for k in range(10)), "the cache is not full"
        phase(8)  # the copies catch up
        healthy = phase(6)
        copied = statistics.mean(int(info(PORT + k)["cluster_standby_percent"]) for k in range(10))
        killed = time.monotonic()
        cluster.kill(9)
        until("all keys are served", serve_all)
        took = time.monotonic() - killed
        return [name, "%.0f %%" % copied, *healthy, "%.1f" % took, *phase(3), *phase(6)]


def crash() -> None:
    versions = {**({"before": BEFORE} if BEFORE else {}), "now": BIN}
    speed = ["Median, µs", "p99, µs", "CPU time, µs"]
    print_table(["Version", "Keys with a replica", "Hits before", *speed, "All served after, s", "Hits in the next 3 s", *speed,
                 "Hits in the 6 s after that", *speed],
                itertools.starmap(measure_crash, versions.items()))


# ---- an upgrade ----

def replace_nodes(cluster: Cluster) -> None:
    """Kills a new node while the others are old, an old one while the others are new, and one after the upgrade."""
    for k, is_killed in (0, False), (0, True), (1, False), (2, True), (1, True):
        if is_killed:
            cluster.kill(k)
        else:
            cluster.processes[k].terminate()
            assert cluster.processes.pop(k).wait(60) == 0, "a planned stop has failed"
        until("the others serve all keys", cluster.is_settled)
        cluster.start(k)
        until("the node is back", cluster.is_settled)
        time.sleep(1)
    cluster.until_protected()


def measure_upgrade(old: str, options: list[str]) -> list[str]:
    ports = [str(PORT + k) for k in range(3)]
    with contextlib.closing(Cluster(options)) as cluster:
        stop, ready = cluster.folder.name + "/stop", cluster.folder.name + "/ready"
        for k in range(3):
            cluster.start(k, old)
        cluster.until_protected()
        with subprocess.Popen([sys.executable, "tests/system/cluster/loop.py", "--stop", stop, "--ready", ready,
                               "--keys", "6000", "--threads", "2", "--lossy", "--mortal", ",".join(ports), *ports],
                              stdout=subprocess.PIPE) as client:
            try:
                until("the client has stored its keys", lambda: os.path.exists(ready))
                replace_nodes(cluster)
                open(stop, "w").close()
                figures = dict(pair.split("=") for pair in client.communicate(timeout=30)[0].decode().split())
            finally:
                client.kill()
        events: collections.Counter[str] = collections.Counter()
        for k in range(3):
            with open(cluster.log(k)) as log:
                events.update(re.findall(r" event=(\w+)", log.read()))
    return ["`standby %s`" % options[1], *(figures[name] for name in ("gets", "misses", "stale", "errors", "slowest_ms")),
            str(events.total()), ", ".join("%d `%s`" % (count, name) for name, count in events.most_common(2))]


def upgrade() -> None:
    if not BEFORE:
        sys.exit("replicas.py: upgrade needs BENCH_BEFORE")
    rows = [measure_upgrade(BEFORE, ["--standby", standby, "--keep", "key:0:* count:*"]) for standby in ("kept", "yes")]
    print_table(["Option", "Reads", "Misses", "Old values", "Errors", "Slowest batch, ms", "Lines in the logs", "Most frequent"],
                rows)
    if any(row[3] != "0" for row in rows):
        sys.exit(1)


def main() -> None:
    tables: dict[str, Callable[[], None]] = {"writes": writes, "far": lambda: writes(True), "instructions": instructions,
                                             "crash": crash, "upgrade": upgrade}
    names = sys.argv[1:] or [name for name in tables if BEFORE or name != "upgrade"]
    if not set(names) <= set(tables):
        sys.exit(__doc__)
    for name in names:
        tables[name]()


if __name__ == "__main__":
    main()
