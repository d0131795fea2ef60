"""The nodes with which scenes are played, and their origin."""
import re
import socket
import socketserver
import threading

import wire

PATIENCE = 300 # seconds to wait for a reply
RULES = "[n-q]* redis://127.0.0.1:%d timeout 60000 ; [wv]* redis://127.0.0.1:%d write through timeout 60000"


# ---- the origin ----

class Origin(socketserver.ThreadingTCPServer):
    """An origin that has the value 42 for every key, except for those that begin with n. It remembers its
    requests."""
    daemon_threads = allow_reuse_address = True

    def __init__(self, port):
        super().__init__(("127.0.0.1", port), OriginClient)
        self.asked, self.values = [], {}
        self.is_open = threading.Event() # while this is not set, the origin sends no answers
        self.is_open.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class OriginClient(socketserver.StreamRequestHandler):
    def handle(self):
        while (head := self.rfile.readline()):
            words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(int(head[1:]))]
            verb = words[0].upper()
            if len(words) > 1 and verb != b"SELECT":
                self.server.asked.append(b" ".join([verb] + words[1:]))
                self.server.is_open.wait()
            if verb == b"GET":
                value = self.server.values.get(words[1], None if words[1][:1] == b"n" else b"42")
                self.wfile.write(b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value))  # raw RESP: a reply
                continue
            if verb in (b"SET", b"DEL"):
                self.server.values[words[1]] = words[2] if verb == b"SET" else None
            self.wfile.write(b":1\r\n" if verb == b"DEL" else b"+OK\r\n")


# ---- connections ----

class Link:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.data = b""
        self.ended = False

    def send(self, data):
        self.socket.sendall(data)

    def more(self):
        piece = self.socket.recv(65536)
        self.data += piece
        self.ended = not piece

    def read_all(self):
        """Reads until the other side closes the connection. Returns an error message if it does not."""
        try:
            while not self.ended:
                self.more()
        except TimeoutError:
            return " (and does not end)"
        except ConnectionResetError:
            self.ended = True
        return ""

    def close(self):
        self.socket.close()

    def reply(self):
        """Returns the next RESP reply."""
        while True:
            try:
                shown, end = wire.read_resp(self.data, 0)
            except (ValueError, IndexError):
                end = len(self.data) + 1
            if end <= len(self.data):
                self.data = self.data[end:]
                return shown
            if self.ended:
                raise OSError("the connection ended")
            self.more()

    def ask(self, *words):
        self.send(wire.encode(*words))
        return self.reply()


FIGURES = b"INFO clients origins"


class Monitor(Link):
    """Shows all requests of a node with MONITOR. It is the only client that a pause of all requests does not stop."""
    def __init__(self, port):
        super().__init__(port)
        self.lines = []
        self.ask("MONITOR")

    def reply(self):
        while (line := wire.MONITOR_LINE.match(shown := super().reply())):
            self.lines.append(line.groups())
        return shown


class Node:
    def __init__(self, ports):
        ports = [int(port or 0) for port in ports.split(",")]
        self.ports = {"resp": ports[0], "cluster": ports[2], "text": ports[1], "binary": ports[1]}
        self.plain = Link(ports[0])
        self.own_port = ports[2] or ports[0]  # here, CLIENT PAUSE concerns only this node
        self.own = Link(self.own_port)
        self.monitor = None
        self.slots = set()

    @property
    def control(self):
        return self.monitor or self.own

    def set_password(self, password):
        """Sets the password for new clients."""
        assert self.plain.ask("CONFIG", "SET", "requirepass", password) == "+OK"

    def learn_slots(self):
        for line in self.plain.ask("CLUSTER", "NODES").split("\n"):
            if "myself" in line:
                for part in line.split()[8:]:
                    first, _, last = part.partition("-")
                    self.slots.update(range(int(first), int(last or first) + 1))

    def set_monitor(self, on):
        if self.monitor:
            self.monitor.close()
        self.monitor = Monitor(self.own_port) if on else None

    def heard(self, me):
        """Returns the requests that MONITOR has shown since the last call, without those of this program itself. ~
        marks a request of another client than `me`."""
        return [("" if who == me else "~") + line.replace('"', "") for who, line in self.monitor.lines
                if not line.lower().startswith(('"ping" "settle"', '"info" "clients"', '"client" "pause"', '"quit"'))]

    def figures(self):
        """Returns how many clients wait, and how many fetches are running, from the reply to FIGURES or to PING."""
        text = self.control.reply()
        if text == "+PONG":
            return 0, 0
        blocked = int(re.search(r"blocked_clients:(\d+)", text).group(1))
        return blocked, sum(int(n) for n in re.findall(r"(?:in_flight|queued)=(\d+)", text))


# ---- all of them ----

class World:
    def __init__(self, origin_port, ports, names="S012"):
        self.origin = Origin(origin_port)
        self.rules = RULES % (origin_port, origin_port)
        self.nodes = dict(zip(names, (Node(p) for p in ports)))
        for name in "012":
            self.nodes[name].learn_slots()

    def with_it(self, node):
        """Returns the nodes that a request to this node may reach."""
        return [node] if node is self.nodes["S"] else [self.nodes[name] for name in "012"]

    def is_still(self, at, fetches):
        """Returns true if a client waits at this node. If the request `fetches`, no request to the origin may be
        running. All nodes are asked."""
        nodes = self.with_it(at)
        for node in nodes:
            node.control.send(wire.resp(FIGURES if node is at or fetches else b"PING"))
        figures = {node: node.figures() for node in nodes}
        return figures[at][0] > 0 and not any(fetches for _, fetches in figures.values())

    def set_origins(self, on):
        for node in self.nodes.values():
            assert node.plain.ask("CONFIG", "SET", "origin", self.rules if on else "") == "+OK"

    def settle(self, entry):
        """Waits until MONITOR has shown everything that was executed before. Its lines come by the same way as
        replies. Messages to other nodes that need no reply (PUBLISH) have also been executed by then."""
        monitors = [node.monitor for node in self.with_it(entry) if node.monitor]
        for _ in range(4):
            for monitor in monitors:
                monitor.send(wire.resp(b"PING settle"))
            for monitor in monitors:
                monitor.reply()

    def listen(self, entry):
        """Forgets what the origin and MONITOR have seen until now."""
        self.settle(entry)
        self.origin.asked.clear()
        for node in self.nodes.values():
            if node.monitor:
                node.monitor.lines.clear()

    def set_monitors(self, on):
        for node in self.nodes.values():
            node.set_monitor(on)
