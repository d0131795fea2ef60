"""workload.py - what the clients that are written in Python have in common: threads, connections and the report.

A workload only sends requests and notes what happens. The module that judges it uses no sockets and no clocks."""
import collections

import machine
from any_node import Client, Gone, Refused
from history import OK, REFUSED, UNKNOWN, Operation
from machine import ADDRESS, now
from probe import PORT

TIMEOUT_S = 5  # seconds until a client connects to another node
ENDING = 60   # seconds until all clients have ended. If no node runs, they try to connect for ever
SHOWN = 3     # violations of each kind


class Workload:
    """A subclass has a NAME. It calls `run` for each of its threads, and defines `violations(upsets)` and `summary()`."""
    NAME = ""

    def __init__(self, weather, seed):
        self.weather, self.seed, self.hosts = weather, seed, [ADDRESS % k for k in weather.nodes.places]
        self.errors, self.over, self.threads, self.clients = collections.Counter(), weather.new_end(), [], 0
        self.failures = []  # exceptions that have ended a thread

    def client(self, kind=Client):
        self.clients += 1
        return kind("%s %d %d" % (self.NAME, self.seed, self.clients), [PORT], self.hosts, TIMEOUT_S)

    def run(self, task, *arguments):
        def guarded():
            try:
                task(*arguments)
            except Exception as error:
                self.failures.append(error)
                raise
        self.threads.append(machine.Thread(target=guarded, daemon=True))
        self.threads[-1].start()

    def attempt(self, client, kind, key, request, begin=None):
        """Calls `request`, and returns an Operation with the reply as its value."""
        begin, reply, outcome = begin or now(), None, OK
        try:
            reply = request()
        except Gone as error:
            outcome = REFUSED if isinstance(error, Refused) else UNKNOWN
            self.errors[str(error)] += 1
        return Operation(kind, key, reply, begin, now(), outcome, client.place[0])

    def end(self):
        """Ends the clients, prints the violations, and returns a complaint for each kind of them."""
        self.over.set()
        limit = now() + ENDING
        for thread in self.threads:
            thread.join(max(0, limit - now()))
        if any(thread.is_alive() for thread in self.threads):
            return ["%s: the clients did not end within %d s" % (self.NAME, ENDING)]
        kinds = collections.Counter()
        for violation in self.violations(self.weather.upsets):
            kinds[violation.why] += 1
            if kinds[violation.why] <= SHOWN:
                self.show(violation)
        for error, times in self.errors.most_common():
            print("%8d  %s" % (times, error))
        print("%s: %s; %d wrong" % (self.NAME, self.summary(), sum(kinds.values())))
        return (["%8d  WRONG: %s" % (times, why) for why, times in kinds.items()] +
                ["%s: a client has failed with %r" % (self.NAME, error) for error in self.failures])

    def show(self, violation):
        print("\n%s: %s" % (violation.key, violation.why))
        began = self.weather.began
        for o in violation.operations:
            print("  %11.6f-%.6f  %s %s: %s (%s)" % (o.begin - began, o.end - began, o.kind, o.value, o.outcome, o.who))


def tally(operations):
    """Returns a text with the number of operations of each kind and outcome."""
    counts = collections.Counter((o.kind, o.outcome) for o in operations)
    return ", ".join("%d %s %s" % (n, *what) for what, n in sorted(counts.items()))
