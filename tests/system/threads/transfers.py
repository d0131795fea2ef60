"""transfers.py - clients of all threads of three nodes move money between the two accounts of several banks.

The accounts are protected, kept or plain keys. They get near copies, and some visit the joint node."""
import random
import select
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.servers import Cluster  # noqa: E402
from lib.waiting import until  # noqa: E402

THREADS, ROUNDS, PIPELINE, TOTAL = 3, 8, 60, 1000
BANKS = [[f"{kind}:{{{tag}}}:{account}" for account in "ab"] for kind in ("page", "kept", "plain") for tag in "xyz"]
TRANSFER = "local a = redis.call('DECRBY', KEYS[1], 5) return {a, redis.call('INCRBY', %s, 5)}"
SLOW_TRANSFER = TRANSFER.replace("return", "string.rep('x', 8e6) return") % "KEYS[2]"
rng = random.Random(1)


def operation(joins):
    """Returns requests whose last reply has both accounts."""
    a, b = rng.sample(rng.choice(BANKS), 2)
    kinds = [(8, [["EVAL", TRANSFER % "KEYS[2]", 2, a, b]]),
             (1, [["EVAL", "for i = 1, 9 do end " + TRANSFER % "KEYS[2]", 2, a, b]]),
             (1, [["EVAL", TRANSFER % "ARGV[1]", 1, a, b]]),
             (4, [["MULTI"], ["DECRBY", a, 7], ["INCRBY", b, 7], ["EXEC"]]),
             (2, [["MULTI"], ["GET", a], ["GET", b], ["EXEC"]]),
             (8, [["MGET", a, b]])]
    if joins:  # while the accounts move, MGET may find them at two nodes
        kinds = [kind for kind in kinds if kind[1][0][0] != "MGET"]
        kinds.append((0.2, [["EVAL", TRANSFER % "KEYS[2]", 3, a, b, rng.choice(BANKS)[0]]]))
    elif a.startswith("kept"):  # only for such keys is MSET atomic
        kinds.append((4, [["MSET", a, 1, b, TOTAL - 1], ["MGET", a, b]]))
    return rng.choices([requests for _, requests in kinds], [weight for weight, _ in kinds])[0]


def play(clients, joins):
    sent = {client: [operation(joins) for _ in range(PIPELINE)] for client in clients}
    for client, operations in sent.items():
        client.send(*(request for requests in operations for request in requests))
    for client, operations in sent.items():
        for requests in operations:
            accounts = client.receive(len(requests))[-1]
            assert sum(map(int, accounts)) == TOTAL, (requests, accounts)


def watch_slow_transfer(writer, readers, bank):
    """The transfer outlasts a time slice, so other threads run meanwhile even on a busy machine."""
    writer.send(["EVAL", SLOW_TRANSFER, 2, *bank])
    while not select.select([writer.socket], [], [], 0)[0]:
        for reader in readers:
            reader.send(["MGET", *bank], ["EVAL", TRANSFER % "KEYS[2]", 2, *bank])
        seen = [accounts for reader in readers for accounts in reader.receive(2)]
        assert all(sum(map(int, accounts)) == TOTAL for accounts in seen), (bank, seen)
    assert sum(writer.receive(1)[0]) == TOTAL


def near_hits(cluster):
    return sum(int(node.info()["cluster_near_hits"]) for node in cluster.nodes)


def borrow(cluster, clients):
    def has_copies():
        for bank in sorted(BANKS * 3):  # a copy must be read before its loan ends
            for client in clients:
                client.send(*[["MGET", *bank]] * 12)
            assert all(sum(map(int, accounts)) == TOTAL for client in clients for accounts in client.receive(12))
        if near_hits(cluster) == before:  # on a busy machine, only a long pipeline makes keys hot
            for client in clients[::THREADS]:
                assert all(sum(map(int, accounts)) == TOTAL for accounts in client.pipeline([["MGET", *BANKS[-1]]] * 2000))
        return near_hits(cluster) > before

    before = near_hits(cluster)
    until("near copies", has_copies)


def main():
    with Cluster(3, "--threads", THREADS, "--self-check", "yes", "--maxmemory", "96mb", "--herd-protect", "page:*",
                 "--keep", "kept:*", "--standby", "kept", "--cluster-forward-timeout", 60000,
                 "--cluster-hold-ms", 60000) as cluster:
        cluster.until_settled(protected=True)
        clients = [Client(node.port) for node in cluster.nodes for _ in range(THREADS)]
        clients[0].pipeline(["MSET", a, TOTAL, b, 0] for a, b in BANKS)
        for n in range(ROUNDS):
            if n % 4 == 0:
                borrow(cluster, clients)
            play(clients, joins=False)
        for bank in BANKS:
            watch_slow_transfer(clients[0], clients[1:], bank)
        for _ in range(ROUNDS // 2):
            play(clients, joins=True)


main()
