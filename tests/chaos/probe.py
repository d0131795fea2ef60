"""probe.py - requests that `chaos` itself sends to the nodes."""
import re
import socket
import threading

from machine import ADDRESS, now

PORT = 6379


def connect(node):
    return socket.create_connection((ADDRESS % node, PORT), timeout=1)


def figures(node, names):
    """Returns these fields of INFO cluster, or nothing if the node does not answer."""
    found = {}
    try:
        with connect(node) as connection:
            connection.sendall(b"INFO cluster\r\n")
            for line in connection.makefile("r", newline="\r\n"):
                name, _, value = line.strip().partition(":")
                if name[len("cluster_"):] in names:
                    found[name[len("cluster_"):]] = int(value)
                if not name:
                    break
    except OSError:
        pass
    return found


def is_settled(node, members, needs_slots):
    """Returns true if the node knows so many living members, moves no keys, and has slots if it needs them."""
    wanted = {"members_alive": members, "granules_moving": 0, "granules_pulling": 0}
    found = figures(node, [*wanted, "granules_held"])
    return (found.pop("granules_held", 0) > 0 or not needs_slots) and found == wanted


def joint_node(node):
    """Returns the number of the node that has slot 0 according to this node, or None if it does not say."""
    try:
        with connect(node) as connection:
            connection.sendall(b"CLUSTER HOLDERS\r\n")
            found = re.search(rb" 10\.9\.0\.(\d+):.* connected 0\b", connection.recv(1 << 16))
    except OSError:
        return None
    return found and int(found[1])


class Sums(threading.Thread):
    """Adds up the counters of all processes, including those that were killed meanwhile."""
    NAMES = ("near_hits", "near_called_in", "standby_voids", "standby_inherited")
    PAUSE = 0.5

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.last, self.over = nodes, {}, threading.Event()

    def run(self):
        while not self.over.wait(self.PAUSE):
            self.look()

    def look(self):
        for k in sorted(self.nodes.wanted):
            pid = self.nodes.processes[k].pid
            for name, value in figures(k, self.NAMES).items():
                self.last[pid, name] = value

    def end(self):
        """Returns the sum of each counter."""
        self.over.set()
        self.join()
        self.look()
        return {name: sum(value for (_, other), value in self.last.items() if other == name) for name in self.NAMES}


def writes(node, until):
    """Waits until a node takes a write of every key, not of those that are judged: False if that is not so in time."""
    key = 0
    while now() < until:
        try:
            with connect(node) as connection:
                while key < 32:
                    connection.sendall(b"SET probe:%d x\r\n" % key)
                    if connection.recv(100) != b"+OK\r\n":
                        raise ConnectionError
                    key += 1
                return True
        except OSError:
            threading.Event().wait(0.05)
    return False
