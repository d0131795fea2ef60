"""A node wakes up without its serving leases. Requests that use no key get their replies, and keep their connections."""
import world
from machine import sleep
from steps import BUSY


def ask_while_frozen(s):
    """Returns true if a batch was void. That depends on which thread of the node runs first."""
    client, memcached, before = s.client(1), s.memcached_client(1), s.info(1, "cluster_batches_void")
    assert client("PING") == "PONG"
    with s.frozen(1):
        client.send(["INFO", "server"], ["CLUSTER", "INFO"], ["CLIENT", "SETNAME", "probe"], ["SELECT", 1])
        memcached.write("mn")
        sleep(4)
    assert "uptime_in_seconds" in client.receive() and "cluster_state" in client.receive()
    assert [client.receive(), client.receive(), client("CLIENT", "GETNAME")] == ["OK", "OK", "probe"]
    assert memcached.line() == "MN"
    s.until_voting()
    return s.info(1, "cluster_batches_void") > before


def ask_between_keys(s):
    key, client = s.key_of(1), s.client(1)
    s.store(1, [key], "value")
    with s.cut(s.nodes.places, s.nodes.places):
        client.send(["PING"], ["GET", key], ["INFO", "server"], ["EVAL", BUSY, 1, key, 3], ["ECHO", "end"])
        assert [client.receive(), client.receive()] == ["PONG", None]
        assert "uptime_in_seconds" in client.receive()
        assert client.error().startswith("CLUSTERDOWN") and client.receive() == "end"
    assert client("PING") == "PONG"


def play(s):
    world.keep_writes_whole()  # so the requests are one batch
    assert any(ask_while_frozen(s) for _ in range(8))
    ask_between_keys(s)
