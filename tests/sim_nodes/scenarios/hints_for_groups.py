"""INVALIDATE of tags and prefixes fails. Its keys are deleted later, apart from kept keys, newer locks and newer values."""
from machine import sleep

SETUP = {"options": {"keep": "page:kept:*"}, "workers": 2, "spares": 1}


def numbered(prefix, count=30):
    return [prefix + str(n) for n in range(count)]


def nodes_lose_each_other(s):
    gone = numbered("page:", 2000) + numbered("user:7:") + numbered("user:70:") + numbered("text:")
    staying = numbered("user:71:") + ["page", "user:7"] + s.some_keys_of(2, 5, "page:kept:")
    s.store(1, gone + staying, "old", "TAGS", "blue")
    s.store(1, tagged := numbered("shirt:"), "old", "TAGS", "blue", "red")
    other = s.client(1)
    other.pipeline([["SELECT", 1], *(["SET", key, "old"] for key in numbered("page:") + numbered("user:71:"))])
    with s.cut([1]), s.cut([2]):
        text = s.memcached_client(3)
        text.write("mi prefix text:")
        assert "CLUSTERDOWN" in s.error_of(1, "INVALIDATE", "PREFIX", "user:7:", "page:1", "page:", "user:70:", "page:15x")
        assert "CLUSTERDOWN" in s.cluster_client(1).error("INVALIDATE", "TAGS", "red", "green")
        assert "CLUSTERDOWN" in other.error("INVALIDATE", "PREFIX", "user:")
        assert "SERVER_ERROR" in text.line()
    s.until(lambda: all(s.nodes.ask(k, "INVALIDATE", "TAG", "unused") for k in (1, 1, 3, 3)))
    sleep(1)
    assert [s.ask(2, "EXISTS", *keys) for keys in (gone, tagged, staying)] == [0, 0, len(staying)]
    assert [other("EXISTS", *numbered(prefix)) for prefix in ("user:71:", "page:")] == [0, 30]


def node_returns_while_keys_move(s):
    old, locks, values = (s.some_keys_of(2, 200, "cart:%s:" % kind) for kind in ("old", "lock", "value"))
    s.store(2, old + values, "old")
    with s.cut([1]):
        assert "CLUSTERDOWN" in s.error_of(1, "INVALIDATE", "PREFIX", "cart:")
        sleep(12)  # until node 1 has forgotten its own drop
        s.store(2, locks, "me", "NX")
        s.store(2, values, "new")
    s.until(lambda: s.nodes.figures(1)["members_alive"] == "3")
    s.start(4)
    s.until_agreed()
    s.until(lambda: s.total("cluster_hints_waiting") == 0, 5, look=0.1)
    assert [s.ask(2, "EXISTS", *keys) for keys in (old, locks)] == [0, len(locks)]
    assert set(s.read(2, set(values) & set(s.some_keys_of(2, 200, "cart:value:")))) == {"new"}


def play(s):
    s.until_voting()
    assert "syntax" in s.error_of(1, "INVALIDATEGROUP", "SCAN", "PREFIX", 0, "page:")
    nodes_lose_each_other(s)
    s.until_voting()
    node_returns_while_keys_move(s)
    assert s.total("cluster_hints_dropped") == 0
