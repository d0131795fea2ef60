"""worlds.py - the machines and the network of one run: simulated for Corral, and real for memcached.

Host 0 is the application, and host K runs node K. A process can have only one world."""
import ctypes
import errno
import importlib
import os
import select
import socket
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Protocol

from lib.process import Process

Pairs = list[tuple[int, int]]
BUFFER = 1 << 20
MEGABYTES = 4  # of each node


def address(host: int) -> str:
    return f"127.0.1.{host}" if host else "127.0.0.1"


def both_ways(pairs: Pairs) -> Pairs:
    return pairs + [(target, source) for source, target in pairs]


class World(Protocol):
    def now(self) -> float:
        """Returns seconds."""

    def wait(self, until: float) -> Iterable[int]:
        """Returns the watched sockets that have become ready."""

    def connect(self, host: int, port: int) -> int:
        """Begins to connect, and returns the socket."""

    def watch(self, fd: int, events: int) -> None:
        """Lets wait() report these events of epoll once."""

    def send(self, fd: int, data: bytes) -> int:
        """Returns the number of bytes, or -errno."""

    def receive(self, fd: int) -> bytes | None:
        """Returns None if nothing has arrived, and no bytes if the connection has ended."""

    def close(self, fd: int) -> None:
        """Closes a socket."""

    def start(self, node: int) -> None:
        """Starts a node, with the files of its last process."""

    def signal(self, node: int, number: int) -> None:
        """Sends any signal but SIGKILL."""

    def has_ended(self, node: int) -> bool:
        """Returns true if the node's process has exited."""

    def kill(self, node: int) -> None:
        """Call it for a process that has exited, too."""

    def drop_packets(self, pairs: Pairs, percent: int, is_on: bool) -> None:
        """Begins or ends a loss in both directions between these hosts."""


class Simulated:
    """Corral's nodes in the simulator of tests/sim_nodes."""
    NO_RANDOM_ADDRESSES = 0x40000
    SYNC_S = 0.005

    def __init__(self, directory: Path, programs: Path, seed: int, voters: int) -> None:
        os.environ["CORRAL_SIM_FOLDER"] = str(programs)
        self.driver = importlib.import_module("sim_nodes.world")
        libc = ctypes.CDLL(None)
        libc.personality(self.NO_RANDOM_ADDRESSES)
        # Only one thread runs at a time, and they take turns fastest on one core.
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        os.sched_setaffinity(0, [libc.sched_getcpu()])
        self.directory, self.programs, self.voters = directory, programs, voters
        self.shared, self.buffer = self.driver.begin(seed, 0, 0, BUFFER), ctypes.create_string_buffer(BUFFER)
        self.processes: dict[int, tuple[int, subprocess.Popen[bytes]]] = {}

    def now(self) -> float:
        return float(self.driver.now() / 1e9)

    def wait(self, until: float) -> Iterable[int]:
        return filter(None, [self.driver.wait(self.driver.ns(until) + 1)])

    def connect(self, host: int, port: int) -> int:
        return int(self.driver.connect(host, port, 0))

    def watch(self, fd: int, events: int) -> None:
        self.driver.watch(fd, events)

    def send(self, fd: int, data: bytes) -> int:
        return int(self.driver.send(fd, data, len(data)))

    def receive(self, fd: int) -> bytes | None:
        length = self.driver.receive(fd, self.buffer, BUFFER)
        return None if length == -errno.EAGAIN else ctypes.string_at(self.buffer, max(length, 0))

    def close(self, fd: int) -> None:
        self.driver.close(fd)

    def start(self, node: int) -> None:
        self.driver.set_disk(node, 0, self.driver.ns(self.SYNC_S))
        number = self.driver.new_process(node)
        command = f"""corrald --bind {address(node)} --maxmemory {MEGABYTES}mb --threads 1 --pack no --io-uring no
                      --cluster-enabled yes --cluster-config-file state.{node} --cluster-seeds""".split()
        command.append(" ".join(map(address, range(1, self.voters + 1))))
        environment = {"MALLOC_CONF": "narenas:1,dirty_decay_ms:-1,muzzy_decay_ms:-1", "TZ": "UTC0", "CORRAL_SHARDS": "0",
                       "CORRAL_WORLD": f"{self.shared}:{number}"}
        with open(self.directory / f"log.{node}", "ab") as log:
            process = subprocess.Popen(command, executable=self.programs / "node", env=environment, cwd=self.directory,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[self.shared])
        self.driver.started(number, process.pid)
        self.processes[node] = number, process

    def signal(self, node: int, number: int) -> None:
        self.driver.signal(self.processes[node][0], number)

    def has_ended(self, node: int) -> bool:
        return bool(self.driver.has_ended(self.processes[node][0]))

    def kill(self, node: int) -> None:
        has_ended, (number, process) = self.has_ended(node), self.processes.pop(node)
        process.kill()
        process.wait()
        if not has_ended:
            self.driver.killed(number)

    def drop_packets(self, pairs: Pairs, percent: int, is_on: bool) -> None:
        sign = 1 if is_on else -1
        for source, target in both_ways(pairs):
            self.driver.change_route(source, target, sign * (percent == 100), 0, sign * (percent % 100))


