#!/usr/bin/env python3
"""A client that knows the right value of each key, and sends requests while nodes join and leave.

loop.py --stop FILE [--keys N] [--threads N] [--mortal PORT,PORT] [--read-only] PORT ...

A port with an m before it uses memcached's text protocol, all others RESP. Each thread has its own keys, so it knows
which value was confirmed last. An older value is *stale*. A missing key is a *miss*, and the client stores it again.
If a write has failed, both values are right. Each reply to INCR must be one more than the last, or one more for each
failed INCR since then. Some keys are read by MGET. The program ends when FILE exists, and prints one line of results.
Nodes with mortal ports may start later, and connections to them may break. At other ports, this is an error."""
import argparse
import os
import random
import socket
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.resp import Decoder, as_text, encode, encode_all  # noqa: E402


class Resp:
    """It takes a connection and not a port, because the simulator passes its own sockets."""
    decoder = Decoder(integer=bytes, error=as_text)

    def __init__(self, connection):
        self.socket = connection
        self.file = self.socket.makefile("rb")

    def run(self, operations):
        """Sends all operations, and then reads the replies: ("value", bytes or None) or ("error", text) for each."""
        self.socket.sendall(encode_all([word for word in words if word is not None] for words in operations))
        return [self.reply() for _ in operations]

    def reply(self):
        reply = self.decoder.read(self.file)
        return "error" if isinstance(reply, str) else "value", reply


class Memcached(Resp):
    def run(self, operations):
        out = []
        for verb, key, value in operations:
            if verb == b"GET":
                out.append(b"get %s\r\n" % key)
            elif verb == b"SET":
                out.append(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value))
            else:
                out.append(b"delete %s\r\n" % key)
        self.socket.sendall(b"".join(out))
        return [self.answer(verb) for verb, _, _ in operations]

    def answer(self, verb):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise OSError("the connection ended")
        if line.startswith((b"SERVER_ERROR", b"CLIENT_ERROR", b"ERROR")):
            return "error", line.decode()
        if verb != b"GET" or line == b"END\r\n":
            return "value", None
        data = self.file.read(int(line.split()[3]) + 2)
        if self.file.readline() != b"END\r\n":
            raise OSError("the connection ended")
        return "value", data[:-2]


class Figures:
    def __init__(self):
        self.lock = threading.Lock()
        self.counts = dict.fromkeys(("gets", "sets", "deletes", "misses", "stale", "errors"), 0)
        self.slowest = 0.0
        self.said = 0

    def add(self, name, text=None):
        with self.lock:
            self.counts[name] += 1
            if text and self.said < 10:
                self.said += 1
                print("%s: %s" % (name, text), file=sys.stderr, flush=True)


