#!/usr/bin/env python3
"""bursts.py CASE SANITIZED - many clients ask a node of 64 MB for long replies at the same moment."""
import os
import random
import selectors
import socket
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import encode, encode_all  # noqa: E402
from lib.servers import Cluster, Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

MAXMEMORY_MB, CONSTANT_MB, CLIENTS = 64, 40, 40
OPTIONS = ("--maxmemory", f"{MAXMEMORY_MB}mb", "--threads", 2, "--pack", "no", "--self-check", "yes")
IS_SANITIZED = sys.argv[2] == "yes"
KEYS = [f"part:{n}" for n in range(200)]
VALUE = os.urandom(20000)  # so short that each reply needs its own copy
READS = [("GET", key) for key in KEYS]
TRANSACTION = [("MULTI",), *READS, ("EXEC",)]
REPLY_BYTES = len(KEYS) * len(VALUE)


def load(node):
    with Client(node.port) as client:
        client.pipeline([("SET", key, VALUE) for key in KEYS])


def fill(node):
    """Stores small values until the node evicts or refuses some."""
    with Client(node.port, raises=False) as client:
        while all(client.info()[name] == "0" for name in ("evicted_keys", "oom_refused")):
            client.pipeline([("SET", random.random(), VALUE[:2000]) for _ in range(1000)])


def number(node, name):
    return int(node.info()[name])


def send_together(node, port, request, count=CLIENTS):
    crowd = [socket.create_connection(("127.0.0.1", port), 120) for _ in range(count)]
    node.freeze()
    for s in crowd:
        s.sendall(request)
    node.resume()
    return crowd


def read_all(crowd, ending):
    """Reads until each client has got `ending`, behind at least REPLY_BYTES."""
    with selectors.DefaultSelector() as selector:
        for s in crowd:
            selector.register(s, selectors.EVENT_READ, {"count": 0, "tail": b""})
        while selector.get_map():
            ready = selector.select(120)
            assert ready, "no client gets its reply"
            for key, _ in ready:
                data, got = key.fileobj.recv(1 << 18), key.data
                assert data, "the node has closed a client that reads"
                got["count"] += len(data)
                got["tail"] = (got["tail"] + data[-len(ending):])[-len(ending):]
                if got["tail"] == ending:
                    assert got["count"] > REPLY_BYTES, "values are missing"
                    selector.unregister(key.fileobj)
                    key.fileobj.close()


def burst(node, requests):
    read_all(send_together(node, node.port, encode_all([*requests, ("ECHO", "the end")])), b"the end\r\n")


def check_peak(*nodes, limit_mb=MAXMEMORY_MB + CONSTANT_MB):
    for node in nodes:
        peak_mb = int(Path(f"/proc/{node.pid}/status").read_text().split("VmHWM:")[1].split()[0]) // 1024
        assert peak_mb <= limit_mb or IS_SANITIZED, f"the node took {peak_mb} MB"


def prompt_readers():
    with Corral(*OPTIONS) as node:
        load(node)
        node.ask("RPUSH", "list", *[VALUE] * len(KEYS))
        burst(node, TRANSACTION)
        burst(node, [("MULTI",), ("LRANGE", "list", 0, -1), ("EXEC",)])
        burst(node, [("EVAL", "return redis.call('LRANGE', ARGV[1], 0, -1)", 0, "list")])
        assert number(node, "evicted_keys") == 0
        check_peak(node)


def other_nodes():
    with Cluster(3, *OPTIONS, "--cluster-lease-ms", 10000) as cluster:
        node = cluster.nodes[0]
        load(node)
        burst(node, [("MGET", *KEYS)])
        burst(node, TRANSACTION)
        check_peak(*cluster.nodes)


def endless_reply():
    """The node with the key must not write all of a reply that it then discards."""
    with Cluster(2, *OPTIONS, "--cluster-lease-ms", 10000, "--near-copies", 0) as cluster:
        load(cluster.nodes[0])
        for node in cluster.nodes:
            for requests in ([("MGET", *KEYS[:1] * 10000)], [("MULTI",), *READS[:1] * 10000, ("EXEC",)]):
                with socket.create_connection(("127.0.0.1", node.port), 120) as s:
                    s.sendall(encode_all(requests))
                    while s.recv(1 << 18):
                        pass
        check_peak(*cluster.nodes)


def full_node():
    """Clients that do not read are closed before items are evicted for them, and hold up no short reply."""
    with Corral(*OPTIONS, "--maxmemory-policy", "lru") as node:
        fill(node)
        load(node)
        keys = node.ask("DBSIZE")
        crowd = send_together(node, node.port, encode_all([("MULTI",), *READS[:50], ("EXEC",)]), 100)
        until("some requests wait", lambda: number(node, "client_held_back") > 0)
        with Client(node.port) as latecomer:
            assert latecomer.pipeline([("GET", KEYS[0]), ("EXISTS", *KEYS)]) == [VALUE, len(KEYS)]
            assert latecomer.transaction(*READS) == [VALUE] * len(KEYS)
        assert 0 < number(node, "evicted_clients") <= len(crowd)
        assert node.ask("DBSIZE") > keys * 0.8
        check_peak(node)


def writers_first():
    """Clients that read only after they have written all their requests need more than the budget."""
    with Corral(*OPTIONS, "--maxmemory-policy", "noeviction", "--self-check", "no") as node:
        load(node)
        fill(node)
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
            s.settimeout(120)
            s.connect(("127.0.0.1", node.port))
            s.sendall(b"".join(encode(*read) + encode("EXISTS", VALUE[:4000]) for read in READS * 3) + encode("ECHO", "the end"))
            read_all([s], b"the end\r\n")
        check_peak(node)


def keep():
    with Corral("--maxmemory", "64mb", "--threads", 1, "--pack", "no", "--keep-memory", "90%") as node:
        fill(node)
        before = number(node, "used_memory")
        with Client(node.port) as client:
            _, kept = client.transaction(("CONFIG", "SET", "keep", "0.0* 0.1* 0.2* 0.3* 0.4*"), ("KEYS", "0.[0-4]*"))
            load(node)
            until("all these keys are kept", lambda: number(node, "kept_keys") == len(client("KEYS", "0.[0-4]*")))
        assert number(node, "kept_keys") == len(kept)
        check_peak(node, limit_mb=(before >> 20) + 10)


globals()[sys.argv[1]]()
