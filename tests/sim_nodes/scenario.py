"""scenario.py - plays a file of scenarios/. It has a function `play(scene)`, and may have a dictionary SETUP.

In a scenario, the seed chooses only the schedule: the order of threads and packets, and the random numbers of the nodes."""
import binascii
import contextlib
import itertools
import os
import re
import runpy
import traceback

import machine
import steps
import story
from clients import WORKLOADS
from cluster import CLIENT_PORT, MEMCACHE_PORT
from connection import Connection
from machine import now, sleep
from plan import Plan
from workload import PORT, Gone

MAX_WAIT = 30  # seconds for a reply, or for something that a scenario waits for
LOOK = 0.01    # seconds between two looks


class Setup(Plan):
    """A plan without steps and clients, in which each feature is off unless `changes` has it."""

    def __init__(self, seed, options=(), workers=1, **changes):
        super().__init__(seed)
        self.nodes, self.spares, self.zones, self.state_files, self.steps, self.clients = 3, 0, 0, True, [], []
        self.latency, self.socket_buffer, self.shards, self.arbiter = 0, 256 * 1024, 0, None
        self.sync_time, self.vote_files = 0, True
        for name, value in changes.items():
            assert hasattr(self, name), "a plan has no " + name
            setattr(self, name, value)
        self.options = {"maxmemory": "4mb" if self.is_full else "64mb", **dict(options)}
        if self.has_journal:
            self.nodes, self.state_files, self.sync_time = 1, False, self.sync_time or 0.002
            self.options = {"appendonly": "yes", "keep": "kept:*", **self.options}
        self.threads = dict.fromkeys(range(1, self.nodes + self.spares + 1), workers)
        self.own_options = {}  # of single nodes

    def happens(self, share):
        return False

    def options_of(self, k):
        return {**super().options_of(k), **self.own_options.get(k, {})}


