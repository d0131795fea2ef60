#!/usr/bin/env python3
"""play.py - sends the requests of stories.txt to redis-server and to Corral, and compares the replies.

play.py stories.txt REDIS_PORT PORT...    clients connect to the nodes at PORT... in turn"""
import re
import shlex
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

PATIENCE = 60  # seconds to wait for a reply


class Player(Client):
    def __init__(self, port):
        super().__init__(port, PATIENCE, text=True, verbatim=True)
        self.port, self.id = port, self("CLIENT", "ID")[1:]

    def read(self):
        return self.receive(1)[0]


class Place:
    """A server, or the nodes of a cluster."""

    def __init__(self, ports):
        self.ports = ports
        self.watchers = [Player(port) for port in ports]
        self.server = self.watchers[0]("INFO", "server")
        self.clients = {}

    def client(self, name):
        if name not in self.clients:
            self.clients[name] = Player(self.ports[len(self.clients) % len(self.ports)])
        return self.clients[name]

    def waits(self):
        """Returns how many clients wait for keys. The node that has a key counts them."""
        infos = [watcher("INFO", "clients") for watcher in self.watchers]
        if "server_name:corral" not in self.server:  # Redis counts a key only once in total_blocking_keys
            return int(re.search(r"blocked_clients:(\d+)", infos[0])[1])
        return sum(int(re.search(r"total_blocking_keys:(\d+)|$", i)[1] or re.search(r"blocked_clients:(\d+)", i)[1])
                   for i in infos)

    def is_blocked(self, client):
        """Returns true if the client waits. Only the node to which it is connected knows this."""
        watcher = self.watchers[self.ports.index(client.port)]
        return re.search(r"flags=\w*b", watcher("CLIENT", "LIST", "ID", client.id)) is not None

    def until(self, holds):
        end = time.monotonic() + PATIENCE
        while not holds():
            if time.monotonic() > end:
                raise TimeoutError("nobody begins to wait, or ends it")
            time.sleep(0.002)

    def anew(self):
        for client in self.clients.values():
            client.close()
        self.clients = {}
        self.watchers[0]("FLUSHALL")
        self.until(lambda: self.waits() == 0)

    def do(self, name, deed, text):
        client = self.client(name)
        if "b_id" in text: # only this node knows the client
            text = text.replace("b_id", self.clients["b"].id)
            client = self.watchers[self.ports.index(self.clients["b"].port)]
        if deed == "<":
            return client.read()
        before = self.waits()
        if deed == "~":
            self.clients.pop(name)
            client.close()
            return self.until(lambda: self.waits() < before)
        for request in text.split(" ; "):
            client.send([re.sub("^[a-z]$", r"{q}\g<0>", word) for word in shlex.split(request)])
        return client.read() if deed == ">" else self.until(lambda: self.waits() > before and self.is_blocked(client))


def differs(line, ours, theirs):
    """The reply to HELLO contains the name of the server."""
    return ours != theirs and not line[3:].startswith("HELLO")


def main():
    lines = open(sys.argv[1]).read().split("\n")
    redis, corral = Place([int(sys.argv[2])]), Place([int(port) for port in sys.argv[3:]])
    wrong = played = 0
    for number, line in enumerate(lines, 1):
        if line == "":
            redis.anew()
            corral.anew()
        if not re.match("[a-e][-><~]", line):
            continue
        try:
            theirs, ours = [place.do(line[0], line[1], line[3:]) for place in (redis, corral)]
        except (OSError, TimeoutError) as error:
            sys.exit("line %d: %s: %s" % (number, line, error))
        if lines[number].startswith("= "):
            theirs = eval(lines[number][2:])
        played += 1
        if differs(line, ours, theirs):
            wrong += 1
            print("line %d: %s\n  Corral: %s\n  redis:  %s" % (number, line, ours, theirs))
    print("%d lines, %d wrong" % (played, wrong))
    sys.exit(wrong > 0 or played < 100)


if __name__ == "__main__":
    main()
