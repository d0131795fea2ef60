"""borrowers.py - for scenarios in which a script borrows a kept list at another node than the joint one."""
import itertools

from scenarios.common import standbys
from scenarios.common.scripts import FINAL

MOVES_JOB = FINAL + "local job = redis.call('RPOP', KEYS[1]) return redis.call('RPUSH', ARGV[1], job)"
READS_LIST = FINAL + "redis.call('RPOP', KEYS[1]) return redis.call('LLEN', ARGV[1])"
numbers = itertools.count()


def runner(s):
    return next(k for k in s.nodes.running() if k != s.joint_node())


def other_home(s, k):
    """Returns a node that is not the standby of node K, and whose standby K is not."""
    return s.nodes.standby_of(s.nodes.standby_of(k))


class Borrower:
    """A list of one node, and one of a home, each with one job."""

    def __init__(self, s, node, home):
        self.number = next(numbers)
        self.own, self.other = (s.key_of(k, "kept:%d:" % self.number) for k in (node, home))
        self.s, self.queues, self.client = s, standbys.Queues(s, [self.own, self.other]), s.client(node)
        self.client("EXISTS", self.other)  # connects the two nodes

    def request(self, script):
        """Each text is new, because a node sends the second run of such a script to the joint node."""
        return ["EVAL", "%s -- %d" % (script, self.number), 1, self.own, self.other]

    def run(self, script):
        reply = self.client(*self.request(script))
        job = self.queues.jobs[self.own].pop()
        if script == MOVES_JOB:
            self.queues.jobs[self.other].append(job)
        assert reply == len(self.queues.jobs[self.other])

    def check(self):
        self.queues.check()
        assert not any(self.s.logged(event) for event in ("joined_keys_lost", "kept_keys_lost"))
