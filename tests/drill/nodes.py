"""nodes.py - real nodes on 127.0.0.1, and connections to them."""
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.client import Client  # noqa: E402
from lib.process import flags  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import BIN, Cluster, Corral  # noqa: E402

TIMEOUT_S = 120  # seconds


class Connection:
    """Selects the database that each call names."""

    def __init__(self, port):
        self.client, self.db = Client(port, TIMEOUT_S, raises=False), 0

    def pipeline(self, db, requests):
        selects, self.db = [("SELECT", db)] * (db != self.db), db
        return self.client.pipeline(selects + requests)[len(selects):]

    def ask(self, db, *words):
        [reply] = self.pipeline(db, [words])
        assert not isinstance(reply, ReplyError), (words[:2], reply)
        return reply


class Nodes:
    """One node, or a cluster. The block of `with` ends with kill -9."""

    def __init__(self, folder, count, options):
        if count == 1:
            self.system = Corral(*flags(options), home=folder)
        else:
            # The model must know whether a write was executed, so no request may time out on a busy machine.
            self.system = Cluster(count, *flags(options), "--cluster-lease-ms", 6000, "--cluster-forward-timeout", 60000,
                                  "--cluster-hold-ms", 60000, "--cluster-opens", "%.3f" % (time.time() + 0.4 * count),
                                  seeds=count, home=folder)
        self.servers = [self.system] if count == 1 else self.system.nodes
        self.ports = [server.port for server in self.servers]

    def __enter__(self):
        self.system.__enter__()
        self.connections = list(map(Connection, self.ports))
        return self

    def __exit__(self, *_):
        all_run = all(server.is_running() for server in self.servers)
        self.system.close()
        assert all_run, "a node has ended by itself"

    def corral(self, k, *words):
        """Starts the tool for node K."""
        return subprocess.Popen([BIN + "/corral", "-h", "127.0.0.1", "-p", str(self.ports[k]), *map(str, words)],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
