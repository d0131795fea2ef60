"""real.py - lets real client libraries serve the requests, in a child process (driver.mjs or driver.rb).

A driver has a separate client for each application process. The database and all counting stay in application.py.
Each message is a line of JSON with an `id`:

    to the driver      `op` (get, put, delete or fetch), `process`, `key`, `value` and `ttl` in seconds
    from the driver    `load`, if a fetch needs a query. The answer has the `op` "loaded", and the `value`
    from the driver    `value` and `merged`, or `error`. This ends the request
"""
import itertools
import json
import os
import socket
import subprocess
from pathlib import Path
from typing import Any

from application import Load, Page
from loop import Callback, Loop, RequestError, Stream, Task
from options import ROOT, Case, Options
from servers import Server
from wire import parse_line

HERE = Path(__file__).resolve().parent


def install_node_modules(scratch: Path) -> str:
    """Installs the libraries with the script of tests/clients, unless they are there. Returns their directory."""
    script = '. "$BATS_TEST_DIRNAME/node_modules.bash"; install_node_modules; realpath "$MODULES"'
    environment = {**os.environ, "BATS_TEST_DIRNAME": str(ROOT / "tests/clients"), "BATS_FILE_TMPDIR": str(scratch)}
    directory = subprocess.check_output(["bash", "-c", script], env=environment, text=True).strip()
    if (scratch / "why").exists():
        raise OSError((scratch / "why").read_text().strip())
    return directory


class RealClient:
    def __init__(self, loop: Loop, options: Options, case: Case, server: Server) -> None:
        if case.shape.startswith("rails"):
            command = ["ruby", str(HERE / "driver.rb")]
        else:
            command = ["node", str(HERE / "driver.mjs"), install_node_modules(server.directory)]
        ports = [str(server.ports[process % case.nodes]) for process in range(options.processes)]
        ours, theirs = socket.socketpair()
        with theirs:
            self.driver = subprocess.Popen([*command, case.shape, *ports], stdin=theirs.fileno(), stdout=theirs.fileno())
        self.stream = Stream(loop, ours, parse_line, self.deliver)
        self.ids = itertools.count()
        self.callbacks: dict[int, Callback] = {}

    def stop(self) -> None:
        self.driver.kill()
        self.driver.wait()

    def deliver(self, line: str) -> None:
        message = json.loads(line)
        self.callbacks.pop(message["id"])(RequestError(message["error"]) if "error" in message else message)

    def call(self, **fields: Any) -> Task[dict[str, Any]]:
        message = {"id": next(self.ids), **fields}
        self.stream.write(json.dumps(message).encode() + b"\n")
        reply: dict[str, Any] = yield lambda callback: self.callbacks.update({message["id"]: callback})
        return reply

    def get(self, process: int, key: str) -> Task[str | None]:
        return (yield from self.call(op="get", process=process, key=key)).get("value")

    def put(self, process: int, key: str, value: str, ttl: float) -> Task[None]:
        yield from self.call(op="put", process=process, key=key, value=value, ttl=ttl)

    def delete(self, process: int, key: str) -> Task[None]:
        yield from self.call(op="delete", process=process, key=key)

    def fetch(self, process: int, key: str, ttl: float, load: Load) -> Task[Page]:
        reply = yield from self.call(op="fetch", process=process, key=key, ttl=ttl)
        if "load" in reply:
            reply = yield from self.call(op="loaded", id=reply["id"], value=(yield from load()))
        return Page(str(reply.get("value")), reply.get("merged", False))
