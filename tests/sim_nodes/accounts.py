"""accounts.py - operators who rotate passwords, delete users and change an option, and clients that try the old values.
account_history.py checks the result."""
import contextlib
import itertools
import random
import re

from account_history import check
from caller import Operators
from connection import Connection
from history import GET, OK, SET, Operation
from machine import connect, now, sleep
from workload import PORT, Gone

USER, OPTION, FIRST = "staff", "slowlog-max-len", 1000
PAUSE = 0.6   # seconds at most between two changes
LOOK = 0.15   # the same between two visits of a node
SPREADS = 2   # seconds in which all nodes get a value
SHARE = 0.25  # of the seeds


def switch_on(plan):
    """This choice has its own random numbers, so it changes nothing else in the plan."""
    if not plan.has_journal and random.Random("accounts: %d" % plan.seed).random() < SHARE:
        plan.clients.append(Accounts.NAME)


class Visit(Connection):
    def connect(self):
        """Tries only once, because the node may never start."""
        self.place = self.hosts[0], self.ports[0]
        self.socket = connect(self.place, self.timeout)
        self.file = self.socket.makefile("rb")


class Accounts(Operators):
    """The user's password is its number. A key pattern shows the number, too, and a deletion has one of its own."""
    NAME = "accounts"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.writes, self.uses, self.deletions = {USER: [], OPTION: []}, {USER: [], OPTION: []}, set()
        self.run(self.change, self.caller())
        for k in self.weather.nodes.places:
            self.run(self.visit, k, self.caller().rng)

    def change(self, call):
        for number in itertools.count(FIRST):
            if self.over.wait(call.rng.uniform(0, PAUSE)):
                return
            rotate = USER, ["ACL", "SETUSER", USER, "reset", "on", ">%d" % number, "~account:*", "~version:%d" % number, "+@all"]
            name, words = call.rng.choice([rotate, rotate, (USER, ["ACL", "DELUSER", USER]),
                                           (OPTION, ["CONFIG", "SET", OPTION, number])])
            self.deletions |= {number} if "DELUSER" in words else set()
            call.close()  # its node may have stopped since the last change
            self.writes[name].append(call(SET, name, words)._replace(value=number))
            if name == USER and len(self.writes[USER]) > 1 and self.writes[USER][-2].value not in self.deletions:
                for k in self.weather.nodes.running():
                    self.run(self.try_at_once, k, self.writes[USER][-2].value)

    def try_at_once(self, k, number):
        """A reply that comes too early is ahead of the change only for a moment."""
        begin = now()
        with contextlib.suppress(OSError, Gone), contextlib.closing(Visit(k, PORT, 10)) as client:
            client("AUTH", USER, number)
            client("SET", "account:%d" % (number % 100), 1)
            self.uses[USER].append(Operation(GET, USER, number, begin, now(), OK, "node %d" % k))

    def visit(self, k, rng):
        """Clients stay connected, so that they can send a request while their node is frozen or cut off."""
        while not self.over.wait(rng.uniform(0, LOOK)):
            with contextlib.suppress(OSError, Gone), contextlib.closing(Visit(k, PORT, 10)) as client:
                (self.log_in if rng.random() < 0.7 else self.read_option)(k, client, rng)

    def log_in(self, k, client, rng):
        numbers = [o.value for o in self.writes[USER] if o.value not in self.deletions]
        begin, number = now(), rng.choice(numbers[-3:] or [0])
        client("AUTH", USER, number)
        for _ in range(rng.choice([1, 1, 10])):
            sent = now()
            client("SET", "account:%d" % rng.randrange(100), 1)
            # A new password ends no connection, but a deletion does.
            is_deleted = any(o.value in self.deletions and o.outcome == OK and begin < o.begin and o.end < sent and
                             o.value > number and o is self.writes[USER][-1] for o in self.writes[USER])
            self.uses[USER].append(Operation(GET, USER, number, sent if is_deleted else begin, now(), OK, "node %d" % k))
            sleep(rng.uniform(0, LOOK))

    def read_option(self, k, client, rng):
        begin = now()
        client("SET", "account:%d" % rng.randrange(100), 1)
        self.uses[OPTION].append(Operation(GET, OPTION, int(client("CONFIG", "GET", OPTION)[1]), begin, now(), OK, "node %d" % k))

    def last_read(self, k, name):
        nodes = self.weather.nodes
        if name == OPTION:
            value = int(nodes.ask(k, "CONFIG", "GET", OPTION)[1])
        else:
            found = re.search(r"~version:(\d+)", " ".join(nodes.ask(k, "ACL", "LIST")))
            value = int(found[1]) if found else max(self.deletions, default=0)
        return Operation(GET, name, value, now(), now(), OK, "node %d" % k)

    def wrong(self, _):
        """The option is not saved, so it is lost if all nodes fail."""
        sleep(SPREADS)
        nodes, faulty = self.weather.nodes, self.weather.faulty
        is_safe = self.plan.state_files and not nodes.has_replaced and self.plan.options.get("consistency") != "available"
        return [violation for name in (USER, OPTION) for violation in check(
            self.writes[name], self.uses[name], [self.last_read(k, name) for k in nodes.running()],
            () if is_safe and name == USER else faulty)]
