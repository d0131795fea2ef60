"""A memcached write to a frozen node is not applied after its error. On a link that is up, it fails after cluster-hold-ms.
A new link does not know the clock of the other node yet, so the write keeps its long deadline, and has to wait."""
from machine import now, sleep

SETUP = {"nodes": 4, "workers": 2, "options": {"herd-protect": "no"}}


def write_at_frozen_node(s, client, frozen, keys):
    """Overwrites keys of another node. Returns true if the replies arrive while it is frozen."""
    s.store(frozen, keys, "old")
    with s.frozen(frozen):
        client.write(*("set %s 0 0 3\r\nnew" % key for key in keys))
        done = s.meanwhile(lambda: [(client.line(), now()) for _ in keys])
        sleep(0.9)
    thawed, replies = now(), done()
    sleep(0.5)
    for value, (reply, _) in zip(s.read(frozen, keys), replies):
        assert (reply.split()[0], value) in [("STORED", "new"), ("SERVER_ERROR", None)], (reply, value)
    return all(arrived < thawed for _, arrived in replies)


def play(s):
    s.until_voting()
    for k, frozen, count in (1, 4, 1), (2, 3, 2):  # a detour may have opened node 2's links to node 4
        keys = s.some_keys_of(frozen, count)
        clients = [s.memcached_client(k) for _ in range(2)]  # only the first worker has its links from the start
        waited = [client for client in clients if not write_at_frozen_node(s, client, frozen, keys)]
        assert waited, "no write has met a new link"
        assert write_at_frozen_node(s, waited[0], frozen, keys)
