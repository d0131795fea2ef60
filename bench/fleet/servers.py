"""servers.py - starts Redis, a Corral node or a Corral cluster on 127.0.0.1."""
import contextlib
import subprocess
import sys
from pathlib import Path

from options import Case, Options

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib.client import Client  # noqa: E402
from lib.process import Process  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import agree  # noqa: E402

START_TIMEOUT_S = 30


class Server(Process):
    def __init__(self, options: Options, case: Case) -> None:
        super().__init__(case.server)
        self.case, self.ports, self.memcached_ports = case, self.take_ports(case.nodes), self.take_ports(case.nodes)
        program, *arguments = self.command(options)
        self.program, self.arguments = str(program), [*arguments, "--bind", "127.0.0.1", "--port", self.ports[0]]

    def command(self, options: Options) -> list[object]:
        server, nodes, programs = self.case.server, self.case.nodes, options.bin.resolve()
        if server == "redis":
            path = Path(options.redis).absolute()
            return [path / "redis-server" if path.is_dir() else path if path.exists() else options.redis, "--save", ""]
        words: list[object] = [programs / "corrald"]
        if nodes > 1:
            words = [programs / "corral", "up", nodes, "--dir", self.directory, "--cluster-port", self.take_ports(2 * nodes)[0],
                     "--cluster-client-port", self.take_ports(nodes)[0]]
        words += ["--memcache-port", self.memcached_ports[0], "--threads", options.threads, "--maxmemory", "128mb"]
        if server != "none":
            words += ["--herd-protect", "page:*" if server == "rule" else f"page:* {server}"]
        return words

    def is_ready(self) -> bool:
        try:
            nodes = [Client(port, 5).info("cluster") for port in self.ports]
        except (OSError, ReplyError):
            return False
        return len(nodes) == 1 or agree(nodes) and all(node["cluster_granules_held"] != "0" for node in nodes)

    def wait_until_ready(self) -> None:
        try:
            self.until_ready(START_TIMEOUT_S)
        except OSError:
            raise ChildProcessError(f"the server '{self.case.server}' does not start") from None

    def log_tails(self) -> str:
        return "\n".join(f"{self.case}: {log.name}: {line}" for log in sorted(self.home.rglob("*log"))
                         for line in log.read_text(errors="replace").splitlines()[-20:])

    def close(self) -> None:
        if self.is_running():
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.stop(30)  # so that `corral up` waits for its nodes
        super().close()
