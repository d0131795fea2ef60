"""nodes.py - real nodes on 127.0.0.1, and connections to them."""
import fcntl
import os
import pathlib
import random
import socket
import subprocess
import tempfile
import time

BIN = os.path.abspath(os.environ.get("CORRAL_BIN", pathlib.Path(__file__).parent / "../../bin"))
PATIENCE = 120  # seconds
PORTS_EACH = 200


class Error(str):
    """An error reply."""


def encode(word):
    return word if type(word) is bytes else str(word).encode()


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE)
        self.file, self.db = self.socket.makefile("rb"), 0

    def close(self):
        self.file.close()
        self.socket.close()

    def read(self):
        line = self.file.readline()
        assert line, "the node has closed the connection"
        kind, rest = line[:1], line[1:-2]
        if kind == b"$":
            return None if rest == b"-1" else self.file.read(int(rest) + 2)[:-2]
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        return int(rest) if kind == b":" else Error(rest.decode()) if kind == b"-" else rest

    def pipeline(self, db, requests):
        selects = [("SELECT", db)] * (db != self.db)
        self.db, parts = db, []
        for request in selects + requests:
            parts.append(b"*%d\r\n" % len(request))
            parts += [b"$%d\r\n%s\r\n" % (len(word), word) for word in map(encode, request)]
        self.socket.sendall(b"".join(parts))
        return [self.read() for _ in selects + requests][len(selects):]

    def ask(self, db, *words):
        [reply] = self.pipeline(db, [words])
        assert not isinstance(reply, Error), (words[:2], reply)
        return reply


def free_ports():
    """Takes a range of ports in the same way as tests/system/helper.bash, so that the tests can run side by side."""
    folder = pathlib.Path(tempfile.gettempdir(), "corral-ports.%d" % os.getuid())
    folder.mkdir(exist_ok=True)
    while True:
        number = random.randrange(100)
        with open(folder / str(number), "w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            for port in range(10240 + number * PORTS_EACH, 10240 + (number + 1) * PORTS_EACH):
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) != 0:
                        yield port


PORTS = free_ports()


class Nodes:
    """One node, or a cluster. The block of `with` ends with kill -9."""

    def __init__(self, folder, count, options):
        self.ports, self.processes, self.connections = [next(PORTS) for _ in range(count)], [], []
        gossip = [next(PORTS) for _ in range(count)]
        opens = time.time() + 0.4 * count
        for k, port in enumerate(self.ports):
            directory = folder / str(k)
            directory.mkdir(parents=True)
            own = {"bind": "127.0.0.1", "port": port, "memcache-port": 0, "dir": directory, **options}
            if count > 1:
                # The model must know whether a write was executed, so no request may time out on a busy machine.
                own |= {"cluster-enabled": "yes", "cluster-port": gossip[k], "cluster-link-port": next(PORTS),
                        "cluster-client-port": next(PORTS),
                        "cluster-config-file": directory / "state", "cluster-opens": "%.3f" % opens,
                        "cluster-seeds": " ".join("127.0.0.1:%d" % seed for seed in gossip), "cluster-lease-ms": 6000,
                        "cluster-forward-timeout": 60000, "cluster-hold-ms": 60000}
            with open(directory / "log", "wb") as log:
                self.processes.append(subprocess.Popen(
                    [BIN + "/corrald", *(str(word) for name, value in own.items() for word in ("--" + name, value))],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def __enter__(self):
        try:
            self.until_ready()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, failure, *_):
        has_ended = any(process.poll() is not None for process in self.processes)
        self.kill()
        assert not has_ended, "a node has ended by itself"

    def kill(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
        for connection in self.connections:
            connection.close()

    def is_ready(self):
        """Only here the drill reads what nodes say about themselves."""
        try:
            while len(self.connections) < len(self.ports):
                self.connections.append(Connection(self.ports[len(self.connections)]))
        except ConnectionRefusedError:
            return False
        if len(self.ports) == 1:
            return True
        every = [dict(line.split(":", 1) for line in connection.ask(0, "INFO", "cluster").decode().split("\r\n") if ":" in line)
                 for connection in self.connections]
        wanted = {"cluster_state": "ok", "cluster_members_alive": str(len(every)), "cluster_granules_moving": "0"}
        held = [int(info["cluster_granules_held"]) for info in every]
        return all(wanted.items() <= info.items() for info in every) and min(held) > 0 and sum(held) == 1024

    def until_ready(self):
        limit = time.monotonic() + PATIENCE
        while not self.is_ready():
            assert all(process.poll() is None for process in self.processes), "a node does not start"
            assert time.monotonic() < limit, "the nodes do not agree"
            time.sleep(0.05)

    def corral(self, k, *words):
        """Starts the tool for node K."""
        return subprocess.Popen([BIN + "/corral", "-h", "127.0.0.1", "-p", str(self.ports[k]), *map(str, words)],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
