#!/usr/bin/env python3
"""tails.py - how long do small reads wait while the server does something slow?

    bench/tails.py [PART...]    prints a table, after 5 minutes; with PART, only rows with this text
                                needs redis-server, and redis-py

    BENCH_CORRALD    the server to measure   (bin/corrald)
    BENCH_PORT       the lowest port to use  (21000)

Each server has one thread and a million keys. corral-load reads keys 5,000 times a second on a fixed schedule, and
counts the time from the schedule, so a pause of 50 ms delays 250 reads. Meanwhile, another client sends the slow
requests. Corral's figures are medians of three runs. Nothing else should run on the machine: compare with the
first row, and with the other server."""
import json
import multiprocessing
import os
import signal
import statistics
import subprocess
import sys
import time

import redis

os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
PORT = int(os.environ.get("BENCH_PORT", "21000"))
CORRALD = os.environ.get("BENCH_CORRALD", "bin/corrald")
KEYS, RATE, SECONDS, ROUNDS = 1000000, 5000, 4, 3
CORRAL = (CORRALD, "--threads", "1", "--memcache-port", "0")
PINNED = len(os.sched_getaffinity(0)) > 1


# ---- what is slow ----

def nothing(_):
    time.sleep(1)


def all_keys(client):
    client.execute_command("KEYS", "*")


def large_value(client):
    client.set("large", b"v" * (32 << 20))
    client.get("large")


def large_set(client):
    for i in range(200):
        client.sadd("set", *range(1000 * i, 1000 * i + 1000))
    client.smembers("set")
    client.delete("set")


def change_of_policy(client):
    for policy in "allkeys-lfu", "allkeys-lru":
        client.config_set("maxmemory-policy", policy)
        time.sleep(0.5)


def script(client):
    client.eval("for i = 1, 10000 do redis.call('GET', 'key:' .. i) end", 0)


def fill(client, prefix, count):
    for begin in range(0, count, 1000):
        client.mset({f"{prefix}:{i}": '{"id":%d,"name":"user %d","groups":["readers","writers"]}' % (i, i)
                     for i in range(begin, begin + 1000)})


def before_expiry(server):
    """The keys expire 1.5 s before the measurement ends. Two seconds after any process has freed much memory, some
    virtual machines stop for a moment to give it to their host."""
    end = int(time.time()) + 13
    server.load("--preload", "--seconds", "0", "--key-prefix", "old:", "--expire-at", str(end)).communicate()
    time.sleep(end + 1.5 - SECONDS - time.time())


def expiry(_):
    time.sleep(1)


def before_packing(server):
    server.client.config_set("pack", "no")
    fill(server.client, "similar", 200000)


def packing(client):
    client.config_set("pack", "yes")


def before_flush(server):
    fill(redis.Redis(port=server.port, db=1), "other", 100000)


def flush(client):
    time.sleep(1)
    client.select(1)
    client.flushdb()


def cluster(number):
    """The options of a node that looks for the other one."""
    return ("--cluster-enabled", "yes", "--cluster-port", str(PORT + 10 + number), "--cluster-link-port", str(PORT + 20 + number),
            "--cluster-client-port", str(PORT + 30 + number), "--cluster-seeds", f"127.0.0.1:{PORT + 10}" if number else "",
            "--cluster-config-file", "")


def hand_over(_):
    """Another node joins, gets half of the keys, and leaves."""
    other = Server(PORT + 2, *CORRAL, *cluster(1), core=1)
    while other.client.dbsize() < KEYS * 0.4:
        time.sleep(0.1)
    other.stop()


ROWS = [("nothing else", nothing), ("`KEYS *`", all_keys), ("a value of 32 MB is written and read", large_value),
        ("a set of 200,000 members is written, read and deleted", large_set),
        ("another eviction policy", change_of_policy), ("a script reads 10,000 keys", script),
        ("a million keys expire together", expiry), ("`FLUSHDB` of 100,000 keys", flush),
        ("similar values are packed", packing), ("another node joins and leaves", hand_over)]
BEFORE = {expiry: before_expiry, packing: before_packing, flush: before_flush}


# ---- measuring ----

def repeat(slow, port):
    """Runs until its process group is ended. It stays off the core of the server, and runs only while the readers
    sleep, so that they do not wait for it."""
    os.setpgid(0, 0)
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    if PINNED:
        os.sched_setaffinity(0, {1})
    client = redis.Redis(port=port, socket_timeout=120)
    while True:
        slow(client)
        time.sleep(0.1)


class Server:
    def __init__(self, port, *words, core=0):
        self.port = port
        on_core = ["taskset", "-c", str(core)] if PINNED else []
        self.process = subprocess.Popen(on_core + [*words, "--port", str(port)], stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)
        self.client = redis.Redis(port=port, socket_timeout=120)
        while True:
            try:
                self.client.ping()
                break
            except redis.ConnectionError:
                time.sleep(0.05)

    def load(self, *options):
        on_core = ["--pin", "1"] if PINNED else []
        return subprocess.Popen(["bin/corral-load", "--port", str(self.port), "--keys", str(KEYS), "--json",
                                 *options, *on_core], stdout=subprocess.PIPE)

    def measure(self, slow):
        """Returns the latencies of the reads while `slow` runs again and again."""
        if slow in BEFORE:
            BEFORE[slow](self)
        readers = self.load("--rate", str(RATE), "--ratio", "1:0", "--seconds", str(SECONDS))
        client = multiprocessing.Process(target=repeat, args=(slow, self.port))
        client.start()
        try:
            return json.loads(readers.communicate()[0])
        finally:
            os.killpg(client.pid, signal.SIGKILL)
            client.join()

    def stop(self):
        self.process.terminate()
        self.process.wait()


def measure(slow, words):
    server = Server(PORT, *words)
    try:
        server.load("--preload", "--seconds", "0").communicate()
        return server.measure(slow)
    finally:
        server.process.kill()  # otherwise a node would wait for the other one, which was killed
        server.process.wait()


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the other processes are ended, too
    rows = [row for row in ROWS if len(sys.argv) == 1 or any(part in row[0] for part in sys.argv[1:])]
    print("| meanwhile | server | p50 ms | p99 ms | p99.9 ms | max ms |\n|---|---|---|---|---|---|")
    for title, slow in rows:
        servers = {"Corral": CORRAL + (cluster(0) if slow is hand_over else ())}
        if slow not in (hand_over, packing):
            servers["redis"] = ("redis-server", "--save", "")
        for name, words in servers.items():
            found = [measure(slow, words) for _ in range(ROUNDS if name == "Corral" else 1)]
            times = " | ".join("%.2f" % (statistics.median(one[f"{each}_us"] for one in found) / 1000)
                               for each in ("p50", "p99", "p999", "max"))
            print(f"| {title} | {name} | {times} |", flush=True)


if __name__ == "__main__":
    main()
