#!/usr/bin/env python3
"""bursts.py CASE SANITIZED - many clients ask a node of 64 MB for long replies at the same moment."""
import contextlib
import os
import random
import selectors
import socket
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import encode, encode_all  # noqa: E402
from lib.servers import Cluster, Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

MAXMEMORY_MB, CONSTANT_MB, CLIENTS = 64, 48, 40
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


def late_answers():
    """The whole crowd arrives before the first answer shows how long the other nodes' values are."""
    with Cluster(3, *OPTIONS, "--cluster-lease-ms", 10000, "--cluster-hold-ms", 2000) as cluster:
        node, *others = cluster.nodes
        load(node)
        for other in others:
            other.freeze()
        crowd = send_together(node, node.port, encode_all([("MGET", *KEYS), ("ECHO", "the end")]))
        time.sleep(0.3)  # the fault: so long do the others stall
        for other in others:
            other.resume()
        read_all(crowd, b"the end\r\n")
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


def writer_beside_stalled_client():
    """The stalled client has more unread replies, so the writer must not wait for the largest client."""
    with Corral(*OPTIONS, "--threads", 1, "--self-check", "no") as node, socket.socket() as s:
        load(node)
        stalled, = send_together(node, node.port, encode_all([("MULTI",), *READS * 3, ("EXEC",)]), 1)
        until("its reply is there", lambda: number(node, "client_memory") > 2 * REPLY_BYTES)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
        s.settimeout(30)
        s.connect(("127.0.0.1", node.port))
        s.sendall(b"".join(encode(*read) + encode("EXISTS", VALUE[:16000]) for read in READS) + encode("ECHO", "the end"))
        read_all([s], b"the end\r\n")
        stalled.close()


