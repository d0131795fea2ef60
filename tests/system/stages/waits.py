#!/usr/bin/env python3
"""Lets a request wait for each thing that a request can wait for, and ends the wait in each way that it can end.
Every time, the same client sends further requests, whose replies must be their own. README.md has the table.

    waits.py ORIGIN_PORT JOINED FIRST SECOND THIRD

The last three are the nodes of a cluster, as "port,memcached port,cluster-client-port". The program prints `joins` when
another node has to join. It goes on when the file JOINED exists.
"""
import binascii
import os
import re
import socket
import struct
import sys
import time

import wire
from world import PATIENCE, Link, World

MOVING = 24 # clients for each thing while a node joins: a quarter of the keys moves, so some of these do


class Wait:
    """What a request waits for. `served`: the reply if the client loses its rights meanwhile, where that is not the usual
    one."""
    letter = "x"
    places = ("here", "there")
    moves = True
    ended = False
    served = {"here": "-NOPERM..."} # at another node, the request has begun with these rights

    def __init__(self, world, place, number):
        self.world, self.place = world, place
        self.entry, self.other = world.nodes["0"], world.nodes["1"]
        self.at = self.entry if place == "here" else self.other # where the request waits
        while True:
            self.key = "%s%s%d" % (self.letter, type(self).__name__, number)
            number += 1000000
            if binascii.crc_hqx(self.key.encode(), 0) % 16384 in self.at.slots:
                break

    @property
    def waiting(self):
        """The node that counts the request as blocked."""
        return self.at

    def prepare(self):
        pass

    def end(self):
        """Lets the awaited thing happen, once."""
        if not self.ended:
            self.ended = True
            self.finish()


class Fill(Wait):
    """for the value that another client loads"""
    served = {"here": "-NOPERM...", "there": "-NOPERM..."}

    def prepare(self):
        granted = self.at.plain.ask("GETLEASE", self.key)
        self.token = granted.split('"token" :')[1].split()[0]

    def request(self):
        return [("GETLEASE", self.key, "WAIT", PATIENCE * 1000)]

    def finish(self):
        assert self.other.plain.ask("SETLEASE", self.key, self.token, "v") == "+OK"

    answer = '["state" "live" "value" "v" "token" :0 "lease-ms" :0]'


class Element(Wait):
    """for an element of a list"""
    served = Fill.served

    def request(self):
        return [("BLPOP", self.key, 0)]

    def finish(self):
        self.other.plain.ask("RPUSH", self.key, "v")

    @property
    def answer(self):
        return '["%s" "v"]' % self.key


class Load(Wait):
    """for the value that the origin has"""
    letter = "o"
    moves = False
    answer = '"42"'

    def prepare(self):
        self.world.origin.is_open.clear()

    def request(self):
        return [("GET", self.key)]

    def finish(self):
        self.world.origin.is_open.set()


class Write(Load):
    """for the origin, which writes a value"""
    letter = "w"
    answer = "+OK"
    served = {} # the origin may have the value already

    def request(self):
        return [("SET", self.key, "v")]


class Pause(Wait):
    """for the end of CLIENT PAUSE, at this node or at the one that has the key"""
    moves = False
    answer = "nil"

    def prepare(self):
        assert self.at.own.ask("CLIENT", "PAUSE", PATIENCE * 1000, "WRITE") == "+OK"

    def request(self):
        return [("GETDEL", self.key)]

    def finish(self):
        assert self.at.own.ask("CLIENT", "UNPAUSE") == "+OK"


class Several(Pause):
    """for the locks of one of several nodes"""
    places = ("there",)
    answer = ":0"
    served = {"there": "-NOPERM..."} # no node has executed its part yet

    @property
    def waiting(self):
        return self.entry

    def request(self):
        return [("DEL", self.key, next_key(self.entry, "several"))]


class Transaction(Pause):
    """for the node that executes the transaction"""
    places = ("there",)
    answer = "+OK & +QUEUED & [nil]"
    served = {"there": "+OK & +QUEUED & -NOPERM..."} # the other node has said that it did not execute it yet

    def request(self):
        return [("MULTI",), ("GETDEL", self.key), ("EXEC",)]


class Trace(Element):
    """for the same as the request that CORRAL TRACE executes"""
    answer = "traced"
    served = {} # the trace shows the error

    def request(self):
        return [("CORRAL", "TRACE", "BLPOP", self.key, 0)]


WAITS = [Fill, Element, Load, Write, Pause, Several, Transaction, Trace]


def next_key(node, name):
    return next(key for key in ("%s%d" % (name, i) for i in range(9999))
                if binascii.crc_hqx(key.encode(), 0) % 16384 in node.slots)