class Scene:
    """What a scenario can do. `nodes` is a Cluster, and `weather` has the steps of an operator."""

    def __init__(self, weather):
        self.weather, self.nodes, self.workloads = weather, weather.nodes, []

    # ---- requests ----

    def client(self, k, port=PORT):
        return Connection(k, port, MAX_WAIT)

    def memcached_client(self, k):
        return self.client(k, MEMCACHE_PORT)

    def cluster_client(self, k):
        """Returns a connection on which keys of other nodes get MOVED."""
        return self.client(k, CLIENT_PORT)

    def ask(self, k, *words):
        """Returns the reply of node K on a new connection. An error raises Gone."""
        client = self.client(k)
        with client.socket:
            return client(*words)

    def ask_alone(self, k, *words):
        """Like `ask`, at the port where commands such as CLIENT PAUSE concern only this node."""
        client = self.cluster_client(k)
        with client.socket:
            return client(*words)

    def error_of(self, k, *words):
        """Returns the text of the error that node K must reply."""
        client = self.client(k)
        with client.socket:
            return client.error(*words)

    def pipeline(self, k, requests):
        client = self.client(k)
        with client.socket:
            return client.pipeline(requests)

    def store(self, k, keys, value, *options):
        assert set(self.pipeline(k, (["SET", key, value, *options] for key in keys))) == {"OK"}, "a SET was refused"

    def read(self, k, keys):
        return self.pipeline(k, (["GET", key] for key in keys))

    def configure(self, k, option, value):
        """Changes only node K, unless the option is a rule about keys."""
        ask = self.ask if option in ("keep", "herd-protect") else self.ask_alone
        assert ask(k, "CONFIG", "SET", option, value) == "OK"

    def info(self, k, field):
        """Returns a field of INFO, as an integer if it is one. Repeats the request until the node answers."""
        text = self.until(lambda: self.nodes.ask(k, "INFO", "all", timeout=MAX_WAIT))
        value = re.search(r"^%s:(.*)\r$" % field, text, re.MULTILINE)[1]
        return int(value) if value.isdigit() else value

    def total(self, field):
        return sum(self.info(k, field) for k in self.nodes.running())

    def keys_of(self, k, prefix="key:"):
        """Yields keys that node K serves now."""
        slots = [range(first, last + 1) for first, last, node in self.nodes.ranges_in(self.ask(k, "CLUSTER", "HOLDERS"))
                 if node == k]
        assert slots, "node %d serves no keys" % k
        for key in (prefix + str(n) for n in itertools.count()):
            if any(binascii.crc_hqx(key.encode(), 0) % 16384 in some for some in slots):
                yield key

    def key_of(self, k, prefix="key:"):
        return next(self.keys_of(k, prefix))

    def some_keys_of(self, k, count, prefix="key:"):
        return list(itertools.islice(self.keys_of(k, prefix), count))

    def joint_node(self):
        """Returns the node of slot 0, which executes requests with keys of several nodes. The key {06S} is in this slot."""
        return self.until(self.nodes.joint_node)

    def run_clients(self, *names):
        """Starts some of the clients of random seeds. Their judges run at the end."""
        self.workloads += [WORKLOADS[name](self.weather, self.weather.plan.seed) for name in names]

    # ---- the operator ----

    def start(self, k, options=None):
        """Starts node K. It keeps these options for later starts, unless it gets others."""
        if options is not None:
            self.nodes.plan.own_options[k] = options
        self.weather.start(k)

    def stop(self, *some):
        """Stops these nodes at the same moment, and waits until they have ended with 0."""
        for k in some:
            self.nodes.stop(k)
        self.until_stopped(*some)

    def until_stopped(self, *some, code=0):
        self.until(lambda: not set(some) & set(self.nodes.running()), steps.SETTLE_TIMEOUT)
        codes = {k: ended_with for k, ended_with, _ in self.nodes.exits if k in some}
        assert set(codes.values()) <= {code}, "the exit codes are %s" % codes
        if code != 0:  # story.py would complain about it
            self.nodes.exits = [ended for ended in self.nodes.exits if ended[0] not in some or ended[1] != code]

    def agree(self, *some, moving=False):
        """Returns true if these nodes (by default all that run) are the whole cluster, and agree on who serves each slot.
        With `moving`, the items of these slots may still be on their way."""
        some = some or self.nodes.running()
        wanted = {"state": "ok", "members_alive": str(len(some)), "granules_moving": "0"}
        held = []
        for figures in map(self.nodes.figures, some):
            if not wanted.items() <= figures.items() or figures["granules_pulling"] != "0" and not moving:
                return False
            held.append(int(figures["granules_held"]))
        return all(held) and sum(held) == 1024 and len({str(self.nodes.ask(k, "CLUSTER", "SLOTS")) for k in some}) == 1

    def until_agreed(self, *some, moving=False):
        self.until(lambda: self.agree(*some, moving=moving), 2 * MAX_WAIT, look=0.1)

    def until_voting(self, voters=3):
        """Waits until the nodes agree and know so many voters. A voter that has just started is silent for a while."""
        def all_vouch():
            every = map(self.nodes.figures, self.nodes.running())
            return all(figures.get("seats") == figures.get("seats_vouching") == str(voters) for figures in every)
        self.until(lambda: all_vouch() and self.agree(), 3 * MAX_WAIT, look=0.1)

    def start_all_again(self):
        """Waits for the end of all nodes, starts them, and waits until they serve. This takes only some seconds."""
        self.until(lambda: not self.nodes.running(), 10, look=0.1)
        for k in self.nodes.places:
            self.nodes.start(k)
        self.until(self.nodes.is_settled, 10, look=0.1)

    # ---- faults ----

    @contextlib.contextmanager
    def frozen(self, *some):
        with self.weather.during(self.weather.faulty, self.weather.delays):
            for k in some:
                steps.set_frozen(self.weather, k, 1)
            yield
            for k in some:
                steps.set_frozen(self.weather, k, -1)

    @contextlib.contextmanager
    def routes(self, routes, **how):
        """Changes these directions, for example `routes([(1, 2)], latency=0.1)`."""
        with self.weather.during(self.weather.faulty, self.weather.delays):
            steps.change_routes_by(1, routes, **how)
            yield
            steps.change_routes_by(-1, routes, **how)

    def cut(self, some, others=None):
        """Drops all packets between some nodes and the others."""
        return self.routes(steps.between(some, others or set(self.nodes.places) - set(some)), cuts=1)

    # ---- time ----

    def until(self, condition, seconds=MAX_WAIT, look=LOOK):
        """Waits until `condition` returns something true, and returns this."""
        limit = now() + seconds
        while not (result := condition()):
            assert now() < limit, "it did not happen within %g s" % seconds
            sleep(look)
        return result

    @contextlib.contextmanager
    def within(self, seconds):
        begin = now()
        yield
        assert now() - begin < seconds, "it took %.3f s" % (now() - begin)

    def log_of(self, k):
        with open(self.nodes.log(k)) as log:
            return log.read()

    def logged(self, text, *some):
        """Returns true if one of these nodes (by default any node) has written this text."""
        return any(text in self.log_of(k) for k in some or self.nodes.places if os.path.exists(self.nodes.log(k)))

    def until_logged(self, k, text, seconds=MAX_WAIT):
        """Waits until node K writes this text once more."""
        before = self.log_of(k).count(text)
        self.until(lambda: self.log_of(k).count(text) > before, seconds, look=0.001)

    def meanwhile(self, task):
        """Calls `task` in another thread. Returns a function that waits for its result."""
        results = []
        thread = machine.Thread(lambda: results.append(task()))
        thread.start()

        def result():
            thread.join(MAX_WAIT)
            assert results, "a task has failed, or has not ended"
            return results[0]
        return result


def load(path, seed):
    """Returns the plan of a scenario, and the function for story.play()."""
    script = runpy.run_path(path)

    def tell(plan, nodes, weather):
        scene = Scene(weather)
        scene.workloads = story.begin(plan, nodes, weather)
        try:
            script["play"](scene)
        except (AssertionError, Gone) as error:
            place = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename == path][-1]
            return ["%s:%d: %s: %r" % (os.path.basename(path), place.lineno, place.line, error)]
        return story.judge(scene.workloads)
    return Setup(seed, **script.get("SETUP", {})), tell
