"""stack.py - starts the database, the caches and the web servers."""
import os
import re
import shutil
import socket
import subprocess
from contextlib import ExitStack, suppress

from lib.process import Process
from lib.servers import BIN, Cluster, Corral, Memcached, Redis
from results import Setup
from rows import SOURCES, Site
from workload import MACHINES

WORKERS = 16
NODE_SITES = SOURCES.parents[2] / "obj/apps"


def installed(program: str) -> str:
    path = shutil.which(program) or shutil.which(program, path="/usr/sbin")
    if path is None:
        raise FileNotFoundError(f"{program} is not installed: run `make deps bench-apps`")
    return path


class Database(Process):
    """MariaDB without accounts. It listens only on a socket in its private directory."""

    def __init__(self) -> None:
        super().__init__(installed("mariadbd"))
        self.socket, self.query_log, self.articles = self.home / "socket", self.home / "queries", 0
        self.arguments = ["--no-defaults", f"--datadir={self.directory}", f"--socket={self.socket}", "--skip-networking",
                          "--skip-grant-tables", "--general-log", f"--general-log-file={self.query_log}", "--max-connections=500",
                          "--innodb-flush-log-at-trx-commit=0", "--innodb-log-file-size=8M",
                          *["--user=root"] * (os.getuid() == 0)]

    def is_ready(self) -> bool:
        return "ready for connections" in self.log()

    def execute(self, statements: str) -> None:
        subprocess.run([installed("mariadb"), "--no-defaults", "--protocol=socket", f"--socket={self.socket}", "-e", statements],
                       check=True)

    def create_table(self) -> None:
        self.execute("CREATE DATABASE site; CREATE TABLE site.articles (id INT PRIMARY KEY, version INT, updated_at DATETIME(6))")

    def add_articles(self, count: int) -> range:
        ids = range(self.articles + 1, self.articles + count + 1)
        self.execute(f"INSERT INTO site.articles SELECT seq, 0, NOW(6) FROM site.seq_{ids[0]}_to_{ids[-1]}")
        self.articles += count
        return ids

    def queries_by_visit(self) -> dict[int, list[int]]:
        """Returns their positions in the log, which gets each query when it begins."""
        positions: dict[int, list[int]] = {}
        for query in re.finditer(rb"(?:Query|Execute)\t.*\bvisit_(\d+)", self.query_log.read_bytes()):
            positions.setdefault(int(query[1]), []).append(query.start())
        return positions


def start_cache(site: Site, setup: Setup, rules: list[list[str]], cleanup: ExitStack) -> list[int]:
    """Returns the port of each node."""
    if setup.nodes == 0 and site.protocol == "memcached":
        return [cleanup.enter_context(Memcached(program=installed("memcached"))).memcache_port]
    if setup.nodes == 0:
        return [cleanup.enter_context(Redis(program=installed("redis-server"))).port]
    options = "--maxmemory", "64mb"
    nodes: list[Corral] = ([cleanup.enter_context(Corral(*options, "--threads", 2))] if setup.nodes == 1 else
                           [*cleanup.enter_context(Cluster(setup.nodes, *options)).nodes])
    for rule in rules if setup.has_rule else []:
        subprocess.run([BIN + "/corral", "protect", "--host", "127.0.0.1", "--port", str(nodes[0].port), *rule], check=True,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return [node.memcache_port if site.protocol == "memcached" else node.port for node in nodes]


class WebServer(Process):
    """It always gets SIGTERM, also if the benchmark is killed, because its workers would survive a SIGKILL."""

    def __init__(self, site: Site, setup: Setup, database: Database, cache_ports: list[int]) -> None:
        self.source, self.database = SOURCES / site.source, database
        program = {".py": "gunicorn", ".rb": "ruby", ".php": "php-cgi", ".mjs": "node"}[self.source.suffix]
        super().__init__(installed(program))
        self.ports = self.take_ports(MACHINES if program == "node" else 1)  # each process of Node.js has its own
        self.port = self.ports[0]
        self.prefix = ["setpriv", "--pdeathsig", "TERM", "env", f"HOME={self.directory}", f"PORT={self.port}",
                       f"DB_SOCKET={database.socket}", f"PROTOCOL={site.protocol}",
                       "CACHE_PORTS=" + " ".join(map(str, cache_ports))]
        if program == "gunicorn":
            self.prefix += ["PYTHONDONTWRITEBYTECODE=1"]
            self.arguments = ["--bind", f"127.0.0.1:{self.port}", "--preload", "--pythonpath", SOURCES, "--threads", site.threads,
                              "--workers", WORKERS if site.threads == 1 else MACHINES, "--graceful-timeout", 0, self.source.stem]
        elif program == "php-cgi":
            self.prefix += [f"PHP_FCGI_CHILDREN={WORKERS}", "PHP_FCGI_MAX_REQUESTS=0"]
            self.arguments = ["-b", f"127.0.0.1:{self.port}", "-d", "cgi.force_redirect=0", "-d", "opcache.validate_timestamps=0",
                              "-d", "opcache.file_update_protection=0"]
        elif program == "ruby":
            self.arguments = [self.source]
        else:
            self.prefix += ["HOST=127.0.0.1", "NODE_ENV=production"]
            self.arguments = [NODE_SITES / "machines.mjs", site.build or site.source,
                              *["--import", "corral-cached/register"] * setup.has_hook]

    def is_ready(self) -> bool:
        for port in self.ports:
            socket.create_connection(("127.0.0.1", port)).close()
        return True

    def close(self) -> None:
        if self.is_running():
            with suppress(subprocess.TimeoutExpired):
                self.stop(5)
        super().close()
