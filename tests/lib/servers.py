"""servers.py - Corral, Redis and memcached on 127.0.0.1. Your arguments come last, so they override the defaults."""
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .client import Client, MemcachedClient
from .process import Process
from .resp import ReplyError
from .waiting import until

BIN = os.path.abspath(os.environ.get("CORRAL_BIN", Path(__file__).resolve().parents[2] / "bin"))
CORRALD = BIN + "/corrald"
GRANULES = 1024


class Server(Process):
    """A program that speaks RESP, and takes --bind and --port. `settings` are the keyword arguments of Process."""

    def __init__(self, program: str | Path, *arguments: object, **settings: Any) -> None:
        super().__init__(program, **settings)
        [self.port] = self.take_ports(1)
        self.arguments = ["--bind", "127.0.0.1", "--port", self.port, *arguments]

    def ask(self, *words: object) -> Any:
        """Sends one request over a new connection. Strings come back as str."""
        with Client(self.port, text=True) as client:
            return client(*words)

    def info(self, *sections: str) -> dict[str, str]:
        with Client(self.port) as client:
            return client.info(*sections)

    def is_ready(self) -> bool:
        try:
            return bool(self.ask("PING"))
        except (ConnectionError, ReplyError) as error:
            return str(error).startswith("NOAUTH")


class Redis(Server):
    def __init__(self, *arguments: object, program: str | Path = "redis-server", **settings: Any) -> None:
        super().__init__(program, "--save", "", *arguments, **settings)


class Memcached(Process):
    def __init__(self, *arguments: object, program: str | Path = "memcached", **settings: Any) -> None:
        super().__init__(program, **settings)
        [self.memcache_port] = self.take_ports(1)
        self.arguments = ["-l", "127.0.0.1", "-p", self.memcache_port, "-t", 1, *["-u", "root"] * (os.getuid() == 0), *arguments]

    def is_ready(self) -> bool:
        try:
            with MemcachedClient(self.memcache_port) as client:
                return bool(client("version"))
        except ConnectionError:
            return False


class Corral(Server):
    def __init__(self, *arguments: object, program: str | Path = CORRALD, **settings: Any) -> None:
        super().__init__(program, **settings)
        [self.memcache_port] = self.take_ports(1)
        self.arguments += ["--memcache-port", self.memcache_port, "--threads", 1, *arguments]


class Member(Corral):
    """A node of a cluster."""

    def __init__(self, *arguments: object, **settings: Any) -> None:
        super().__init__(**settings)
        self.cluster_port, self.link_port, self.client_port = self.take_ports(3)
        self.arguments += ["--cluster-enabled", "yes", "--cluster-config-file", "state", "--cluster-port", self.cluster_port,
                           "--cluster-link-port", self.link_port, "--cluster-client-port", self.client_port, *arguments]


def agree(infos: Sequence[dict[str, str]]) -> bool:
    """Returns true if the nodes with these INFOs are the whole cluster, serve all keys, and move none."""
    wanted = {"cluster_state": "ok", "cluster_members_alive": str(len(infos)), "cluster_granules_moving": "0",
              "cluster_granules_pulling": "0"}
    return (all(wanted.items() <= info.items() for info in infos) and
            sum(int(info["cluster_granules_held"]) for info in infos) == GRANULES)


class Cluster:
    """`with` starts all nodes, waits until they have settled, and closes them.

    With `seeds=5`, there are five voters. Node K gets the home `home`/K."""

    def __init__(self, count: int, *arguments: object, seeds: int = 3, home: Path | None = None, **settings: Any) -> None:
        self.nodes = [Member(*arguments, home=home / str(k) if home else None, **settings) for k in range(count)]
        for node in self.nodes:
            node.arguments += ["--cluster-seeds", " ".join(f"127.0.0.1:{seed.cluster_port}" for seed in self.nodes[:seeds])]
        self.port, self.memcache_port = self.nodes[0].port, self.nodes[0].memcache_port

    def start(self) -> "Cluster":
        """Starts the nodes that are not running."""
        for node in [node.start(wait=False) for node in self.nodes if not node.is_running()]:
            node.until_ready()
        self.until_settled()
        return self

    def until_settled(self, without: Sequence[Member] = (), protected: bool = False) -> None:
        """Waits until the nodes agree, their voters vouch, and each has a share of the keys.

        `without` names the nodes that are down or frozen. If `protected` is set, the replicas must be complete, too."""
        nodes = [node for node in self.nodes if node not in without]

        def is_complete(info: dict[str, str]) -> bool:
            voters = min(int(info["cluster_seats"]), len(nodes))
            gap = info.get("kept_unprotected_reason", "none")  # early versions lack the field
            return (info["cluster_granules_held"] != "0" and int(info["cluster_seats_vouching"]) >= voters and
                    (not protected or gap in ("none", "standby-off")))

        def is_settled() -> bool:
            for node in nodes:
                node.check_running()
            infos = [node.info("everything") for node in nodes]
            return agree(infos) and all(map(is_complete, infos))

        until("the cluster has settled", is_settled, ignoring=(ConnectionError,),
              details=lambda: "\n".join(node.log_tail() for node in nodes))

    def cpu_ns(self) -> int:
        return sum(node.cpu_ns() for node in self.nodes if node.is_running())

    def close(self) -> None:
        for node in self.nodes:
            node.close()

    def __enter__(self) -> "Cluster":
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()