class Player:
    DEPTH = 16
    # In seconds, between two rounds. Without it, this program would take half of the processor time that the nodes
    # need to join and to leave.
    PAUSE = .004
    COUNTERS = 200

    def __init__(self, number, options, figures):
        self.options = options
        self.figures = figures
        self.dice = random.Random(number)
        self.links = {}
        each = options.keys // options.threads
        # The values that each key may have. After a confirmed write, there is only one.
        self.keys = [b"key:%d:%d" % (number, i) for i in range(each)]
        self.may_hold = [{None} for _ in self.keys]
        self.version = 0
        # The lowest and the highest number that each counter may have. They differ after a failed request.
        self.counters = {b"count:%d:%d" % (number, i): (0, 0) for i in range(self.COUNTERS)}

    def value(self, at):
        self.version += 1
        return b"%s=%d" % (self.keys[at], self.version) + b"." * (at % 200)

    def dial(self, _, port):
        connection = socket.create_connection(("127.0.0.1", port), timeout=120)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def link(self, port):
        if port not in self.links:
            kind, number = (Memcached, port[1:]) if port[0] == "m" else (Resp, port)
            self.links[port] = kind(self.dial(kind, int(number)))
        return self.links[port]

    def batch(self, port, planned):
        """Sends operations: (verb, which key, value). Returns False if the node has gone."""
        began = time.monotonic()
        try:
            link = self.link(port)
            for verb, at, value in planned:
                if verb != b"GET":
                    self.may_hold[at] = self.may_hold[at] | {value}
            answers = link.run([(v, self.keys[at], value) for v, at, value in planned])
        except OSError as broken:
            self.links.pop(port, None)
            if port not in self.options.mortal:
                self.figures.add("errors", "port %s: %s" % (port, broken))
            return False
        with self.figures.lock:
            self.figures.slowest = max(self.figures.slowest, time.monotonic() - began)
        for (verb, at, value), (kind, got) in zip(planned, answers):
            self.judge(port, verb, at, value, kind, got)
        return True

    def judge(self, port, verb, at, value, kind, got):
        if kind == "error":
            self.figures.add("errors", "port %s %s %s: %s" % (port, verb, self.keys[at], got.strip()))
            return
        if verb != b"GET":
            self.figures.add("sets" if verb == b"SET" else "deletes")
            self.may_hold[at] = {value}
            return
        self.figures.add("gets")
        if got is None:
            if None not in self.may_hold[at]:
                self.figures.add("misses")
            self.may_hold[at] = self.may_hold[at] | {None}
        elif got not in self.may_hold[at]:
            self.figures.add("stale", "%s holds %r, may hold %r" % (self.keys[at], got[:60], self.may_hold[at]))
        else:
            self.may_hold[at] = {got}

    def count(self, port):
        """Checks counters. Only RESP clients without mortal ports do this, because a lost node may have lost a
        counter."""
        chosen = [self.dice.choice(list(self.counters)) for _ in range(self.DEPTH)]
        for key, (kind, got) in zip(chosen, self.link(port).run([(b"INCR", key, None) for key in chosen])):
            low, high = self.counters[key]
            if kind == "error":
                self.figures.add("errors", "port %s INCR %s: %s" % (port, key, got.strip()))
                self.counters[key] = (low, high + 1)
                continue
            if self.options.lossy and int(got) <= 1 + high - low:
                self.figures.add("misses")
            elif not low < int(got) <= high + 1:
                self.figures.add("stale", "%s is %s, not %d to %d" % (key, got.decode(), low + 1, high + 1))
            self.counters[key] = (int(got), int(got))

    def read_many(self, port):
        chosen = self.dice.sample(range(len(self.keys)), min(self.DEPTH, len(self.keys)))
        link = self.link(port)
        link.socket.sendall(encode("MGET", *(self.keys[at] for at in chosen)))
        kind, got = link.reply()
        for i, at in enumerate(chosen):
            self.judge(port, b"GET", at, None, kind, got if kind == "error" else got[i])

    def plan(self):
        planned = []
        for at in self.dice.sample(range(len(self.keys)), min(self.DEPTH, len(self.keys))):
            throw = self.dice.random()
            if None in self.may_hold[at] and throw < 0.98:
                planned.append((b"SET", at, self.value(at)))
            elif self.options.read_only or throw < 0.9:
                planned.append((b"GET", at, None))
            elif throw < 0.98:
                planned.append((b"SET", at, self.value(at)))
            else:
                planned.append((b"DEL", at, None))
        return planned

    def fill(self):
        for first in range(0, len(self.keys), 64):
            chosen = range(first, min(first + 64, len(self.keys)))
            self.batch(self.options.ports[0], [(b"SET", at, self.value(at)) for at in chosen])
        if not self.options.read_only: # an earlier run may have left other numbers
            self.link(self.options.ports[0]).run([(b"SET", key, b"0") for key in self.counters])

    def play_round(self):
        port = self.dice.choice(self.options.ports)
        if not self.options.read_only and port[0] != "m" and port not in self.options.mortal:
            try:
                self.count(port)
                self.read_many(port)
            except OSError as broken:
                self.links.pop(port, None)
                self.figures.add("errors", "port %s: %s" % (port, broken))
        self.batch(port, self.plan())

    def run(self):
        self.fill()
        self.options.filled.wait()
        while not os.path.exists(self.options.stop):
            self.play_round()
            time.sleep(self.PAUSE)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ports", nargs="+")
    parser.add_argument("--stop", required=True)
    parser.add_argument("--ready", help="a file that is made when all keys are stored")
    parser.add_argument("--keys", type=int, default=20000)
    parser.add_argument("--threads", type=int, default=4)
    parser.add_argument("--mortal", default="")
    parser.add_argument("--read-only", action="store_true")
    parser.add_argument("--lossy", action="store_true", help="nodes are killed, so a counter may begin again at 1")
    options = parser.parse_args()
    options.mortal = options.mortal.split(",")
    options.filled = threading.Barrier(options.threads + 1)
    figures = Figures()
    threads = [threading.Thread(target=Player(i, options, figures).run, daemon=True) for i in range(options.threads)]
    for thread in threads:
        thread.start()
    options.filled.wait()
    if options.ready:
        open(options.ready, "w").close()
    for thread in threads:
        thread.join()
    print(" ".join("%s=%d" % item for item in figures.counts.items()),
          "slowest_ms=%d" % (figures.slowest * 1000), "keys=%d" % options.keys)
    return 0


if __name__ == "__main__":
    sys.exit(main())
