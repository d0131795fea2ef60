"""A node freezes for less than a failover takes. A client does not learn that its `delete` with `noreply` has failed, so the
delete has to be repeated. Otherwise, the old value would stay."""
from machine import sleep
from scenarios.common import outages


def replaced_values_do_not_stay(s):
    """A `set` with `noreply` that has failed is followed by a delete."""
    *keys, other = s.some_keys_of(2, 4, "page:")
    s.store(1, [*keys, other], "old")
    client, own = s.memcached_client(1), s.key_of(1)
    with s.frozen(2):
        with s.within(0.5):
            client.write(*("set %s 0 0 3 noreply\r\nnew" % key for key in keys))
            assert outages.memcached_get(client, own) == [None]
        sleep(0.3)
    s.until(lambda: outages.memcached_get(client, other) == ["old"])
    assert "old" not in s.read(2, keys)


def play(s):
    s.until_voting()
    alone, *bundled, other = keys = s.some_keys_of(2, 4)
    s.store(1, keys, "old")
    clients, own = [s.memcached_client(1) for _ in range(2)], s.key_of(1)
    with s.frozen(2):
        clients[0].write("delete %s noreply" % alone)
        clients[1].write("\r\n".join("delete %s noreply" % key for key in bundled))
        with s.within(0.5):
            assert [outages.memcached_get(client, own) for client in clients] == [[None]] * 2
        sleep(0.3)
    for client in clients:
        s.until(lambda: outages.memcached_get(client, other) == ["old"], 0.1)
    assert s.read(2, keys) == [None, None, None, "old"]
    replaced_values_do_not_stay(s)
