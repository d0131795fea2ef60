#!/usr/bin/env python3
"""few_files.py node|cluster - idle clients fill a node that may open only a few files. Its own work must go on."""
import os
import socket
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.ports import take_ports  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import Cluster, Corral, Member  # noqa: E402
from lib.waiting import until  # noqa: E402

FILES, LOADS, THREADS = 400, 40, 96
# Root could raise the limit again.
LIMITED = ["prlimit", f"--nofile={FILES}:{FILES}", *["setpriv", "--bounding-set=-sys_resource"] * (os.getuid() == 0)]


def connect(port, count, source="127.0.0.1"):
    return [socket.create_connection(("127.0.0.1", port), source_address=(source, 0)) for _ in range(count)]


def fill(node, http_port):
    """Returns the idle connections, when the node refuses further ones."""
    idle = [s for i in range(1, 5) for s in connect(http_port, 32, f"127.0.0.{i}")] + connect(node.memcache_port, 20)
    try:
        while True:
            idle.append(Client(node.port))
            idle[-1]("PING")
    except (ReplyError, ConnectionError):
        assert len(idle) > 128 + FILES // 4, "too few files are left for clients"
        return idle


class Origin(BaseHTTPRequestHandler):
    """Answers only when all loads have a connection."""
    all_there = threading.Barrier(LOADS)

    def do_GET(self):
        self.all_there.wait(60)
        self.send_response(200)
        self.send_header("Content-Length", "6")
        self.end_headers()
        self.wfile.write(b"loaded")

    def log_message(self, *_):
        pass


def check_node():
    [http_port] = take_ports(1)
    ThreadingHTTPServer.request_queue_size = LOADS
    origin = ThreadingHTTPServer(("127.0.0.1", 0), Origin)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    rule = f"page:* http://127.0.0.1:{origin.server_port}/{{key}} timeout 60000 retries 0"
    with Corral("--http-port", http_port, "--origin", rule, "--keep", "kept:*", "--appendonly", "yes", prefix=LIMITED) as node:
        ask, readers = Client(node.port), [Client(node.port) for _ in range(LOADS)]
        idle = fill(node, http_port)
        for i, reader in enumerate(readers):
            reader.send(("GET", f"page:{i}"))
        assert [reader.receive(1) for reader in readers] == [[b"loaded"]] * LOADS
        ask.pipeline([("SET", "kept:1", "value"), ("SAVE",)])
        assert ask.info("stats")["no_file_rejected"] == "0", f"maxclients is too high for {len(idle)} clients"


def check_cluster():
    [http_port] = take_ports(1)
    cluster = Cluster(3, "--threads", 4)
    full = cluster.nodes[0]
    full.prefix, full.arguments = LIMITED, [*full.arguments, "--http-port", http_port]
    with cluster:
        idle = fill(full, http_port) + connect(full.link_port, 200) + connect(full.cluster_port, 60)
        seeds = " ".join(f"127.0.0.1:{node.cluster_port}" for node in cluster.nodes)
        with Member("--threads", THREADS, "--maxmemory", "1gb", "--cluster-seeds", seeds) as new:
            until("the new node has its share", lambda: new.info("everything")["cluster_granules_held"] != "0")
            writers = [Client(node.port) for node in [new] * THREADS + cluster.nodes[1:] * 4]
            for writer in writers:
                writer.pipeline(("SET", i, "value") for i in range(40))
            assert writers[-1]("MGET", *range(40)) == [b"value"] * 40
            until(f"some of {len(idle)} idle connections are closed", lambda: "event=client_closed_for_files" in full.log())


{"node": check_node, "cluster": check_cluster}[sys.argv[1]]()
