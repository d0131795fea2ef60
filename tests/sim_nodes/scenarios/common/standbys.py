"""standbys.py - for scenarios in which kept keys survive a crash (cluster/REPLICATION.md)."""
import contextlib
import itertools

from standby_steps import Yields
from cluster import CLIENT_PORT
from machine import ADDRESS, sleep

OPTIONS = {"standby": "kept", "keep": "kept:*"}
SETUP = {"nodes": 4, "options": OPTIONS}
FIVE_VOTERS = {"nodes": 5, "options": {**OPTIONS, "cluster-seeds": " ".join(ADDRESS % k for k in range(1, 6))}}
SLOW_JOIN = {"spares": 1, "options": {**OPTIONS, "cluster-handover-rate": "64kb"}}
KEYS = ["kept:%d" % n for n in range(200)]
DELAY = 0.2  # seconds for a packet on a slow route. A standby behind it is not fenced


def is_protected(s, k):
    return s.nodes.protection(k).get("protected") == "yes"


def until_protected(s, *some):
    s.until(lambda: all(is_protected(s, k) for k in some or s.nodes.running()), look=0.05)


def begin(s, voters=3):
    s.until_voting(voters)
    until_protected(s)


def kill(s, k):
    assert is_protected(s, k), s.nodes.protection(k)
    s.nodes.kill(k)


def crash(s, k):
    kill(s, k)
    s.until_agreed()


def holder_for(s, standby):
    return next(k for k in s.nodes.running() if k != standby and s.nodes.standby_of(k) == standby)


class Queues:
    """Kept lists, and the jobs that each of them must have."""

    def __init__(self, s, keys=KEYS, padding=0):
        self.s, self.jobs, self.numbers = s, {key: [] for key in keys}, itertools.count()
        self.push(s.nodes.serving()[0], padding=padding)

    def push(self, k, keys=None, padding=0):
        keys, job = keys or list(self.jobs), str(next(self.numbers)).ljust(padding)
        for key in keys:
            self.jobs[key].append(job)
        assert self.s.pipeline(k, (["RPUSH", key, job] for key in keys)) == [len(self.jobs[key]) for key in keys]

    def at(self, k):
        """Returns the lists that node K serves now."""
        last = max(int(key.rpartition(":")[2]) for key in self.jobs)
        keys = itertools.takewhile(lambda key: int(key.rpartition(":")[2]) <= last, self.s.keys_of(k, "kept:"))
        return [key for key in keys if key in self.jobs]

    def check(self):
        found = self.s.pipeline(self.s.nodes.serving()[0], (["LRANGE", key, 0, -1] for key in self.jobs))
        wrong = {key: [job.strip() for job in jobs] for key, jobs in zip(self.jobs, found) if jobs != self.jobs[key]}
        assert not wrong, "%d lists are wrong, for example %s" % (len(wrong), list(wrong.items())[:3])


# ---- granules that move ----

def join_slowly(s, voters=3):
    """Starts the spare node, and returns while most of its lists are still at the other nodes."""
    begin(s, voters)
    queues = Queues(s, ["kept:%d" % n for n in range(3000)], padding=1000)  # several pages for each donor
    s.start(s.nodes.places[-1])
    s.until_agreed(moving=True)
    until_protected(s)
    return queues


def hurry_all(s):
    for k in s.nodes.running():
        s.until(lambda k=k: s.nodes.ask(k, "CONFIG", "SET", "cluster-handover-rate", "64mb", port=CLIENT_PORT))


def hurry(s):
    assert s.total("cluster_granules_pulling") > 0
    hurry_all(s)


def until_yielded(s, donors, cause):
    """Calls `cause`, and returns just after one of these nodes has given granules away."""
    yields = Yields(s.nodes)
    cause()
    s.until(lambda: set(yields.donors()) & set(donors), look=0.001)


# ---- keys at the joint node ----

def distant_home(s):
    """Returns the joint node, and a node that is not its standby, and whose standby it is not."""
    joint = s.joint_node()
    return joint, s.nodes.standby_of(s.nodes.standby_of(joint))


def at_joint_node(script, *keys):
    return ["EVAL", script, len(keys) + 1, *keys, "{06S}"]


@contextlib.contextmanager
def unconfirmed(s, joint, home, request):
    """The joint node executes a request with keys of this home, but the home never learns that they have arrived."""
    client = s.client(joint)
    client("EXISTS", s.key_of(home))  # connects the two nodes
    with s.routes([(home, joint)], latency=0.1):  # the grant that comes with the keys lasts for 0.25 s
        client.send(request)
        sleep(0.05)
    with s.routes([(joint, home)], cuts=1):
        client.receive()
        yield