def slow_readers():
    """A client that never reads does not cost those their connections that pause between their reads."""
    def read_slowly(s):
        got = 0
        while got < REPLY_BYTES:
            data = s.recv(REPLY_BYTES // 4, socket.MSG_WAITALL)
            assert data, "the node has closed a client that reads"
            got += len(data)
            time.sleep(0.15)

    with Corral(*OPTIONS, "--threads", 1, "--self-check", "no") as node:
        load(node)
        fill(node)
        load(node)
        stalled = send_together(node, node.port, encode_all(TRANSACTION), 2)
        until("the second one waits", lambda: number(node, "client_held_back") > 0)
        readers = send_together(node, node.port, encode_all(TRANSACTION), 4)
        for s in readers:
            s.settimeout(None)
        with ThreadPoolExecutor(len(readers)) as pool:
            list(pool.map(read_slowly, readers))
        assert number(node, "evicted_clients") <= len(stalled)


def busy_node():
    """The node is busy for longer than it waits for a reader. This time does not count against the clients."""
    with Corral(*OPTIONS, "--threads", 1, "--self-check", "no", "--enable-debug-command", "yes") as node:
        load(node)
        fill(node)
        load(node)
        crowd = send_together(node, node.port, encode_all([*TRANSACTION, ("ECHO", "the end")]), 4)
        until("some of them wait", lambda: number(node, "client_held_back") > 0)
        node.ask("DEBUG", "SLEEP", 3.5)
        assert number(node, "evicted_clients") == 0
        read_all(crowd, b"the end\r\n")


def busy_after_stalled_clients():
    """Each stalled client halves the time of the next one. Still, a long turn alone costs none its connection."""
    with Corral(*OPTIONS, "--threads", 1, "--self-check", "no", "--enable-debug-command", "yes") as node:
        load(node)
        fill(node)
        load(node)
        crowd = send_together(node, node.port, encode_all(TRANSACTION), 100)
        until("five are closed", lambda: number(node, "evicted_clients") >= 5)
        with Client(node.port) as client:
            before, _ = client.pipeline([("INFO",), ("DEBUG", "SLEEP", 1)])
            client("PING")  # the node decides in the next turn
            assert b"\nevicted_clients:%d\r" % int(client.info()["evicted_clients"]) in before
        for s in crowd:
            s.close()


def scripts_in_full_node():
    keys = KEYS + KEYS[:100]
    with Corral(*OPTIONS, "--maxmemory-policy", "lru", "--self-check", "no") as node:
        fill(node)
        node.ask("RPUSH", "list", *[VALUE + b"%d" % n for n in range(len(keys))])
        before = node.ask("DBSIZE")
        burst(node, [("EVAL", "return redis.call('LRANGE', KEYS[1], 0, -1)", 1, "list")])
        assert node.ask("DBSIZE") > before * 0.9 or IS_SANITIZED
        check_peak(node)


def huge_requests():
    """If nothing can be evicted, requests that need too much fail, and shorter ones still work."""
    script = "local t = {} for i = 1, ARGV[1] do t[i] = string.rep('x', 1e5) .. i end return #t"
    with Corral(*OPTIONS, "--maxmemory-policy", "noeviction", "--maxmemory-clients", "1gb", "--self-check", "no") as node:
        load(node)
        fill(node)
        with Client(node.port, raises=False) as client:
            assert client("EVAL", script, 0, 50) == 50
            assert "not enough memory" in str(client("EVAL", script, 0, 550)) or IS_SANITIZED
            assert client.transaction(*READS * 4) == [VALUE] * len(KEYS) * 4
        if not IS_SANITIZED:
            s, = send_together(node, node.port, encode_all([("MULTI",), *READS * 15, ("EXEC",)]), 1)
            while s.recv(1 << 18):
                pass
        check_peak(node)


def huge_answers():
    """Each part of the reply is allowed, but no node has room for all that the clients ask for at once."""
    options = ("--maxmemory-policy", "noeviction", "--self-check", "no", "--cluster-lease-ms", 10000, "--near-copies", 0)
    with Cluster(2, *OPTIONS, *options) as cluster:
        node = cluster.nodes[0]
        load(node)
        fill(node)
        for request in [("MGET", *KEYS * 15)], [("MULTI",), *READS * 15, ("EXEC",)]:
            for s in send_together(node, node.port, encode_all(request), 4):
                with s, contextlib.suppress(ConnectionResetError):
                    while s.recv(1 << 18):
                        pass
        with Client(node.port) as client:
            assert client("MGET", *KEYS) == [VALUE] * len(KEYS)
        check_peak(*cluster.nodes)


def huge_list():
    """The store makes room for these replies, although the commands lock its only shard."""
    options = ("--maxmemory", "192mb", "--threads", 1, "--maxmemory-policy", "lru", "--self-check", "no")
    with Corral(*OPTIONS, *options) as node, Client(node.port) as client:
        fill(node)
        for _ in range(12):
            count = client("RPUSH", "list", *[VALUE] * len(KEYS))
        assert client.transaction(("LRANGE", "list", 0, -1), ("LLEN", "list")) == [[VALUE] * count, count]
        assert client("DUMP", "list").count(VALUE) == count
        check_peak(node, limit_mb=192 + CONSTANT_MB)


def keep_with_journal():
    """Only the journal may move items then. The transaction evicts before it gets a turn."""
    with tempfile.TemporaryDirectory() as folder:
        options = ("--maxmemory", "32mb", "--threads", 1, "--pack", "no", "--keep-memory", "90%", "--keep", "other:*",
                   "--dir", folder, "--appendonly", "yes", "--self-check", "yes")
        with Corral(*options) as node, Client(node.port) as client:
            fill(node)
            _, kept, *_ = client.transaction(("CONFIG", "SET", "keep", "0.0* 0.1* 0.2*"), ("KEYS", "0.[0-2]*"),
                                             *[("SET", key, VALUE) for key in KEYS])
            until("all these keys are kept", lambda: number(node, "kept_keys") == len(client("KEYS", "0.[0-2]*")))
            assert number(node, "kept_keys") == len(kept)
        with Corral(*options, "--keep", "0.0* 0.1* 0.2*") as node:
            assert node.ask("EXISTS", *kept) == len(kept)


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
