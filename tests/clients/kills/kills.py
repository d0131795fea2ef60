#!/usr/bin/env python3
"""kills.py - kills a server again and again under Sidekiq, Celery and BullMQ, and counts the jobs that are lost.

Each library adds jobs to two queues. A worker empties the queue `now` all the time. The queue `later` gets its worker
only after the last kill. The server is killed as soon as each library has added and done a job since the last start,
and a random moment has passed. A job is lost if its producer has got the reply, and no worker has done it by
the time that the queues at the server are empty.

Sidekiq and Celery take jobs with BRPOP, so no server can keep a job that is on its way to a worker. The table shows these
two cases apart, and they do not change the exit code:
* The server dies between a pop and its reply. This explains one job for each kill at most.
* Celery has received the job, and drops it because it cannot note it as unacknowledged."""
import argparse
import collections
import itertools
import os
import random
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from typing import TextIO

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.join(HERE, "../../..")
TIMEOUT_S = 40  # seconds for a library to go on after a kill, or to do one more job at the end
RETURNS = 1    # seconds after which Celery returns a job that a worker has not acknowledged
QUEUES = "now", "later"
# The database of each library, and the lists that hold the jobs of a queue. An active job of BullMQ returns by itself.
LISTS = {"sidekiq": (0, ["queue:%s"]), "celery": (1, ["%s"]), "bullmq": (2, ["bull:%s:wait", "bull:%s:active"])}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kills", type=int, default=1000)
    parser.add_argument("--rate", type=int, default=20, help="jobs a second for each library")
    parser.add_argument("--libraries", default="sidekiq,celery,bullmq")
    parser.add_argument("--port", type=int, default=20000)
    parser.add_argument("--appendfsync", default="always")
    parser.add_argument("--corrald", default=os.path.join(ROOT, "bin/corrald"))
    parser.add_argument("--redis", help="a redis-server that takes the place of corrald")
    parser.add_argument("--modules", default=os.path.join(ROOT, "obj/clients/node"),
                        help="where `make test ONLY=node.bats` has installed BullMQ")
    return parser.parse_args()


def end_of(log: TextIO) -> str:
    log.seek(0)
    return "".join(log.readlines()[-10:])


