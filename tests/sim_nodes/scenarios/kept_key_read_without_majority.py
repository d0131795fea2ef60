"""A node is cut off. Its reads of kept keys fail, and those of cache keys miss."""
from scenarios.common import kept_reads

SETUP = {"options": {"keep": "kept:* noreply* db:1"}}


def play(s):
    s.until_voting()
    kept, cached, local = s.key_of(2, "kept:"), s.key_of(2), s.key_of(1)
    s.store(2, [kept, cached], "value")
    with s.cut([1]):
        s.until(lambda: s.info(1, "cluster_members_alive") == 1, look=0.1)
        kept_reads.all_fail(s, 1, kept, cached, local)
        for key in kept, cached:
            assert s.ask(1, "CORRAL", "WHY", key).startswith("its node cannot be reached")
        client, text = s.client(1), s.memcached_client(1)
        assert client.pipeline([["GET", cached], ["MGET", cached, local], ["SELECT", 1]]) == [None, [None, None], "OK"]
        assert client.error("GET", cached).startswith("CLUSTERDOWN")
        text.write("get noreply")
        assert text.line().startswith("SERVER_ERROR")
    s.until_agreed()
    assert s.ask(1, "GET", kept) == "value"
