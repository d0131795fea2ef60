"""A row changes during its load, and no delete follows. The last waiter loads it again, however it reads and stores."""
import world
from machine import sleep
from scenarios.common.herds import new_key

SETUP = {"nodes": 2, "workers": 2, "preempt_max": 0.0002, "options": {"herd-protect": "once* reload off; few* fetches 1; page*"}}
LOAD, QUICK, READERS, CROWD = 0.2, 0.035, 8, 120


class String:
    def __init__(self, s, k):
        self.client = s.client(k)

    def read(self, key):
        return self.client("GET", key)

    def store(self, key, value):
        self.client("SET", key, value)


class Sliding(String):
    def read(self, key):
        return self.client("GETEX", key, "EX", 600)


class IfAbsent(String):
    def store(self, key, value):
        self.client("SET", key, value, "NX")


class TwoKeys(String):
    """It waits for the first key, and uses the second."""

    def read(self, key):
        return self.client("MGET", key, self.twin(key))[1]

    def store(self, key, value):
        self.client("MSET", self.twin(key), value, key, value)

    def twin(self, key):
        return "%s{%s}" % (key, key)


class Pipeline(TwoKeys):
    def read(self, key):
        return self.client.pipeline([["GET", key], ["GET", self.twin(key)]])[1]


class Hash(String):
    def read(self, key):
        return self.client("HGET", key, "data")

    def store(self, key, value):
        self.client.pipeline([["HSET", key, "data", value, "more", value], ["EXPIRE", key, 600]])


class FieldByField(Hash):
    def store(self, key, value):
        for field in "data", "more":
            self.client("HSET", key, field, value)
            sleep(0.005)


class Transaction(Hash):
    def store(self, key, value):
        self.client.pipeline([["MULTI"], ["DEL", key], ["HSET", key, "data", value], ["EXEC"]])


class Memcached:
    def __init__(self, s, k):
        self.client = s.memcached_client(k)

    def read(self, key):
        self.client.write("get " + key)
        lines = list(iter(self.client.line, "END"))
        return lines[1] if lines else None

    def store(self, key, value):
        self.client.write("set %s 0 600 %d" % (key, len(value)), value)
        self.client.line()


class Meta(Memcached):
    def read(self, key):
        self.client.write("mg %s v" % key)
        return None if self.client.line() == "EN" else self.client.line()


def stampede(s, clients, key, apart=0.02, deletes=False, load=LOAD):
    """Returns the number of queries, and what stays in the cache."""
    def read(number, client):
        sleep(number * apart)
        if missed := client.read(key) is None:
            value = row
            sleep(load)
            client.store(key, value)
        return missed

    row = "old"
    results = [s.meanwhile(lambda reader=reader: read(*reader)) for reader in enumerate(clients)]
    sleep(load / 2)
    row = "new"
    if deletes:  # during the reload
        sleep(LOAD)
        s.ask(1, "DEL", key)
    return sum(result() for result in results), clients[0].read(key)


def without_rule(s, k):
    crowd = [String(s, k) for _ in range(CROWD)]
    clients = crowd[:READERS]
    stampede(s, clients, new_key(s, "plain"), 0.003, load=QUICK)  # the node learns that clients fill such keys
    assert stampede(s, clients, new_key(s, "plain"), 0.003, load=QUICK)[1] == "new"
    assert stampede(s, crowd, key := new_key(s, "plain"), 0.0002, load=QUICK) == (4, "new")
    s.ask(1, "DEL", key)
    assert stampede(s, clients, key, 0.0005, load=QUICK)[0] == READERS
    assert "readers of plain:* do not wait after a delete" in s.ask(2, "INFO", "herd")
    s.ask(1, "DEL", key)
    sleep(1)
    assert stampede(s, crowd, key, 0.0002, load=QUICK) == (4, "new")


def play(s):
    world.keep_writes_whole()  # the second piece of a pipeline looks like another thread's request, and ends the wait
    for k in 2, 1:
        for form in IfAbsent, Sliding, TwoKeys, Pipeline, Hash, FieldByField, Transaction, Memcached, Meta, String:
            clients, kind = [form(s, k) for _ in range(READERS)], "page%s%d" % (form.__name__, k)
            result = stampede(s, clients, new_key(s, kind))
            assert result == ((1, "old") if form is IfAbsent else (2, "new")), (kind, result)
        assert stampede(s, clients, new_key(s, "page"), apart=0.0005)[0] == 1
        assert stampede(s, clients, new_key(s, "once"))[0] == 1
        assert stampede(s, clients, new_key(s, "few")) == (2, "new")
        assert stampede(s, clients, new_key(s, "page"), deletes=True) == (2, None)
        without_rule(s, k)
