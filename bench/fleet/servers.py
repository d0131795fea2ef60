"""servers.py - starts Redis, a Corral node or a Corral cluster on 127.0.0.1."""
import random
import socket
import subprocess
import time
from pathlib import Path

from options import Case, Options
from wire import resp

START_TIMEOUT_S = 30
# A server binds its ports only some time after they were chosen, so no port is chosen twice.
chosen_ports: set[int] = set()


def free_ports(count: int) -> range:
    """Returns consecutive ports below those that Linux gives to outgoing connections."""
    for first in random.sample(range(10000, 32000), 1000):
        ports = range(first, first + count)
        try:
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        if chosen_ports.isdisjoint(ports):
            chosen_ports.update(ports)
            return ports
    raise OSError(f"there are no {count} consecutive free ports")


def info(port: int) -> dict[str, str]:
    with socket.create_connection(("127.0.0.1", port), timeout=5) as sock, sock.makefile("rb") as replies:
        sock.sendall(resp("INFO", "cluster"))
        header = replies.readline()
        if not header.startswith(b"$"):
            raise ConnectionError(header)
        return dict(line.split(":", 1) for line in replies.read(int(header[1:])).decode().splitlines() if ":" in line)


class Server:
    def __init__(self, options: Options, case: Case, directory: Path) -> None:
        self.case, self.directory = case, directory
        self.ports, self.memcached_ports = free_ports(case.nodes), free_ports(case.nodes)
        command = [*self.command(options), "--bind", "127.0.0.1", "--port", self.ports[0]]
        with open(directory / "output.log", "wb") as log:
            self.process = subprocess.Popen([str(word) for word in command], cwd=directory, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)

    def command(self, options: Options) -> list[object]:
        server, nodes, programs = self.case.server, self.case.nodes, options.bin.resolve()
        if server == "redis":
            path = Path(options.redis).absolute()
            return [path / "redis-server" if path.is_dir() else path if path.exists() else options.redis, "--save", ""]
        words: list[object] = [programs / "corrald"]
        if nodes > 1:
            words = [programs / "corral", "up", nodes, "--dir", self.directory, "--cluster-port", free_ports(2 * nodes)[0],
                     "--cluster-client-port", free_ports(nodes)[0]]
        words += ["--memcache-port", self.memcached_ports[0], "--threads", options.threads, "--maxmemory", "128mb"]
        if server != "none":
            words += ["--herd-protect", "page:*" if server == "rule" else f"page:* {server}"]
        return words

    def is_ready(self) -> bool:
        try:
            nodes = [info(port) for port in self.ports]
        except OSError:
            return False
        return len(nodes) == 1 or all(node.get("cluster_state") == "ok" and node["cluster_granules_held"] != "0" and
                                      node["cluster_granules_moving"] == "0" for node in nodes)

    def wait_until_ready(self) -> None:
        deadline = time.monotonic() + START_TIMEOUT_S
        while not self.is_ready():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise ChildProcessError(f"the server '{self.case.server}' does not start")
            time.sleep(0.025)

    def log_tails(self) -> str:
        return "\n".join(f"{self.case}: {log.name}: {line}" for log in sorted(self.directory.glob("*.log"))
                         for line in log.read_text(errors="replace").splitlines()[-20:])

    def stop(self) -> None:
        self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
