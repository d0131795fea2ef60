"""A key moves to the joint node or back between its miss and its fill. A stale value is refused, and a fresh one stored."""
import itertools

from machine import sleep
from scenarios.common.loads import Load, each

SETUP = {"workers": 2, "options": {"herd-protect": "page*"}}
WAYS = [("plain", "MULTI"), ("multi-key", "script"), ("script", "plain"), ("script", "MULTI")]


def replaces_hash(s, home, entry, is_stale):
    """The transaction's own DEL does not make its value stale, and does not hide another client's."""
    client, key = s.client(entry), s.key_of(home, "page:hash%d%d-" % (entry, is_stale))
    assert client("HGET", key, "data") is None
    if is_stale:
        s.ask(home, "DEL", key)
    client.pipeline([["MULTI"], ["DEL", key], ["HSET", key, "data", 1, "tags", 2], ["SADD", "{06S}", key], ["EXEC"]])
    assert client("EXISTS", key) != is_stale, (entry, is_stale)


def spares_writer(s, home, entry):
    load = Load(s, "page_written", home, entry, "plain", "MULTI", True)
    load.miss()
    s.ask(home, "SET", load.key, "new")
    load.fill()
    assert s.ask(home, "GET", load.key) != "row", entry


def spares_session(s, home, entry):
    load = Load(s, "session", home, entry, "script", "MULTI", True)
    each([load], Load.miss, Load.change, lambda _: sleep(2.5), Load.fill)
    assert load.is_cached(), entry


def readers_wait(s, home, entry):
    load = Load(s, "page_awaited", home, entry, "plain", "script", False)
    load.miss()
    read = s.meanwhile(lambda: s.ask(entry, "GET", load.key))
    sleep(0.02)
    s.ask(entry, "EVAL", "return 1", 2, *load.keys)
    sleep(0.02)
    last_read = s.meanwhile(lambda: s.ask(entry, "GET", load.key))
    sleep(0.02)
    load.fill()
    assert (read(), last_read()) == ("row", None), entry  # the last one reloads


def play(s):
    s.until_voting()
    home = s.joint_node() % 3 + 1
    for kind, query in itertools.product(["page", "tag", "prefix", "key"], [0, 2.5]):  # idle keys go home after a second
        loads = [Load(s, kind, home, entry, *way, is_stale, is_pooled)
                 for entry, way, is_stale, is_pooled in itertools.product([1, 2, 3], WAYS, [False, True], [False, True])
                 if kind in ("page", "tag") or not is_pooled]
        sleep(0.1)
        each(loads, Load.miss, Load.change)
        sleep(query + 0.1)
        each(loads, Load.finish)
    for entry in 1, 2, 3:
        replaces_hash(s, home, entry, False)
        replaces_hash(s, home, entry, True)
        for story in spares_writer, spares_session, readers_wait:
            story(s, home, entry)
