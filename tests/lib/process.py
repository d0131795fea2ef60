"""process.py - runs a program in a directory of its own, and never lets it outlive the script."""
import atexit
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from .ports import release_ports, take_ports
from .waiting import TIMEOUT_S, until

Self = TypeVar("Self", bound="Process")

# The kernel sends the parent-death signal when the *thread* that has started a child ends. This one lasts as long as the script.
_starter = ThreadPoolExecutor(1)


def flags(options: Mapping[str, object]) -> list[object]:
    """Turns {"save_file": "items"} into ["--save-file", "items"]."""
    return [word for name, value in options.items() for word in ("--" + name.replace("_", "-"), value)]


class Process:
    """`with` starts it and closes it. You may change `prefix`, `program` and `arguments` between two starts.

    prefix   a command that executes the program, such as valgrind or `ip netns exec`
    home     gets the file `log` and the working directory `data`, and is kept. The default is a temporary directory
    parent   where to create that temporary directory"""
    popen: subprocess.Popen[bytes]

    def __init__(self, program: str | Path, *arguments: object, prefix: Iterable[object] = (), home: Path | None = None,
                 parent: str | Path | None = None) -> None:
        self.prefix, self.program, self.arguments = list(prefix), program, list(arguments)
        self.home = Path(home or tempfile.mkdtemp(prefix="corral-server.", dir=parent)).absolute()
        self.directory, self.cleanup = self.home / "data", contextlib.ExitStack()
        self.directory.mkdir(parents=True, exist_ok=True)
        if home is None:
            self.cleanup.callback(shutil.rmtree, self.home, ignore_errors=True)
        atexit.register(self.close)

    def take_ports(self, count: int) -> range:
        """They belong to this process until it is closed."""
        ports = take_ports(count)
        self.cleanup.callback(release_ports, ports)
        return ports

    # ---- starting ----

    def start(self: Self, wait: bool = True) -> Self:
        assert not self.is_running(), f"{self.program} is already running"
        program = os.path.abspath(self.program) if "/" in str(self.program) else self.program
        command = ["setpriv", "--pdeathsig", "KILL", *map(str, [*self.prefix, program, *self.arguments])]
        with open(self.home / "log", "ab") as log:
            self.popen = _starter.submit(lambda: subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL,
                                                                  stdout=log, stderr=log)).result()
        if wait:
            self.until_ready()
        return self

    def is_ready(self) -> bool:
        return True

    def until_ready(self, seconds: float = TIMEOUT_S) -> None:
        self.until(f"{self.program} is ready", self.is_ready, seconds)

    def until(self, what: str, condition: Callable[[], object], seconds: float = TIMEOUT_S) -> None:
        """Fails at once if the process exits meanwhile."""
        def holds() -> object:
            self.check_running()
            return condition()
        until(what, holds, seconds, 0.005, (ConnectionError, FileNotFoundError), self.log_tail)

    # ---- stopping ----

    def stop(self, seconds: float = TIMEOUT_S) -> int:
        """Stops it as an operator would, and returns its exit code."""
        self.popen.terminate()
        return self.popen.wait(seconds)

    def kill(self) -> None:
        if self.is_running():
            self.popen.kill()
            self.popen.wait()

    def freeze(self) -> None:
        """Returns when none of its threads runs any more."""
        self.popen.send_signal(signal.SIGSTOP)
        self.until("it is frozen", lambda: all("T (stopped)" in status for status in self.thread_files("status")))

    def resume(self) -> None:
        self.popen.send_signal(signal.SIGCONT)

    def close(self) -> None:
        self.kill()
        self.cleanup.close()
        atexit.unregister(self.close)

    def __enter__(self: Self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    # ---- observing ----

    @property
    def pid(self) -> int:
        return self.popen.pid

    def is_running(self) -> bool:
        return hasattr(self, "popen") and self.popen.poll() is None

    def check_running(self) -> None:
        if not self.is_running():
            raise ChildProcessError(f"{self.program} has exited with {self.popen.returncode}\n{self.log_tail()}")

    def log(self) -> str:
        return (self.home / "log").read_text(errors="replace")

    def log_tail(self) -> str:
        return "".join(self.log().splitlines(True)[-25:])

    def thread_files(self, name: str) -> list[str]:
        return [path.read_text() for path in Path(f"/proc/{self.pid}/task").glob("*/" + name)]

    def cpu_ns(self) -> int:
        """Returns the CPU time of the threads that it has now."""
        return sum(int(times.split()[0]) for times in self.thread_files("schedstat"))
