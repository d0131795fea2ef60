#!/usr/bin/env python3
"""replicas.py - what the option standby costs, and what it saves in a crash.

    bench/journal/replicas.py [writes] [far] [instructions] [crash] [upgrade]   prints these tables, by default all

    BENCH_BIN      the folder with corrald and corral-load                       (bin)
    BENCH_BEFORE   the same for an earlier version; `upgrade` needs it           (none)
    BENCH_REDIS    the folder with redis-server                                  (that of PATH)
    BENCH_PORT     the first of 100 ports                                        (free ones)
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
import itertools
import json
import multiprocessing
import os
import re
import selectors
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.client import Client  # noqa: E402
from lib.process import Process  # noqa: E402
from lib.resp import ReplyError, encode  # noqa: E402
from lib.servers import Cluster, Member, Redis  # noqa: E402
from lib.waiting import until  # noqa: E402

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
BIN, BEFORE = os.path.abspath(os.environ.get("BENCH_BIN", "bin")), os.environ.get("BENCH_BEFORE")
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "15"))
HOST, JOB, ONE_WAY_S = "127.0.0.1", "j" * 100, 0.01
REDIS = os.path.join(os.environ.get("BENCH_REDIS", ""), "redis-server")
PIPELINED = "`WAIT 1` in the same pipeline"
KEPT = ["--standby", "kept", "--keep", "kept:*"]
WAIT = encode("WAIT", 1, 5000)


def print_table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    print("| %s |\n|%s" % (" | ".join(head), "---|" * len(head)), flush=True)
    for row in rows:
        print("| %s |" % " | ".join(row), flush=True)
    print()


# ---- servers ----

def new_cluster(count: int, options: list[str], programs: str = BIN) -> Cluster:
    return Cluster(count, "--memcache-port", 0, "--maxmemory", "256mb", *options, program=programs + "/corrald")


def keys_of(node: Member, prefix: str) -> Iterator[str]:
    line = next(line for line in node.ask("CLUSTER", "NODES").splitlines() if "myself" in line)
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
    with Client(port) as client:
        while (began := time.monotonic()) < end:
            last = [client.pipeline_encoded(step) for step in steps][-1][-1]
            took.append(time.monotonic() - began)
            assert steps[-1][-1] != WAIT or last == 1, "WAIT has failed"
    return statistics.median(took) * 1e6


def cpu_us(servers: Sequence[Process], port: int, steps: list[list[bytes]], seconds: float) -> float:
    """Each reply is one line."""
    selector, messages, writes = selectors.DefaultSelector(), [b"".join(step) for step in steps], 0
    clients = [Client(port) for _ in range(50)]
    before, end = sum(server.cpu_ns() for server in servers), time.monotonic() + seconds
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
    used = sum(server.cpu_ns() for server in servers) - before
    for client in clients:
        client.close()
    return used / writes / 1000


def until_replicated(primary: Redis, replica: Redis) -> None:
    until("redis has its replica", lambda: "state=online" in primary.info().get("slave0", ""))
    primary.ask("SET", "first", "write")
    until("the replica has a write", lambda: bool(replica.ask("EXISTS", "first")), ignoring=(ReplyError,))


def measure_writes(targets: dict[str, tuple[Sequence[Process], int, str]]) -> Iterator[list[str]]:
    """Each round measures all rows, so that a machine whose speed drifts affects them alike."""
    figures = collections.defaultdict(list)
    for _, (name, (servers, port, key)) in itertools.product(range(ROUNDS), targets.items()):
        push = encode("LPUSH", key, JOB)
        ways = {"without `WAIT`": [[push]], PIPELINED: [[push, WAIT]], "`WAIT 1` as a second request": [[push], [WAIT]]}
        for way, steps in ways.items():
            figures[name, way].append((latency_us(port, steps, 0.15), cpu_us(servers, port, steps, 0.3)))
            Client(port, raises=False)("DEL", key)
    for row, rounds in figures.items():
        ratios = [(latency / peer[0], cpu / peer[1]) for (latency, cpu), peer in zip(rounds, figures["redis", PIPELINED])]
        latency, cpu, latency_ratio, cpu_ratio = map(statistics.median, [*zip(*rounds), *zip(*ratios)])
        yield [*row, "%.0f" % latency, "%.2f" % latency_ratio, "%.1f" % cpu, "%.2f" % cpu_ratio]


def writes(is_far: bool = False) -> None:
    cluster = new_cluster(3, KEPT)
    primary, replica = redis = [Redis("--repl-diskless-sync-delay", 0, program=REDIS) for _ in range(2)]
    targets = [primary.port, *(node.link_port for node in cluster.nodes)]
    delayed = primary.take_ports(len(targets))
    replica.arguments += ["--replicaof", HOST, delayed[0] if is_far else primary.port]
    for node, port in zip(cluster.nodes, delayed[1:]):
        node.arguments += ["--cluster-announce-link-port", port] * is_far
    with proxy(dict(zip(delayed, targets))), primary, replica, cluster:
        until_replicated(primary, replica)
        cluster.until_settled(protected=True)
        print_table(["Server", "Write", "Latency, µs", "Latency ratio", "CPU time, µs", "CPU ratio"], measure_writes({
            "Corral": (cluster.nodes, cluster.port, next(keys_of(cluster.nodes[0], "kept:"))),
            "redis": (redis, primary.port, "kept:1"),
            "Corral, key of another node": (cluster.nodes, cluster.port, next(keys_of(cluster.nodes[1], "kept:")))}))


# ---- instructions ----

CASES = list(itertools.product(["page:", "kept:"], ["SET", "GET"], [1, 16]))


def count_once(cluster: Cluster, requests: list[bytes], pipeline: int) -> float:
    """Each ECHO makes callgrind write its counts, and begin again. callgrind_control would stall the node for longer."""
    with Client(cluster.port) as client:
        client("ECHO", "begin")
        for at in range(0, len(requests), pipeline):
            client.pipeline_encoded(requests[at:at + pipeline])
        client("ECHO", "end")
    with open(max(cluster.nodes[0].directory.glob("counts.*-01"), key=os.path.getmtime)) as dump:
        return next(int(line.split()[1]) for line in dump if line.startswith("summary:")) / len(requests)


def count_case(cluster: Cluster, prefix: str, command: str, pipeline: int) -> float:
    """On a busy machine, the node under valgrind may be declared dead. Such an attempt does not count."""
    def own_keys() -> list[str]:
        return list(itertools.islice(keys_of(cluster.nodes[0], prefix), 4000))

    for _ in range(5):
        cluster.until_settled(protected=True)
        keys = own_keys()
        with contextlib.suppress(OSError, ReplyError):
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
    cluster = new_cluster(3, options, programs)
    cluster.nodes[0].prefix = ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--callgrind-out-file=counts",
                               "--toggle-collect=memory_measure", "--collect-atstart=yes", "--dump-before=cmd_echo",
                               "--fair-sched=yes", "--instr-atstart=no"]
    cluster.nodes[0].start()
    with cluster:
        cluster.until_settled(protected=True)
        subprocess.run(["callgrind_control", "--instr=on", str(cluster.nodes[0].pid)], capture_output=True, check=True)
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

def application(port: int, *options: object) -> dict[str, float]:
    words = ["--host", HOST, "--port", port, "--keys", 500000, "--value-size", 1000, "--ratio", "20:1", "--fill", "--json",
             "--seed", time.monotonic_ns() % 10**9, *options]
    figures: dict[str, float] = json.loads(subprocess.run([BIN + "/corral-load", *map(str, words)], capture_output=True).stdout)
    return figures


def measure_crash(name: str, programs: str) -> list[str]:
    def phase(seconds: int) -> list[str]:
        before = cluster.cpu_ns()
        figures = application(cluster.port, "--rate", 5000, "--seconds", seconds)
        return ["%.1f %%" % (100 * figures["hits"] / (figures["hits"] + figures["misses"])),
                "%.0f" % figures["p50_us"], "%.0f" % figures["p99_us"],
                "%.0f" % ((cluster.cpu_ns() - before) / figures["requests"] / 1000)]

    def serve_all() -> bool:
        has_slots = re.compile(rb":%d@.* \d+(-\d+)?$" % victim.client_port, re.MULTILINE)
        return all("cluster_state:ok" in node.ask("CLUSTER", "INFO") and
                   not has_slots.search(Client(node.client_port)("CLUSTER", "NODES")) for node in others)

    with new_cluster(10, ["--standby", "yes", "--maxmemory", "16mb", "--pack", "no"], programs) as cluster:
        others, victim = cluster.nodes[:-1], cluster.nodes[-1]
        cluster.until_settled(protected=True)
        application(cluster.port, "--requests", 600000, "--pipeline", 16)
        assert all(node.info("everything")["evicted_keys"] != "0" for node in cluster.nodes), "the cache is not full"
        phase(8)  # the copies catch up
        healthy = phase(6)
        copied = statistics.mean(int(node.info("everything")["cluster_standby_percent"]) for node in cluster.nodes)
        killed = time.monotonic()
        victim.kill()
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
        node = cluster.nodes[k]
        if is_killed:
            node.kill()
        else:
            assert node.stop(60) == 0, "a planned stop has failed"
        cluster.until_settled(without=[node])
        node.program = BIN + "/corrald"
        cluster.start()
        time.sleep(1)
    cluster.until_settled(protected=True)


def measure_upgrade(old: str, options: list[str]) -> list[str]:
    with new_cluster(3, options, old) as cluster:
        ports = [str(node.port) for node in cluster.nodes]
        stop, ready = cluster.nodes[0].home / "stop", cluster.nodes[0].home / "ready"
        cluster.until_settled(protected=True)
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
        events = collections.Counter(event for node in cluster.nodes for event in re.findall(r" event=(\w+)", node.log()))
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