class Server:
    def __init__(self, args: argparse.Namespace, folder: str) -> None:
        own = ["--save", ""] if args.redis else ["--keep", "*", "--memcache-port", "0", "--threads", "2", "--maxmemory", "256mb"]
        self.command = [args.redis or os.path.abspath(args.corrald), "--bind", "127.0.0.1", "--port", str(args.port), *own,
                        "--dir", folder, "--appendonly", "yes", "--appendfsync", args.appendfsync,
                        "--auto-aof-rewrite-min-size", "256kb"]
        self.port, self.log = args.port, open(os.path.join(folder, "server.log"), "a+")
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)
        while self.ask("PING") != "+PONG\r\n":
            if self.process.poll() is not None:
                sys.exit("the server does not start:\n" + end_of(self.log))
            time.sleep(0.005)

    def ask(self, request: str) -> str:
        try:
            with socket.create_connection(("127.0.0.1", self.port), TIMEOUT_S) as connection:
                connection.sendall(request.encode() + b"\r\n")
                return connection.recv(1 << 16).decode()
        except OSError:
            return ""

    def count_jobs(self, library: str) -> int:
        database, lists = LISTS[library]
        script = "redis.call('SELECT', %d) local n = 0 for _, k in ipairs(KEYS) do n = n + redis.call('LLEN', k) end return n"
        keys = [name % queue for name in lists for queue in QUEUES]
        return int(self.ask('EVAL "%s" %d %s' % (script % database, len(keys), " ".join(keys))).lstrip(":"))

    def count_waiting_workers(self, library: str) -> int:
        return len(re.findall(r" flags=\w*b\w* db=%d " % LISTS[library][0], self.ask("CLIENT LIST")))

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Library:
    """Its programs print lines such as "added now 7", "received now 7" and "done now 7"."""
    news = threading.Condition()

    def __init__(self, name: str, args: argparse.Namespace, folder: str) -> None:
        self.name, self.log = name, open(os.path.join(folder, name + ".log"), "a+")
        self.processes: dict[subprocess.Popen[str], threading.Thread] = {}  # each with the thread that reads its output
        self.jobs: dict[tuple[str, str], collections.Counter[int]] = collections.defaultdict(collections.Counter)
        self.environment = {**os.environ, "REDIS_PORT": str(args.port), "RATE": str(args.rate), "C_FORCE_ROOT": "1",
                            "MODULES": os.path.abspath(args.modules), "PYTHONDONTWRITEBYTECODE": "1"}
        self.worker = self.work("now")
        self.producer = self.run({"sidekiq": ["ruby", "sidekiq_kills.rb"], "celery": [sys.executable, "celery_kills.py"],
                                  "bullmq": ["node", "bullmq_kills.cjs"]}[name])

    def work(self, *queues: str) -> subprocess.Popen[str]:
        # Each thread of Sidekiq has its own BRPOP, so with more threads, one kill could take several jobs.
        return self.run({"sidekiq": ["sidekiq", "-r", "./sidekiq_kills.rb", "-c", "1", *("--queue=" + name for name in queues)],
                         "celery": [sys.executable, "-m", "celery", "-q", "-A", "celery_kills", "worker", "-P", "solo",
                                    "-Q", ",".join(queues), "-n", queues[-1], "-l", "FATAL", "--without-mingle",
                                    "--without-gossip", "--without-heartbeat"],
                         "bullmq": ["node", "bullmq_kills.cjs", *queues]}[self.name])

    def run(self, command: list[str]) -> subprocess.Popen[str]:
        process = subprocess.Popen(command, cwd=HERE, env=self.environment, stdout=subprocess.PIPE, stderr=self.log, text=True)
        self.processes[process] = threading.Thread(target=self.listen, args=[process], daemon=True)
        self.processes[process].start()
        return process

    def listen(self, process: subprocess.Popen[str]) -> None:
        for words in map(str.split, process.stdout or []):
            if len(words) == 3 and words[0] in ("added", "received", "done"):
                with self.news:
                    self.jobs[words[0], words[1]][int(words[2])] += 1
                    self.news.notify_all()

    def progress(self) -> list[int]:
        return [len(self.jobs[what, "now"]) for what in ("added", "done")]

    def await_progress(self, before: list[int], server: Server) -> None:
        """A Celery worker can hang after a kill: if redis-py silently replaces the connection for BRPOP, kombu
        stops polling. Such a worker is started again, as a supervisor would do it."""
        for _ in range(2):
            if self.news.wait_for(lambda: all(map(int.__gt__, self.progress(), before)), TIMEOUT_S):
                return
            print("%s does not go on. The exit code of its worker is %s, and the server's clients are:\n%s\n%s"
                  % (self.name, self.worker.poll(), server.ask("CLIENT LIST"), end_of(self.log)), flush=True)
            if self.name != "celery":
                break
            self.worker.kill()
            self.worker = self.work("now")
        sys.exit(1)

    def missing(self, queue: str) -> list[int]:
        return sorted(self.jobs["added", queue].keys() - self.jobs["done", queue].keys())

    def is_idle(self, server: Server) -> bool:
        """Empty queues are not enough, because the last job may still be on its way to a worker."""
        workers = sum(process.poll() is None for process in self.processes)
        return server.count_jobs(self.name) == 0 and server.count_waiting_workers(self.name) >= workers

    def await_last_job(self, server: Server) -> None:
        """A worker that hangs never becomes idle. So this also ends if no job has been done for long."""
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            if self.is_idle(server):
                return
            with self.news:
                if not any(map(self.missing, QUEUES)):
                    return
                if self.news.wait(0.1):
                    deadline = time.monotonic() + TIMEOUT_S
        if jobs := server.count_jobs(self.name):
            sys.exit("The server still has %d jobs, but %s does not take them. The server's clients are:\n%s\n%s"
                     % (jobs, self.name, server.ask("CLIENT LIST"), end_of(self.log)))

    def stop(self, process: subprocess.Popen[str]) -> None:
        """Kills the process, and reads the rest of its output."""
        process.kill()
        process.wait()
        self.processes[process].join()


def kill_often(server: Server, libraries: list[Library], kills: int) -> None:
    for _ in range(kills):
        with Library.news:
            for library, before in [(library, library.progress()) for library in libraries]:
                library.await_progress(before, server)
        time.sleep(random.uniform(0, 0.1))
        server.kill()
        server.start()


def finish(server: Server, libraries: list[Library]) -> None:
    for library in libraries:
        library.stop(library.producer)
    time.sleep(RETURNS)  # a Celery worker looks for such jobs when it starts, and then seldom
    for library in libraries:
        library.work(*QUEUES)  # also for `now`, because its worker may hang since the last kill
    for library in libraries:
        library.await_last_job(server)
        for process in library.processes:
            library.stop(process)


def report(libraries: list[Library], kills: int) -> bool:
    """Returns true if the server has lost no job."""
    print("| Library | Queue | Acknowledged | Lost by the server | Popped, no reply | Dropped by the library | Done twice |")
    print("|---" * 7 + "|")
    all_lost = 0
    for library, queue in itertools.product(libraries, QUEUES):
        missing = library.missing(queue)
        dropped = sum(job in library.jobs["received", queue] for job in missing)
        popped = min(len(missing) - dropped, kills) if queue == "now" and library.name != "bullmq" else 0
        lost, twice = len(missing) - dropped - popped, sum(times > 1 for times in library.jobs["done", queue].values())
        figures = len(library.jobs["added", queue]), lost, popped, dropped, twice
        print("| %s | %s | %d | %d | %d | %d | %d |" % (library.name, queue, *figures))
        all_lost += lost
    return all_lost == 0


def main() -> int:
    args, libraries = arguments(), []
    with tempfile.TemporaryDirectory() as folder:
        server = Server(args, folder)
        try:
            libraries += (Library(name, args, folder) for name in args.libraries.split(","))
            kill_often(server, libraries, args.kills)
            finish(server, libraries)
        finally:
            for process in [server.process] + [process for library in libraries for process in library.processes]:
                process.kill()
                process.wait()
    return 0 if report(libraries, args.kills) else 1


if __name__ == "__main__":
    sys.exit(main())