class Real:
    """Processes of memcached, in a network namespace that ends with this process."""
    NEW_NETWORK, NEW_USER = 0x40000000, 0x10000000

    def __init__(self, directory: Path) -> None:
        self.enter_namespace()
        self.directory, self.poll = directory, select.epoll()
        self.processes: dict[int, Process] = {}
        self.sockets: dict[int, socket.socket] = {}
        self.rules: list[str] = []

    def enter_namespace(self) -> None:
        user, group = os.geteuid(), os.getegid()
        if ctypes.CDLL(None).unshare(self.NEW_NETWORK | (self.NEW_USER if user else 0)) != 0:
            raise PermissionError("memcached needs a network namespace: allow user namespaces, or run this as root")
        if user:
            for name, text in ("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1"):
                Path("/proc/self", name).write_text(text)
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        subprocess.run("ip link set lo up".split(), check=True)

    def now(self) -> float:
        return time.monotonic()

    def wait(self, until: float) -> Iterable[int]:
        return [fd for fd, _ in self.poll.poll(max(0, until - self.now()))]

    def connect(self, host: int, port: int) -> int:
        new = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        new.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        new.connect_ex((address(host), port))
        self.sockets[new.fileno()] = new
        self.poll.register(new, select.EPOLLONESHOT)
        return new.fileno()

    def watch(self, fd: int, events: int) -> None:
        self.poll.modify(fd, events | select.EPOLLONESHOT)

    def send(self, fd: int, data: bytes) -> int:
        try:
            return self.sockets[fd].send(data)
        except OSError as error:
            return -(error.errno or errno.EIO)

    def receive(self, fd: int) -> bytes | None:
        try:
            return self.sockets[fd].recv(1 << 16)
        except OSError as error:
            return None if error.errno == errno.EAGAIN else b""

    def close(self, fd: int) -> None:
        self.sockets.pop(fd).close()

    def start(self, node: int) -> None:
        self.processes[node] = Process("memcached", "-u", "root", "-l", address(node), "-m", MEGABYTES, "-t", 1,
                                       home=self.directory / str(node)).start()

    def signal(self, node: int, number: int) -> None:
        self.processes[node].popen.send_signal(number)

    def has_ended(self, node: int) -> bool:
        return not self.processes[node].is_running()

    def kill(self, node: int) -> None:
        self.processes.pop(node).close()

    def drop_packets(self, pairs: Pairs, percent: int, is_on: bool) -> None:
        ways = ", ".join(f"{address(source)} . {address(target)}" for source, target in both_ways(pairs))
        chance = f"numgen random mod 100 < {percent}" if percent < 100 else ""
        (self.rules.append if is_on else self.rules.remove)(f"ip saddr . ip daddr {{ {ways} }} {chance} drop")
        script = ["table ip faults", "delete table ip faults", "table ip faults { chain input {",
                  "type filter hook input priority 0;", *self.rules, "}", "}", ""]
        subprocess.run("nft -f -".split(), input="\n".join(script), text=True, check=True)
