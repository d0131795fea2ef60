"""trial.py - one application in one form on one fresh server or cluster. It is all that an application sees of them."""
import contextlib
import itertools
import random

import forms
from lib.client import Client
from lib.process import flags
from lib.resp import ReplyError
from lib.servers import Cluster, Corral, Redis
from lib.waiting import until
from verdict import ERRORS, MESSAGES, MISSES, STALE, TRAFFIC, Result

MEMORY_MB = 96  # of all nodes together
RETURNS_S = 25  # by then, the joint node has returned all keys of up to 50 KB
# On a busy machine, a late answer must not count as an error or a miss.
LONG_TIMEOUTS = flags({"cluster_forward_timeout": 60000, "cluster_hold_ms": 60000})


class TooSlow(Exception):
    """The application has broken a time limit that the manual sets for it, so its counts would mean nothing."""


class Trial(contextlib.ExitStack):
    """`program` is a corrald, or None for Redis."""

    def __init__(self, form, program, size):
        super().__init__()
        self.form, self.program, self.size = form, program, size
        self.is_redis, self.borrows_to_read = program is None, form is forms.script and size > 1
        self.result, self.random = Result(), random.Random(1)
        self.counts, self.limits = self.result.counts, self.result.limits

    # ---- servers ----

    def start(self, **options):
        """Only Corral gets the options. In a cluster, nodes[0] is the joint node."""
        memory = ["--maxmemory", f"{MEMORY_MB // self.size}mb"]
        if self.is_redis:
            self.nodes = [self.enter_context(Redis(*memory, "--maxmemory-policy", "volatile-lru"))]
        elif self.size == 1:
            self.nodes = [self.enter_context(Corral(*memory, *flags(options), program=self.program))]
        else:
            self.cluster = self.enter_context(Cluster(self.size, *memory, *LONG_TIMEOUTS, *flags(options), program=self.program))
            with Client(self.cluster.nodes[0].client_port) as client:
                self.slots = client("CLUSTER", "SLOTS")
            self.nodes = sorted(self.cluster.nodes, key=lambda node: not self.holds(node, 0))
        self.clients = itertools.cycle([self.connect(k) for k in range(3)])
        self.hash_tags = [self.hash_tag(k) for k in range(3)]

    def holds(self, node, slot):
        return any(first <= slot <= last and holder[1] == node.client_port for first, last, holder, *_ in self.slots)

    def hash_tag(self, k):
        """Returns one of node k. With few keys, the counts would otherwise depend on where they happen to be."""
        return next(tag for tag in (f"{{{k}.{n}}}" for n in itertools.count())
                    if self.size == 1 or self.holds(self.nodes[k], self.nodes[k].ask("CLUSTER", "KEYSLOT", tag)))

    def crash(self):
        """Kills the joint node, or the only server, and returns when all slots are served again."""
        self.nodes[0].kill()
        if self.size == 1:
            self.nodes[0].start()
        else:
            self.cluster.until_settled(without=[self.nodes.pop(0)])
        self.clients = itertools.cycle([self.connect(k) for k in range(3)])

    # ---- requests ----

    def connect(self, k):
        return self.enter_context(Client(self.nodes[k % len(self.nodes)].port, raises=False))

    def send(self, requests, client=None, form=None):
        """Sends a batch in the form of this trial, and counts its errors. By default, the nodes take turns."""
        replies = (form or self.form)(client or next(self.clients), requests) if requests else []
        self.count_errors(replies)
        return replies

    def prepare(self, requests):
        """Sends a pipeline, whatever the form of this trial."""
        return self.send(requests, form=forms.pipeline)

    def until_cached(self, key):
        until(f"{key} can be cached", lambda: self.prepare([["SET", key, 1], ["GET", key]])[1], pause=0.3)

    # ---- counting ----

    def count_errors(self, replies):
        for reply in replies:
            if isinstance(reply, list):
                self.count_errors(reply)
            elif isinstance(reply, ReplyError):
                self.counts[ERRORS] += 1
                self.result.first_error = self.result.first_error or str(reply)

    def expect(self, replies, current, absent=MISSES):
        """Counts the replies that differ from the current values. `absent` names the count for null replies."""
        for reply, value in zip(replies, current, strict=True):
            if reply != value and not isinstance(reply, ReplyError):
                self.counts[absent if reply is None else STALE] += 1

    @contextlib.contextmanager
    def counting_messages(self):
        """The messages that return borrowed keys afterwards count, too."""
        def totals():
            infos = [node.info("everything") for node in self.nodes]
            return [sum(int(info[name]) for info in infos)
                    for name in ("cluster_call_sent", "cluster_link_output_bytes", "cluster_link_input_bytes")]

        if self.size == 1:
            yield
            return
        before = totals()
        yield
        with contextlib.suppress(TimeoutError):  # a very large key may stay for minutes
            until("the borrowed keys have returned", lambda: self.nodes[0].info("everything")["cluster_joined_guests"] == "0",
                  RETURNS_S, pause=0.3)
        calls, request_bytes, answer_bytes = (now - then for now, then in zip(totals(), before))
        self.counts.update({MESSAGES: calls, TRAFFIC: (request_bytes + answer_bytes) // 1000})
        self.result.has_borrowed = self.nodes[0].info("everything")["cluster_joined_keys_taken"] != "0"
        self.result.has_locked = any(node.info("everything").get("cluster_locks_taken", "0") != "0" for node in self.nodes)
