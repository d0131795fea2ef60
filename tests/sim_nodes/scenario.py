"""scenario.py - plays a file of scenarios/. It has a function `play(scene)`, and may have a dictionary SETUP.

In a scenario, the seed chooses only the schedule: the order of threads and packets, and the random numbers of the nodes."""
import binascii
import contextlib
import itertools
import os
import runpy
import traceback

import machine
import steps
import story
from clients import WORKLOADS
from machine import ADDRESS, now, sleep
from plan import Plan
from workload import PORT, Client, Gone

PATIENCE = 30  # seconds for a reply, or for something that a scenario waits for
LOOK = 0.01    # seconds between two looks


class Setup(Plan):
    """A plan without steps and clients, in which each feature is off unless `changes` has it."""

    def __init__(self, seed, options=(), workers=1, **changes):
        super().__init__(seed)
        self.nodes, self.spares, self.zones, self.state_files, self.steps, self.clients = 3, 0, 0, True, [], []
        self.latency, self.socket_buffer = 0, 256 * 1024
        for name, value in changes.items():
            assert hasattr(self, name), "a plan has no " + name
            setattr(self, name, value)
        self.options = {"maxmemory": "4mb" if self.is_full else "64mb", **dict(options)}
        self.threads = dict.fromkeys(range(1, self.nodes + self.spares + 1), workers)

    def happens(self, share):
        return False


class Scene:
    """What a scenario can do. `nodes` is a Cluster, and `weather` has the steps of an operator."""

    def __init__(self, weather):
        self.weather, self.nodes, self.workloads = weather, weather.nodes, []

    # ---- requests ----

    def client(self, k):
        """Returns a connection to node K. Call it with the words of a request, or use `send` and `receive`."""
        client = Client(0, [PORT], [ADDRESS % k], PATIENCE)
        client.connect()
        return client

    def ask(self, k, *words):
        """Returns the reply of node K on a new connection. An error raises Gone."""
        client = self.client(k)
        with client.socket:
            return client(*words)

    def keys_of(self, k, prefix="key:"):
        """Yields keys that node K serves now."""
        slots = [range(first, last + 1) for first, last, node, *_ in self.ask(k, "CLUSTER", "SLOTS") if node[0] == ADDRESS % k]
        assert slots, "node %d serves no keys" % k
        for key in (prefix + str(n) for n in itertools.count()):
            if any(binascii.crc_hqx(key.encode(), 0) % 16384 in some for some in slots):
                yield key

    def key_of(self, k, prefix="key:"):
        return next(self.keys_of(k, prefix))

    def run_clients(self, *names):
        """Starts some of the clients of random seeds. Their judges run at the end."""
        self.workloads += [WORKLOADS[name](self.weather, self.weather.plan.seed) for name in names]

    # ---- faults ----

    @contextlib.contextmanager
    def frozen(self, k):
        with self.weather.during(self.weather.faulty, self.weather.delays):
            steps.set_frozen(self.weather, k, 1)
            yield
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

    def until(self, condition, seconds=PATIENCE, look=LOOK):
        """Waits until `condition` returns something true, and returns this."""
        limit = now() + seconds
        while not (result := condition()):
            assert now() < limit, "it did not happen within %g s" % seconds
            sleep(look)
        return result

    def log_of(self, k):
        with open(self.nodes.log(k)) as log:
            return log.read()

    def until_logged(self, k, text, seconds=PATIENCE):
        """Waits until node K writes this text once more."""
        before = self.log_of(k).count(text)
        self.until(lambda: self.log_of(k).count(text) > before, seconds, look=0.001)

    def meanwhile(self, task):
        """Calls `task` in another thread. Returns a function that waits for its result."""
        results = []
        thread = machine.Thread(lambda: results.append(task()))
        thread.start()

        def result():
            thread.join(PATIENCE)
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
