"""targets.py - the servers that the sweep measures, and connections that do not decode their replies."""
import re
import struct
import sys
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib import resp  # noqa: E402
from lib.client import Client, Connection  # noqa: E402
from lib.process import Process  # noqa: E402
from lib.servers import Cluster, Corral, Memcached, Redis  # noqa: E402

Requests = Any  # encoded bytes, a tuple with the words of a request, or a list of these
BUFFER = memoryview(bytearray(1 << 22))
BLOCK_BYTES = 128 << 10


def encode(requests: Requests) -> bytes:
    if isinstance(requests, bytes):
        return requests
    return b"".join(map(encode, requests)) if isinstance(requests, list) else resp.encode(*requests)


def binary(opcode: int, key: str = "", extras: bytes = b"", value: bytes = b"") -> bytes:
    """Encodes a request of memcached's binary protocol."""
    body = extras + key.encode() + value
    return struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(body), 0, 0) + body


def blocks_of(requests: Iterable[Requests]) -> list[bytes]:
    blocks = [bytearray()]
    for request in requests:
        if len(blocks[-1]) > BLOCK_BYTES:
            blocks.append(bytearray())
        blocks[-1] += encode(request)
    return list(map(bytes, blocks))


# For each protocol: the request that ends a pipeline, and how its reply ends.
ENDS = {"resp": (encode(("ECHO", "~end~")), b"~end~\r\n"), "text": (b"mn\r\n", b"MN\r\n"),
        "binary": (binary(10), b"\x81\x0a" + bytes(22))}


class Link(Connection):
    transcript: list[bytes] | None = None  # if set, it gets all that any link sends

    def __init__(self, port: int, protocol: str) -> None:
        super().__init__(port, 120)
        self.last, self.ending = ENDS[protocol]

    def send(self, data: bytes) -> None:
        if Link.transcript is not None:
            Link.transcript.append(data)
        self.socket.sendall(data)

    def read(self, most: int = len(BUFFER)) -> memoryview:
        if (length := self.socket.recv_into(BUFFER, min(most, len(BUFFER)))) == 0:
            raise EOFError("the server has closed the connection")
        return BUFFER[:length]

    def skip(self, length: int) -> None:
        while length > 0:
            length -= len(self.read(length))

    def receive(self, ending: bytes = b"") -> None:
        tail = b""
        while not tail.endswith(ending or self.ending):
            tail = tail[-32:] + bytes(self.read()[-32:])

    def ask(self, requests: Requests) -> bytes:
        self.send(encode(requests) + self.last)
        replies = bytearray()
        while not replies.endswith(self.ending):
            replies += self.read()
        return bytes(replies)

    def bulk(self, *words: object) -> bytes:
        head, rest = self.ask(words).split(b"\r\n", 1)
        return rest[:int(head[1:])] if head[:1] == b"$" else head[1:]

    def load(self, blocks: Iterable[bytes]) -> None:
        for block in blocks:
            self.send(block + self.last)
            self.receive()


class Target:
    """Clients connect to the first of the running processes."""

    def __init__(self, name: str, processes: Sequence[Process], is_peer: bool) -> None:
        self.name, self.processes, self.is_peer = name, processes, is_peer
        self.process = process = processes[0]
        attributes = {"resp": "port", "text": "memcache_port", "binary": "memcache_port"}
        self.ports = {protocol: getattr(process, port) for protocol, port in attributes.items() if hasattr(process, port)}
        self.links = {protocol: self.connect(protocol) for protocol in self.ports}

    @property
    def link(self) -> Link:
        return self.links["resp"]

    def connect(self, protocol: str = "resp") -> Link:
        return Link(self.ports[protocol], protocol)

    def client(self) -> Client:
        """Returns a connection that decodes its replies."""
        return Client(self.ports["resp"])

    def cpu_seconds(self) -> float:
        return sum(time.clock_gettime(~each.pid << 3 | 2) for each in self.processes)  # as clock_getcpuclockid() would

    def info(self, section: str, field: str) -> int:
        found = re.search(rb"\n%s:(\d+)" % field.encode(), self.link.ask(("INFO", section)))
        assert found, f"{self.name} does not report {field}"
        return int(found[1])

    def errors(self) -> int:
        return self.info("stats", "total_error_replies") if "resp" in self.links else 0


def start(name: str, program: str, nodes: int = 1) -> Target:
    """A peer is always a single server."""
    if name == "memcached":
        return Target(name, [Memcached("-m", 4096, "-I", "4m", "-R", 1000, program=program).start()], True)
    if name in ("Redis", "Valkey"):
        return Target(name, [Redis(program=program).start()], True)
    if nodes > 1:
        return Target(name, Cluster(nodes, "--maxmemory", "4gb", program=program).start().nodes, False)
    return Target(name, [Corral("--maxmemory", "4gb", program=program).start()], False)
