"""test_lib.py - tests this package. tests/system/python_lib.bats runs it."""
import os
import select
import socket
import subprocess
import sys
import threading
import unittest
from pathlib import Path

from . import ports
from .client import Client, MemcachedClient
from .resp import Decoder, Incomplete, Push, ReplyError, encode
from .servers import Cluster, Corral, Memcached, Redis
from .waiting import until


def script(text: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen([sys.executable, "-B", "-c", text], cwd=Path(__file__).parents[1], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)


class Basics(unittest.TestCase):
    def test_lengths_count_bytes(self) -> None:
        self.assertEqual(encode("é", b"\xff", 10), b"*3\r\n$2\r\n\xc3\xa9\r\n$1\r\n\xff\r\n$2\r\n10\r\n")

    def test_only_whole_replies_are_decoded(self) -> None:
        for data, reply in {b":-1\r\n": -1, b"$-1\r\n": None, b"*-1\r\n": None, b"$2\r\n\r\n\r\n": b"\r\n", b"$0\r\n\r\n": b"",
                            b"*2\r\n+OK\r\n-ERR x\r\n": [b"OK", ReplyError("ERR x")], b"=5\r\ntxt:a\r\n": b"a",
                            b"%1\r\n,1.5\r\n~2\r\n_\r\n#t\r\n": [b"1.5", [None, True]]}.items():
            self.assertEqual(Decoder().parse(data * 3, len(data)), (reply, 2 * len(data)))
            for length in range(len(data)):
                self.assertRaises(Incomplete, Decoder().parse, data[:length])
        self.assertRaises(ValueError, Decoder().parse, b"END\r\n")

    def test_verbatim_replies_keep_their_types(self) -> None:
        reply, _ = Decoder(verbatim=True).parse(b"*6\r\n+OK\r\n$2\r\nOK\r\n:1\r\n-ERR x\r\n$-1\r\n*-1\r\n")
        self.assertEqual(reply, [b"+OK", b"OK", b":1", b"-ERR x", b"$-1", b"*-1"])

    def test_timeout_has_the_details(self) -> None:
        with self.assertRaisesRegex(TimeoutError, "until it rains\nsunny"):
            until("it rains", lambda: False, 0, details=lambda: "sunny")

    def test_ports_are_locked_as_in_bats(self) -> None:
        self.assertEqual(int(os.environ["PORTS_EACH"]), ports.PORTS_EACH)
        number, rest = divmod(int(os.environ["FIRST_PORT"]) - ports.FIRST_PORT, ports.PORTS_EACH)
        lock = Path(os.environ["PORTS_LOCK_FILE"])
        self.assertEqual((lock.name, rest), (str(number), 0))
        ours = lock.with_name(str((ports.take_ports(1)[0] - ports.FIRST_PORT) // ports.PORTS_EACH))
        self.assertEqual(subprocess.call(["flock", "-n", ours, "true"]), 1)

    def test_busy_and_taken_ports_are_skipped(self) -> None:
        taken, [busy] = ports.take_ports(3), ports.take_ports(1)
        with socket.create_server(("127.0.0.1", busy)):
            ports.release_ports([busy])
            self.assertNotIn(ports.take_ports(1)[0], [*taken, busy])


class Clients(unittest.TestCase):
    def test_resp(self) -> None:
        for server in Corral(), Redis():
            with server, Client(server.port) as client, Client(server.port, text=True, raises=False) as lenient:
                self.assertRaises(ReplyError, client.pipeline, [("SET", "k", "v"), ("INCR", "k"), ("PING",)])
                self.assertRaises(ReplyError, client.transaction, ("INCR", "k"), ("PING",))
                self.assertEqual(client("MGET", "k", "none"), [b"v", None])
                self.assertEqual(list(map(type, lenient.transaction(("INCR", "k"), ("GET", "k")))), [ReplyError, str])
                pushes: list[Push] = []
                client.on_push = pushes.append
                client.pipeline([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "k"), ("DEL", "k")])
                self.assertEqual(until("a push arrives", lambda: client("PING") and pushes), [[b"invalidate", [b"k"]]])
                self.assertEqual(client.info()["process_id"], str(server.pid))

    def test_memcached(self) -> None:
        servers: list[Corral | Memcached] = [Corral(), Memcached()]
        for server in servers:
            with server, MemcachedClient(server.memcache_port) as client:
                self.assertTrue(client("stats").endswith(b"\r\nEND"))
                self.assertEqual(client.pipeline([["set k 7 0 5", "END\r\n"], ["get k none"], ["mg k v"]]),
                                 [b"STORED", b"VALUE k 7 5\r\nEND\r\n\r\nEND", b"VA 5\r\nEND\r\n"])


class Launcher(unittest.TestCase):
    def test_freeze_kill_and_restart(self) -> None:
        with Corral("--keep", "*", "--appendonly", "yes", "--appendfsync", "always") as node:
            self.assertEqual(Path(f"/proc/{node.pid}/cwd").resolve(), node.directory.resolve())
            node.freeze()
            with Client(node.port, 0.05) as client:
                self.assertRaises(TimeoutError, client, "PING")
            node.resume()
            node.ask("SET", "k", "v")
            node.kill()
            starter = threading.Thread(target=node.start)  # the node must survive this thread
            starter.start()
            starter.join()
            until("the thread is gone", lambda: not Path(f"/proc/self/task/{starter.native_id}").exists())
            self.assertEqual((node.ask("GET", "k"), node.stop()), ("v", 0))
        self.assertFalse(node.home.exists())

    def test_failed_start_shows_the_log(self) -> None:
        with self.assertRaisesRegex(ChildProcessError, "nonsense"), Corral("--nonsense", 1):
            pass

    def test_server_dies_with_a_killed_script(self) -> None:
        home = Path(os.environ["BATS_TEST_TMPDIR"], "orphan")
        with script(f"from lib.servers import *; print(Corral(home=Path({str(home)!r})).start().port, flush=True); input()") as p:
            assert p.stdout
            with Client(int(p.stdout.readline())) as client:
                p.kill()
                if not select.select([client.socket], [], [], 60)[0]:
                    client.send(["SHUTDOWN"])
                    self.fail("the server has survived")

    def test_cluster_loses_a_node_and_gets_it_back(self) -> None:
        with Cluster(3) as cluster:
            cluster.nodes[2].kill()
            cluster.until_settled(without=cluster.nodes[2:])
            cluster.start()
            self.assertEqual(cluster.nodes[2].ask("PING"), "PONG")
        self.assertFalse(any(node.is_running() for node in cluster.nodes))
