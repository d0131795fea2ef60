"""The nodes lose each other, but keep their items. Each unconditional delete of a cache key is repeated, and nothing else."""
import world
from machine import sleep

SETUP = {"options": {"keep": "kept:*", "maxmemory-policy": "volatile-lru"}, "workers": 2}
REPEATED = ["DEL K", "UNLINK K {K}b", "INVALIDATE K", "DELEX K", "MULTI, INCR {K}b, DEL K, EXEC", "GETDEL K",
            "MULTI, GET K, DEL K, EXEC", "MULTI, GET {K}b, GETDEL K, EXEC"]
NOT_REPEATED = ["DELIFEQ K old", "MULTI, DEL K, DISCARD"]


def send(client, form, key):
    requests = [request.replace("{K}", "{%s}" % key).replace(" K", " " + key).split() for request in form.split(", ")]
    client.send(*requests)
    return [client.reply() for _ in requests][-1]


def play(s):
    s.until_voting()
    own, far, kept = s.some_keys_of(1, 30), s.some_keys_of(2, 30), s.key_of(2, "kept:")
    s.store(1, [*own, *far, kept], "old", "EX", 1000)
    gone, (lasting, watched, forbidden, in_two) = [far.pop() for _ in range(3)], [far.pop() for _ in range(4)]
    staying = [kept, lasting, watched, forbidden, in_two]
    s.ask(1, "PERSIST", lasting)
    s.ask(1, "ACL", "SETUSER", "app", "on", "nopass", "+@all", *("~" + key for key in [*gone, in_two]))
    s.pipeline(1, [["SELECT", 1], ["SET", in_two, "old", "EX", 1000]])
    impatient = s.client(1)
    impatient("AUTH", "app", "")
    watcher = s.client(3)
    watcher("WATCH", watched)
    with s.cut([1]), s.cut([2]):
        impatient.send(*(["DEL", key] for key in gone[:2]))
        sleep(0.1)  # the node does not read the rest while these wait
        impatient.send(["DEL", gone[2]], ["DEL", forbidden], ["SELECT", 1], ["DEL", in_two])
        sleep(0.1)
        world.reset(0, 1)  # as Jedis does after its timeout
        sleep(3)
        assert "CLUSTERDOWN" in send(watcher, "MULTI, DEL K, EXEC", watched)
        assert "CLUSTERDOWN" in s.error_of(1, "DEL", kept, lasting)
        assert "CLUSTERDOWN" in s.error_of(1, "GETDEL", kept)
        gone.append(far.pop())
        assert "CLUSTERDOWN" in str(send(s.client(1), "MULTI, MGET a b c d, DEL K, EXEC", gone[-1]))
        for client, keys in (s.client(1), own), (s.client(1), far), (s.cluster_client(1), own):
            for form in REPEATED + NOT_REPEATED:
                (gone if form in REPEATED else staying).append(key := keys.pop())
                assert "CLUSTERDOWN" in str(send(client, form, key)) or "DISCARD" in form, form
        waiting = s.info(1, "cluster_hints_waiting")
        assert "CLUSTERDOWN" in client.error("DEL", gone[-1])  # the same connection, because each worker has its own hints
        assert s.info(1, "cluster_hints_waiting") == waiting >= len(gone)
    s.until(lambda: s.nodes.ask(1, "EXISTS", *staying) is not None)
    sleep(1)
    assert s.read(3, gone + staying) == [None] * len(gone) + ["old"] * len(staying)
    assert s.pipeline(3, [["SELECT", 1], ["GET", in_two]]) == ["OK", None]
    assert s.total("cluster_hints_waiting") == s.total("cluster_hints_dropped") == 0
