#!/usr/bin/env python3
"""bench/workers.py --distance PROGRAM [OPTIONS] SERVER... - how many more requests do two threads serve?

`bench/run workers` and `bench/run writers` start the servers, fill them with corral-load, and call this program, which
prints a table.

SERVER is NAME,PROTOCOL,PORT,PID,PORT,PID,PORT,PID: two processes with one thread each, and one with two threads.

On a machine with two cores, a load generator would take one of them from the server. So there is none:
(1) SIGSTOP pauses the server. Its clients send all their requests, which wait in the buffers of the sockets.
(2) SIGCONT lets the server continue. It has both cores for itself. Its replies fit into the buffers of the sockets.
(3) The time ends when the last reply arrives. The kernel notes when this was, so no program has to watch the sockets.

Two processes with one thread each have no memory in common. They show how much a second core can achieve at most. The
threads of one process have to exchange cache lines, so the table also shows how long this takes.

If you are root, the servers get real-time priority, so that other programs do not interrupt them. If a server has to
wait for a core nevertheless, the measurement is repeated."""
import argparse
import collections
import itertools
import os
import random
import resource
import signal
import socket
import statistics
import struct
import subprocess
import sys
import time

SO_TIMESTAMPNS = 35  # Python has no name for it
VALUE = b"v" * 100
TRIES = 5
WAITED_MAX = 0.03  # part of the time that the threads of a server may wait for a core

# How to read and write a key, and the replies. All keys have 32 bytes, so the length of the replies is known.
Protocol = collections.namedtuple("Protocol", "get value set stored")
PROTOCOLS = {
    "resp": Protocol(b"*2\r\n$3\r\nGET\r\n$32\r\n%s\r\n", b"$100\r\n%s\r\n" % VALUE,
                     b"*3\r\n$3\r\nSET\r\n$32\r\n%%s\r\n$100\r\n%s\r\n" % VALUE, b"+OK\r\n"),
    "meta": Protocol(b"mg %s v\r\n", b"VA 100\r\n%s\r\n" % VALUE, b"ms %%s 100\r\n%s\r\n" % VALUE, b"HD\r\n"),
    "memcache": Protocol(b"get %s\r\n", b"VALUE %s 0 100\r\n%s\r\nEND\r\n" % (b"k" * 32, VALUE),
                         b"set %%s 0 0 100\r\n%s\r\n" % VALUE, b"STORED\r\n"),
}

