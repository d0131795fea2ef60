"""complete.py - finds the commands that no row times."""
import re
from pathlib import Path

from measure import loaded_rows
from rows import Refused
from targets import Link, Target

COMMANDS = Path(__file__).resolve().parents[2] / "server/command"
SIZE_MAX = 60
# These commands are for a cluster, or Corral refuses them, or they change or stop the server itself.
NOT_TIMED = {
    "resp": "asking cluster nodes readonly readwrite restore-asking "
            "bgrewriteaof bgsave debug module replicaof save shutdown slaveof",
    "text": "config cache_memlimit lru lru_crawler shutdown slabs watch",
}
# How each protocol lists its commands, and how a request begins.
TABLES = {"resp": ("commands.def", rb"\*\d+\r\n\$\d+\r\n([\w.-]+)\r\n"), "text": ("memcache/memcache.def", rb"(?m)^([a-z_-]+)\b")}


def commands_without_rows(server: Target, pattern: str) -> list[str]:
    """Runs one unit of each row with little data, and notes the commands that it sends while the clock would run."""
    timed = {protocol: set(names.split()) for protocol, names in NOT_TIMED.items()}
    for row in loaded_rows([server], 0, lambda row: re.search(pattern, row.name), SIZE_MAX):
        errors, session = server.errors(), (row.session or row.requests)(server)
        play = next(session)(1)
        sent: list[bytes] = []
        Link.transcript = sent
        play()
        Link.transcript = None
        next(session, None)
        if server.errors() != errors and not row.fails:
            raise Refused(f"Corral has replied with an error in the row {row.name}")
        if row.protocol in TABLES:
            verbs = re.findall(TABLES[row.protocol][1], b"".join(sent))
            timed[row.protocol].update(verb.decode().lower() for verb in verbs)
    return [f"{name} ({protocol})" for protocol, (table, _) in TABLES.items()
            for name in re.findall(r"(?m)^[A-Z]+\(([^,]+),", (COMMANDS / table).read_text()) if name not in timed[protocol]]
