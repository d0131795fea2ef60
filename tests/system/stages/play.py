"""Plays a scene once, with its keys at one place and the server in one mode."""
import binascii
import re
import socket

import wire
from world import PATIENCE, Link

# The nodes that have the first, second and third key of a scene. S is the single node, and 0 the node that gets the
# request.
PLACES = {"alone": "SSS", "here": "000", "there": "111", "apart": "012", "away": "121"}

# A waiting client may also wait for another node. This ends after some rounds of questions to all nodes: one each
# until the request is sent, received, executed, answered, read and forwarded.
ROUNDS = 6
ROUNDS_MOST = 5000 # after that, the request neither waits nor ends


class Play:
    """The keys of a scene and their places. Later also the reply, and everything else that can be observed."""
    number = 0

    def __init__(self, world, scene, place):
        self.world, self.dialect, self.fetches = world, scene.dialect, scene.needs_origin()
        self.entry = world.nodes["S" if place == "alone" else "0"]
        self.keys = {}
        for letter in scene.letters:
            self.keys[letter] = self.new_key(letter, PLACES[place][min(len(self.keys), 2)])
        self.steps = scene.request.split(" ; ")
        self.is_stranger = self.steps[0] == "password"
        if self.is_stranger:
            del self.steps[0]

    def new_key(self, letter, node):
        while True:
            Play.number += 1
            key = b"%s%06d" % (letter.encode(), Play.number)
            if node == "S" or binascii.crc_hqx(key, 0) % 16384 in self.world.nodes[node].slots:
                return key

    def encode(self, step, dialect=None):
        raw = re.sub(rb"<([a-z])>", lambda m: self.keys[m.group(1).decode()], step.encode())
        raw = re.sub(rb"<long(\d+)>", lambda m: b"L" * int(m.group(1)), raw)
        encode = wire.ENCODE[dialect or self.dialect]
        return b"".join(wire.raw(request) if request.startswith(b"raw: ") else encode(request)
                        for request in raw.split(b" & "))

    def unname(self, text):
        """Replaces names of keys by those of the table, and numbers that differ each time by N."""
        for letter, key in self.keys.items():
            text = text.replace(key.decode(), "<%s>" % letter)
        text = re.sub(r"(-MOVED \d|\"token\" :[1-9])\d*", lambda m: m.group(1)[:-1] + "N", text)
        text = re.sub(r"L{200,}", lambda m: "<long%d>" % len(m.group()), text)
        return re.sub(r"127\.0\.0\.1:\d+", "127.0.0.1:N", text)

    def take_step(self, link, step):
        if self.dialect in wire.NOOP: # reply() does not work for these protocols
            noop, answer = wire.NOOP[self.dialect]
            link.send(self.encode(step) + noop)
            while not link.data.endswith(answer):
                link.more()
            link.data = b""
            return
        if step.startswith("CLIENT REPLY"): # this gets no reply, so a PING shows that the connection was accepted
            link.ask("PING")
            link.send(self.encode(step))
            return
        link.send(self.encode(step))
        link.reply()

    def prepare(self, link):
        """Sends everything except the last step."""
        stored = [key for letter, key in self.keys.items() if letter in "klm"]
        self.entry.plain.send(b"".join(wire.resp(b"SET %s 7" % key) for key in stored))
        for _ in stored:
            assert self.entry.plain.reply() == "+OK"
        others = {}
        for step in self.steps[:-1]:
            other = re.match("([2-9]): ", step)
            if other and other.group(1) not in others:
                others[other.group(1)] = Link(self.entry.ports["resp"])
            if other:
                others[other.group(1)].send(self.encode(step[3:], "resp"))
                others[other.group(1)].reply()
            else:
                self.take_step(link, step)
        self.world.listen(self.entry)
        return others

    def run(self, pause=None, at=None, should_pass=False):
        """Plays the scene. `pause` is WRITE or ALL, and begins at that node before the last step. Returns true if
        this step waits for the end of the pause."""
        if self.is_stranger:
            self.entry.set_password("secret")
        link = Link(self.entry.ports[self.dialect])
        me = "127.0.0.1:%d" % link.socket.getsockname()[1]
        others = self.prepare(link)
        if pause:
            assert at.control.ask("CLIENT", "PAUSE", PATIENCE * 1000, pause) == "+OK"
        link.send(self.encode(self.steps[-1] + " & " + wire.QUIT[self.dialect]))
        if self.is_stranger and self.dialect in ("text", "binary"):
            link.socket.shutdown(socket.SHUT_WR) # this client cannot quit, because it is not logged in
        early = None
        if pause:
            early = self.before_the_end(link, at, should_pass)
            assert at.control.ask("CLIENT", "UNPAUSE") == "+OK"
        end = link.read_all()
        for one in (link, *others.values()):
            one.close()
        if self.is_stranger:
            self.entry.set_password("")
        self.answer = self.show(link.data) + end
        self.world.settle(self.entry)
        self.asked = self.unname(" & ".join(sorted(a.decode() for a in self.world.origin.asked)))
        self.shown = " | ".join("%s %s" % (name, ", ".join(lines)) for name, node in self.world.nodes.items()
                                if node.monitor and (lines := [self.unname(line) for line in
                                                               node.heard(me if node is self.entry else "")]))
        return early is not None and early != self.answer

    def show(self, data):
        shown = wire.SHOW[self.dialect](data)
        for end in wire.BYE[self.dialect]:
            shown = shown.removesuffix(end)
        return self.unname(shown).strip()

    def before_the_end(self, link, at, should_pass):
        """Returns what arrives until the request is answered, or until it waits and no other node works on it. None
        means that it was answered completely. A request that tries again after some milliseconds looks like one that
        waits, so one that should pass gets all rounds."""
        parked = rounds = 0
        enough = 1 if at is self.world.nodes["S"] and not self.fetches else ROUNDS
        link.socket.setblocking(False)
        while (should_pass or parked < enough) and not link.ended and rounds < ROUNDS_MOST:
            parked = parked + 1 if self.world.is_still(at, self.fetches) else 0
            rounds += 1
            try:
                link.more()
            except BlockingIOError:
                pass
        link.socket.settimeout(PATIENCE)
        return None if link.ended else self.show(link.data)