class Client(Link):
    def __init__(self, world):
        super().__init__(world.nodes["0"].ports["resp"])
        assert self.ask("AUTH", "waits", "secret") == "+OK"
        self.id = self.ask("CLIENT", "ID")[1:]
        self.behind = [("GET", next_key(world.nodes[name], "k")) for name in "01"]

    def begin(self, wait):
        """Sends the request, and behind it others that must not get its reply."""
        requests = wait.request()
        self.replies = len(requests)
        self.send(b"".join(wire.encode(*words) for words in requests + self.behind))

    def result(self):
        got = " & ".join(self.reply() for _ in range(self.replies))
        return "traced" if re.fullmatch(r'\[" +\d+ us .* answered  .*"\]', got) else got

    def goes_on(self, may):
        """The requests behind it, and new ones, get their own replies. `may`: the client had all its rights then."""
        for words in self.behind:
            assert self.reply() == '"%s"' % words[1] or not may
        for words in self.behind[::-1]:
            assert self.ask(*words) == '"%s"' % words[1]

    def disappear(self):
        """The node learns at once that nobody reads the reply."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()


def blocked(node):
    return int(node.plain.ask("INFO", "clients").split("blocked_clients:")[1].split()[0])


def settle(wait):
    """After this, the client's node has received what the other one has sent, and has executed what that has woken."""
    for _ in range(2):
        wait.entry.plain.ask("PING")


def until(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end
        time.sleep(.002)


def matches(wanted, got):
    return got.startswith(wanted[:-3]) if wanted.endswith("...") else got == wanted


# ---- the ways in which a wait can end ----

def answered(world, client, wait):
    wait.end()
    return wait.answer


def refused(world, client, wait):
    assert wait.entry.plain.ask("ACL", "SETUSER", "waits", "-@all") == "+OK"
    settle(wait)
    wait.end()
    return wait.served.get(wait.place, wait.answer)


def told(world, client, wait):
    """CLIENT UNBLOCK: only some requests can be told, and these get different replies."""
    if world.nodes["0"].plain.ask("CLIENT", "UNBLOCK", client.id) == ":0":
        wait.end()
        return wait.answer
    return "..."


def closed(world, client, wait):
    client.disappear()
    until(lambda: blocked(wait.waiting) == 0)
    return None


ENDS = [answered, refused, told, closed]


def play(world, kind, place, end, number):
    wait = kind(world, place, number)
    client = Client(world)
    wait.prepare()
    client.begin(wait)
    until(lambda: blocked(wait.waiting) > 0)
    settle(wait)
    wanted = end(world, client, wait)
    if wanted is None: # whoever comes next gets what the client did not wait for
        client = Client(world)
        client.begin(wait)
        wait.end()
        wanted = wait.answer
    got = client.result()
    if end is refused:
        assert world.nodes["0"].plain.ask("ACL", "SETUSER", "waits", "+@all") == "+OK"
    if not matches(wanted, got):
        return "%s, %s, %s\n    wanted: %s\n    got:    %s" % (kind.__name__, place, end.__name__, wanted, got)
    wait.end()
    client.goes_on(end is not refused)
    if got != wait.answer and end is refused: # nothing was done, so it can be done now
        client.behind = []
        client.begin(wait)
        got = client.result()
        if got != wait.answer:
            return "%s, %s, after it was refused\n    wanted: %s\n    got:    %s" % (kind.__name__, place, wait.answer, got)
    client.close()
    return None


def move(world, joined):
    """All of them wait while another node joins, so some of the keys move there."""
    playing = []
    for kind in WAITS:
        for number in range(MOVING if kind.moves else 0):
            wait = kind(world, "here", 500000 + number)
            wait.prepare()
            client = Client(world)
            client.begin(wait)
            playing.append((client, wait))
    until(lambda: blocked(world.nodes["0"]) == len(playing))
    print("joins", flush=True)
    until(lambda: os.path.exists(joined))
    for _, wait in playing:
        wait.end()
    for client, wait in playing:
        got = client.result()
        if got != wait.answer:
            yield "%s, moves\n    wanted: %s\n    got:    %s" % (type(wait).__name__, wait.answer, got)
        else:
            client.goes_on(True)


def main():
    origin_port, joined, *ports = sys.argv[1:]
    world = World(int(origin_port), ports, "012")
    assert world.nodes["0"].plain.ask("ACL", "SETUSER", "waits", "on", ">secret", "~*", "&*", "+@all") == "+OK"
    for name in "01":
        key = next_key(world.nodes[name], "k")
        assert world.nodes["0"].plain.ask("SET", key, key) == "+OK"
    failed, number = [], 0
    for kind in WAITS:
        for place in kind.places:
            for end in ENDS:
                number += 1
                failed.append(play(world, kind, place, end, number))
    failed += move(world, joined)
    failed = [why for why in failed if why]
    print("\n".join(failed))
    sys.exit(len(failed) > 0)


main()
