"""A transaction that reads keys of two nodes sees all of another transaction, or nothing. A slow link would show a half."""
from machine import now

SETUP = {"options": {"keep": "kept:*"}}


def execute(client, *requests):
    return client.pipeline([["MULTI"], *requests, ["EXEC"]])[-1]


def read_beside_writer(s, prefix, write):
    """Both clients are at a node that is near to one key and far from the other."""
    here = s.joint_node()
    near, far = (k for k in (1, 2, 3) if k != here)
    keys, writer, reader = [s.key_of(near, prefix), s.key_of(far, prefix)], s.client(here), s.client(near)
    limit = now() + 0.1

    def keep_writing():
        number = 0
        while now() < limit:
            number += 1
            execute(writer, *(write(key, number) for key in keys))
        return number

    with s.routes([(here, far)], latency=0.02):
        written, seen = s.meanwhile(keep_writing), set()
        while now() < limit:
            first, second = execute(reader, ["MGET", *keys])[0]
            assert first == second, "%s: %s and %s" % (prefix, first, second)
            seen.add(first)
        assert written() > 1 and len(seen) > 1


def fills_stay_at_their_nodes(s):
    keys, client, moved = [s.key_of(k, "page:") for k in (1, 2, 3)], s.client(1), s.total("cluster_joined_keys_taken")
    execute(client, *(["SET", key, "value", "PX", 60000] for key in keys))
    execute(client, *(["SETEX", key, 60, "value"] for key in keys))
    execute(client, *(["SET", key, "value"] for key in keys), *(["EXPIRE", key, 60] for key in keys))
    assert execute(client, *(["DEL", key] for key in keys)) == [1, 1, 1]
    assert s.total("cluster_joined_keys_taken") == moved


def lasting_values_come_together(s):
    """Each transaction changes a TTL, but leaves a value without one."""
    for prefix, last in ("one:", ["EXPIRE", 60]), ("none:", ["PERSIST"]):
        keys, moved = [s.key_of(k, prefix) for k in (1, 2, 3)], s.total("cluster_joined_keys_taken")
        s.store(1, keys, "old")
        execute(s.client(1), *(["SET", key, "value"] for key in keys), [last[0], keys[0], *last[1:]])
        assert s.total("cluster_joined_keys_taken") > moved, prefix


def play(s):
    fills_stay_at_their_nodes(s)
    lasting_values_come_together(s)
    read_beside_writer(s, "counter:", lambda key, _: ["INCR", key])
    read_beside_writer(s, "value:", lambda key, number: ["SET", key, number])
    read_beside_writer(s, "kept:", lambda key, number: ["SETEX", key, 60, number])
