"""any_key.py SERVER - the tools that send keys to another server must leave it unchanged, whatever bytes its keys have.

SERVER is memcached, new-memcached, old-memcached, redis or corral. The second and third are this machine's memcached behind a
proxy that imitates the replies of other versions."""
import contextlib
import re
import signal
import socket
import struct
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.ports import take_ports  # noqa: E402
from lib.servers import CORRALD, Corral, Memcached, Redis  # noqa: E402
from lib.waiting import until  # noqa: E402

TOOL = str(Path(CORRALD).with_name("corral"))
BYTES = [bytes([byte]) for byte in range(256)]
KEYS = sorted({key for byte in BYTES for key in (byte, b"a" + byte + b"flush_all", b"b" + byte + b"\ndelete page:1" + byte)} | {
    b"search:tea\r\nflush_all", b"x\r\nFLUSHALL\r\n", b"page:1 T1", b"page:2 N1 R99999", b"%0D%0Aflush_all", b"%s%n", b"k" * 250,
    b"\n" * 187, b"c" * 240 + b"\nflush_all", *(b"page:%d" % i for i in range(400))})


def value_of(key):
    return b"<p>This is the page of %s.</p>" % key[:20].hex().encode() * 5


def run_tools(address, make_request):
    said = subprocess.run([TOOL, "pack-try", address], check=True, stdout=subprocess.PIPE, text=True).stdout
    assert int(re.match(r"(\d+) of \1 random keys", said)[1]) >= 400, said
    with subprocess.Popen([TOOL, "record", address, "--seconds", "60"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as tool:
        while not (line := tool.stdout.readline()).startswith(b"Recording"):
            assert line, "the recording has not begun"
        until("a recorded request", lambda: make_request() and b",page:1," in Path("trace.csv").read_bytes())
        tool.send_signal(signal.SIGINT)
        said = tool.communicate()[0]
    assert tool.returncode == 0, said
    assert int(re.search(rb"# census_keys=(\d+)", Path("trace.csv").read_bytes())[1]) >= 400


# ---- memcached ----

def binary(client, opcode, key, extras=b"", value=b""):
    """Only the binary protocol can name every key. Returns the status, the CAS number, and the rest of the reply."""
    body = extras + key + value
    client.socket.sendall(struct.pack("!BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(body), 0, 0) + body)
    status, length, cas = struct.unpack("!6xHI4xQ", client.file.read(24))
    return status, cas, client.file.read(length)


class Proxy:
    """The crawler is busy at first. Then a new server begins its list with OK, and an old one knows only `metadump all`."""

    def __init__(self, port, is_new):
        self.server_port, self.is_new, self.refusals = port, is_new, [b"BUSY currently processing crawler request\r\n"]
        self.refusals += [b"OK\r\nERROR locked try again later\r\n"] * is_new
        [self.port] = take_ports(1)
        threading.Thread(target=self.serve, args=[socket.create_server(("127.0.0.1", self.port))], daemon=True).start()

    def serve(self, listener):
        while True:
            ends = listener.accept()[0], socket.create_connection(("127.0.0.1", self.server_port))
            for end in ends:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for copy in self.copy_requests, self.copy_replies:
                threading.Thread(target=copy, args=ends, daemon=True).start()

    def copy_requests(self, client, server):
        with contextlib.suppress(OSError):
            for line in client.makefile("rb"):
                if b"metadump" in line and self.refusals:
                    client.sendall(self.refusals.pop())
                elif not self.is_new and line.startswith((b"lru_crawler metadump hash", b"m")):
                    client.sendall(b"BADCLASS invalid class id\r\n" if b"hash" in line else b"ERROR\r\n")
                else:
                    server.sendall(line)
            server.shutdown(socket.SHUT_WR)

    def copy_replies(self, client, server):
        previous = b""
        with contextlib.suppress(OSError):
            for line in server.makefile("rb"):
                if self.is_new and line.startswith(b"key=") and not previous.startswith((b"key=", b"OK")):
                    client.sendall(b"OK\r\n")
                client.sendall(previous := line)


def check_memcached(kind):
    with Memcached() as server, MemcachedClient(server.memcache_port) as text, MemcachedClient(server.memcache_port) as client:
        stored = {key: binary(client, 1, key, struct.pack("!II", 0, 0), value_of(key))[1] for key in KEYS}
        for key in KEYS[::2]:  # items that a client has read are treated in another way
            binary(client, 0, key)
        port = server.memcache_port if kind == "memcached" else Proxy(server.memcache_port, kind == "new-memcached").port
        run_tools(f"memcached://127.0.0.1:{port}", lambda: text("get page:1"))
        stats = dict(line.split()[1:3] for line in text("stats").splitlines()[:-1])
        assert [int(stats[name]) for name in (b"cmd_flush", b"cmd_touch", b"delete_hits", b"delete_misses")] == [0] * 4, stats
        assert int(stats[b"total_items"]) == len(KEYS)
        for key, cas in stored.items():
            assert binary(client, 0, key) == (0, cas, bytes(4) + value_of(key)), key


# ---- Redis and Corral ----

def contents(client):
    found = {}
    for database in 2, 0:
        client("SELECT", database)
        keys = client("KEYS", "*")
        found[database] = dict(zip(keys, zip(client("MGET", *keys), client.pipeline(("TTL", key) for key in keys))))
    return found


def check_redis(kind):
    with (Redis if kind == "redis" else Corral)() as server, Corral() as node, Client(server.port) as client:
        for database in 2, 0:
            client.pipeline([("SELECT", database), *(("SET", key, value_of(key)) for key in [b"", *KEYS])])
        before = contents(client)
        run_tools(f"redis://127.0.0.1:{server.port}", lambda: client("GET", "page:1"))
        subprocess.run([TOOL, "-h", "127.0.0.1", "-p", str(node.port), "import", f"127.0.0.1:{server.port}"], check=True)
        assert contents(client) == before
        assert contents(Client(node.port)) == before


(check_memcached if sys.argv[1].endswith("memcached") else check_redis)(sys.argv[1])
