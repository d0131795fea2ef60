"""A transaction reads keys of three nodes that change all the time. It finishes, sees one moment, and moves no key."""
from machine import now, sleep

SETUP = {"workers": 2, "preempt_max": 0.005, "options": {"keep": "kept:*"}}


def read(client, keys):
    return [int(value or 0) for value in client.pipeline([["MULTI"], *(["GET", key] for key in keys), ["EXEC"]])[-1]]


class Counter:
    """Increments keys one after the other, each at its own node."""

    def __init__(self, s, keys):
        self.clients, self.runs, self.longest = {key: s.client(k) for k, key in keys.items()}, True, 0
        self.last = 0  # the last reply
        self.result = s.meanwhile(self.count)

    def count(self):
        while self.runs:
            for key, client in self.clients.items():
                began = now()
                self.last = client("INCR", key)
                self.longest = max(self.longest, now() - began)
                sleep(0.0002)

    def stop(self):
        self.runs = False
        self.result()
        return self.longest


def read_beside(s, busy):
    """Returns the longest time of a write."""
    keys = {k: s.key_of(k, "kept:%s:" % busy) for k in (1, 2, 3)}
    counter, client, seen = Counter(s, {k: keys[k] for k in busy}), s.client(1), set()
    for _ in range(4):
        values = [value for k, value in zip(keys, read(client, keys.values())) if k in busy]
        assert values == sorted(values, reverse=True) and values[0] - values[-1] <= 1, values
        seen.add(values[0])
        s.until(lambda: counter.last > max(seen), look=0.002)
    assert len(seen) == 4
    return counter.stop()


def quiet_keys_take_one_round_trip(s):
    keys, client = [s.key_of(k, "quiet:") for k in (1, 2, 3)], s.client(1)
    read(client, keys)
    sleep(0.1)
    calls = s.total("cluster_gather_calls")
    read(client, keys)
    assert s.total("cluster_gather_calls") == calls + 2


def locks_of_a_frozen_reader_expire(s):
    keys, delayed = {k: s.key_of(k, "frozen:") for k in (2, 3)}, s.total("cluster_gather_writes_delayed")
    counter = Counter(s, keys)
    s.until(lambda: counter.last > 1, look=0.002)  # quiet keys need no locks
    with s.routes([(2, 1), (3, 1)], latency=0.03):
        result = s.meanwhile(lambda: read(s.client(1), keys.values()))
        s.until(lambda: s.total("cluster_gather_writes_delayed") > delayed, look=0.005)
        with s.frozen(1):
            assert 0.1 < counter.stop() < 0.35
    first, second = result()
    assert 0 <= first - second <= 1


def expired_key_is_not_seen_beside_a_later_write(s):
    keys = later, lock, _ = [s.key_of(k, "expiry:") for k in (1, 2, 3)]
    s.ask(2, "SET", lock, 1, "PX", 50)
    s.ask_alone(3, "CLIENT", "PAUSE", 200, "ALL")
    result = s.meanwhile(lambda: read(s.client(1), keys))
    s.until(lambda: s.ask(2, "GET", lock) is None)
    s.ask(1, "SET", later, 1)
    assert result() == [1, 0, 0]


def joint_node_reads_behind_a_cut(s):
    here, other = (k for k in (1, 2, 3) if k != s.joint_node())
    keys = [s.key_of(k, "cut:") for k in (here, other)]
    with s.cut([here], [other]):
        client = s.client(here)
        assert read(client, keys) == [0, 0]
        with s.within(0.1):
            assert read(client, keys) == [0, 0]


def play(s):
    quiet_keys_take_one_round_trip(s)
    with s.routes([(1, 3), (3, 1)], latency=0.003):
        read_beside(s, [3])
        assert s.total("cluster_gather_conflicts") == s.total("cluster_gather_writes_delayed") == 0
        for busy in [1, 2], [2, 3], [1, 2, 3]:
            assert read_beside(s, busy) < 0.03, busy
    assert s.total("cluster_gather_conflicts") > 0
    locks_of_a_frozen_reader_expire(s)
    expired_key_is_not_seen_beside_a_later_write(s)
    joint_node_reads_behind_a_cut(s)
    assert s.total("cluster_joined_keys_taken") == 0
