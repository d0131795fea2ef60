#!/usr/bin/env python3
"""hit_ratios.py NODES PACK POLICY... - compares the hit ratio of a database that has half of the memory reserved with
that of nodes of its own. Exits with 1 if it is more than a point lower.

NODES is 1, 3, or "join" for a third node that joins after the cache has filled. PACK is the value of the option pack.
To save time, only a single node without compression gets all kinds of neighbours."""
import contextlib
import itertools
import json
import random
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))  # the directory tests/
from lib.client import Client  # noqa: E402
from lib.servers import Cluster, Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

NODES, PACK, POLICIES = sys.argv[1], sys.argv[2], sys.argv[3:]
MEGABYTES = 48 if NODES == "1" else 32  # of each node
KEYS, BATCH, TURNS = (30000 if NODES == "1" else 60000), 250, (400 if NODES == "1" else 700)
WEIGHTS = list(itertools.accumulate((k + 1) ** -0.9 for k in range(KEYS)))
NEIGHBOURS = {"reads twice": 2, **({"scans": 0, "reads three times": 3} if (NODES, PACK) == ("1", "no") else {})}


def make_values() -> list[bytes]:
    """They have about 4 KB, and compress to about half."""
    rng = random.Random(0)
    return [json.dumps([{"id": rng.getrandbits(30), "token": rng.randbytes(24).hex(), "state": "available"}
                        for _ in range(42)]).encode() for _ in range(5000)]


VALUES = make_values()


@contextlib.contextmanager
def started(*options: object) -> Iterator[Cluster | Corral]:
    if NODES == "1":
        with Corral(*options) as node:
            yield node
        return
    with contextlib.closing(Cluster(3, *options, seeds=3 if NODES == "3" else 1)) as cluster:
        late = cluster.nodes[2:] if NODES == "join" else []
        for member in [member.start(wait=False) for member in cluster.nodes if member not in late]:
            member.until_ready()
        cluster.until_settled(without=late)
        yield cluster


def store(client: Client, keys: list[str], rng: random.Random) -> None:
    if keys:
        client("MSET", *(word for key in keys for word in (key, rng.choice(VALUES))))


def await_compression(nodes: Cluster | Corral) -> None:
    """Nodes compress only in their spare time. Without this wait, the results would depend on the load of the machine."""
    members: list[Corral] = [*nodes.nodes] if isinstance(nodes, Cluster) else [nodes]
    for node in members:
        if node.is_running():
            until("the values are compressed", lambda: node.info("memory")["packed_backlog_bytes"] == "0", pause=0.01)


def hit_ratio(policy: str, megabytes: int, reserves: bool, job_reads: int | None = None) -> float:
    """In the second half of the run. The job writes two new keys for each read of the shop."""
    rng, job_rng, hits = random.Random(1), random.Random(2), 0
    with started("--maxmemory", f"{megabytes}mb", "--maxmemory-policy", policy, "--pack", PACK, "--herd-protect", "no",
                 "--near-copies", 0) as nodes, Client(nodes.port) as shop, Client(nodes.port) as job:
        shop("SELECT", 1)
        job("SELECT", 2)
        if reserves:
            shop("CONFIG", "SET", "db-reserved-memory", "1:50%")
        for turn in range(TURNS):
            if turn == TURNS // 3 and isinstance(nodes, Cluster):
                nodes.start()
            keys = [f"item:{k}" for k in rng.choices(range(KEYS), cum_weights=WEIGHTS, k=BATCH)]
            found = shop.pipeline(("GETRANGE", key, 0, 0) for key in keys)
            store(shop, [key for key, value in zip(keys, found) if not value], rng)
            hits += sum(map(len, found)) if turn >= TURNS // 2 else 0
            if job_reads is not None:
                keys = [f"report:{turn}:{i}" for i in range(2 * BATCH)]
                store(job, keys, job_rng)
                job.pipeline([("TOUCH", *keys)] * job_reads)
            if PACK != "no":
                await_compression(nodes)
    return 100 * hits / (BATCH * (TURNS - TURNS // 2))


def compare(policy: str) -> bool:
    half, whole = hit_ratio(policy, MEGABYTES // 2, False), hit_ratio(policy, MEGABYTES, False)
    beside = {name: hit_ratio(policy, MEGABYTES, True, reads) for name, reads in NEIGHBOURS.items()}
    idle = hit_ratio(policy, MEGABYTES, True)
    print(f"{policy}: alone in half {half:.1f};", *(f"neighbour {name} {ratio:.1f};" for name, ratio in beside.items()),
          f"alone in all {whole:.1f}; neighbour is empty {idle:.1f}", flush=True)
    return min(beside.values()) >= half - 1 and idle >= whole - 1


sys.exit(0 if all([compare(policy) for policy in POLICIES]) else 1)