# A pipeline has at most 250 requests. So it fits into the buffers of a socket, and so do its replies.
# If a case has a `step`, a pipeline repeats these requests with keys that no other step uses.
Case = collections.namedtuple("Case", "title connections pipeline sets exponent step", defaults=[1, 0, None])
Step = collections.namedtuple("Step", "requests replies has_new_keys")
CASES = [
    Case("GET", 1000, 250, 0, 0.99),
    Case("10 % SET", 1000, 250, 0.1, 0.99),
    Case("10 % SET, all keys equally popular", 1000, 250, 0.1, 0),
    Case("a single GET from each of 4000 clients", 4000, 1, 0, 0.99),
]
NEW_KEYS = Case("SET of new keys, memory is full", 250, 200, 1, 0)
FULL_CASES = [Case("SET of the same keys, memory is full", 500, 200, 1, 0.99), NEW_KEYS]
RESP = PROTOCOLS["resp"]
WRITER_CASES = [
    Case("SET of a new key", 250, 200, step=Step(RESP.set % b"{a}", RESP.stored, True)),
    Case("a miss and its SET", 250, 120, step=Step(RESP.get % b"{a}" + RESP.set % b"{a}", b"$-1\r\n" + RESP.stored, True)),
    Case("EXEC with two SET of its own keys", 250, 80, step=Step(
        b"*1\r\n$5\r\nMULTI\r\n" + RESP.set % b"{a}" + RESP.set % b"{b}" + b"*1\r\n$4\r\nEXEC\r\n",
        b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n", False)),
    Case("a script with a SET of its own keys", 250, 80, step=Step(
        b"EVAL \"return redis.call('SET', KEYS[1], ARGV[1])\" 1 {a} value\r\n", RESP.stored, False)),
]
PREFIXES = (b"%04d" % n for n in itertools.count())


def set_priority(thread, priority):
    """Sets a real-time priority, or the normal one if it is 0."""
    try:
        os.sched_setscheduler(thread, os.SCHED_FIFO if priority > 0 else os.SCHED_OTHER, os.sched_param(priority))
    except PermissionError:
        pass


class Server:
    def __init__(self, port, pid):
        self.port, self.pid, self.clients = int(port), int(pid), []

    def connect(self, count, protocol):
        """Opens connections, and waits until the server has accepted them."""
        for client in self.clients:
            client.close()
        self.clients = [socket.socket() for _ in range(count)]
        for client in self.clients:
            client.settimeout(30)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
            client.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            client.connect(("127.0.0.1", self.port))
            client.sendall(protocol.set % (b"%032d" % 0))
            if client.recv(100) != protocol.stored:
                sys.exit("workers.py: the server at port %d stores nothing" % self.port)


def times(servers):
    """Returns for how many ns each thread has run, and for how many it has waited for a core."""
    result = {}
    for server in servers:
        for thread in os.listdir("/proc/%d/task" % server.pid):
            with open("/proc/%d/task/%s/schedstat" % (server.pid, thread)) as file:
                run, waited, _ = file.read().split()
            result[int(thread)] = int(run), int(waited)
    return result


def wait_until_idle(servers):
    last, total = 0, sum(run for run, _ in times(servers).values())
    while total - last > 10**6:
        time.sleep(0.05)
        last, total = total, sum(run for run, _ in times(servers).values())


def steps(case: Case) -> list[tuple[bytes, int]]:
    """All keys have the prefix user:, also after with_new_keys()."""
    names = (b"user:key:%023d" % number for number in itertools.count())
    return [(b"".join(case.step.requests.replace(b"{a}", next(names)).replace(b"{b}", next(names))
                      for _ in range(case.pipeline)), case.pipeline * len(case.step.replies))
            for _ in range(case.connections)]


def pipelines(case, protocol, keys):
    """Returns the requests of each connection, and the length of the replies."""
    if case.step:
        return steps(case)
    dice = random.Random(1)
    popularity = list(itertools.accumulate(rank ** -case.exponent for rank in range(1, keys + 1)))
    result = []
    for _ in range(case.connections):
        chosen = dice.choices(range(keys), cum_weights=popularity, k=case.pipeline)
        sets = [dice.random() < case.sets for _ in chosen]
        result.append((b"".join((protocol.set if is_set else protocol.get) % (b"key:%028d" % key)
                                for key, is_set in zip(chosen, sets)),
                       sum(len(protocol.stored if is_set else protocol.value) for is_set in sets)))
    return result


def receive(client, length):
    """Reads the replies, and returns when the last of them arrived, in ns."""
    while length > 0:
        data, notes, _, _ = client.recvmsg(length, 64)
        if not data:
            sys.exit("workers.py: a server has closed a connection")
        length -= len(data)
    seconds, ns = struct.unpack("qq", notes[0][2])
    return seconds * 10**9 + ns


def measure_once(servers, requests):
    """Returns the time in ns until the servers have answered all requests, and which part of it their threads had to
    wait for a core."""
    clients = [client for server in servers for client in server.clients]
    for server in servers:
        os.kill(server.pid, signal.SIGSTOP)
    try:
        for client, (data, _) in zip(clients, requests):
            client.sendall(data)
        before = times(servers)
        set_priority(0, 2)  # otherwise, the first server could delay the start of the second one
        begin = time.time_ns()
    finally:
        for server in servers:
            os.kill(server.pid, signal.SIGCONT)
        set_priority(0, 0)
    wait_until_idle(servers)
    took = max(receive(client, length) for client, (_, length) in zip(clients, requests)) - begin
    spent = [(run - before[thread][0], waited - before[thread][1])
             for thread, (run, waited) in times(servers).items() if thread in before]
    busiest = max(run for run, _ in spent)
    # Other threads than those that serve clients do not matter.
    return took, sum(waited for run, waited in spent if run > busiest / 10) / took


def with_new_keys(requests):
    prefix = next(PREFIXES)
    return [(data.replace(b"key:", prefix), length) for data, length in requests]


def measure(servers, requests, case):
    """Measures until no other program has disturbed the servers, and returns the time in ns."""
    tries, has_new_keys = [], case.step.has_new_keys if case.step else case is NEW_KEYS
    while len(tries) < TRIES and (not tries or tries[-1][1] > WAITED_MAX):
        tries.append(measure_once(servers, with_new_keys(requests) if has_new_keys else requests))
    return min(tries, key=lambda one: one[1])[0]


def compare(case, protocol, servers, args):
    """Returns the numbers for a row of the table."""
    one, twin, two = servers
    requests = pipelines(case, protocol, args.keys)
    one.connect(case.connections, protocol)
    two.connect(case.connections, protocol)
    twin.connect(case.connections // 2, protocol)
    all_clients, half = one.clients, one.clients[::2]
    rounds = []
    for _ in range(args.rounds + 1):
        alone = measure([one], requests, case)
        threads = measure([two], requests, case)
        one.clients = half
        processes = measure([one, twin], requests, case)
        one.clients = all_clients
        distance = int(subprocess.run([args.distance], stdout=subprocess.PIPE, check=True).stdout)
        rate = case.connections * case.pipeline * 1e6 / alone
        rounds.append((rate, rate * alone / threads, alone / threads, alone / processes, distance))
    del rounds[0]  # the first one fills the caches of the processor
    return "%.0f | %.0f | %.2f | %.2f | %.0f" % tuple(statistics.median(column) for column in zip(*rounds))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", default="1m", type=lambda text: int(text.replace("k", "000").replace("m", "000000")))
    parser.add_argument("--rounds", default=20, type=int)
    parser.add_argument("--full", action="store_true", help="the keys do not fit into the servers: only send SET")
    parser.add_argument("--writers", nargs="?", const="", metavar="WORD",
                        help="new keys, misses and transactions; only the rows with this word. Each step counts as one op")
    parser.add_argument("--distance", required=True, help="the compiled program core_distance.c")
    parser.add_argument("servers", nargs="+", metavar="SERVER")
    args = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print("| requests | server | 1 thread, kops/s | 2 threads, kops/s | 2 threads / 1 thread | 2 processes / 1 process |"
          " core to core and back, ns |\n|---|---|---|---|---|---|---|")
    cases = FULL_CASES if args.full else CASES
    if args.writers is not None:
        cases = [case for case in WRITER_CASES if args.writers in case.title]
    for case in cases:
        for words in args.servers:
            name, protocol, *numbers = words.split(",")
            servers = [Server(*numbers[at:at + 2]) for at in (0, 2, 4)]
            for thread in times(servers):
                set_priority(thread, 1)
            print("| %s | %s | %s |" % (case.title, name, compare(case, PROTOCOLS[protocol], servers, args)),
                  flush=True)


main()
