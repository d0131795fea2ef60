"""If a node is frozen, reads of its keys are misses, and writes and requests for all nodes are errors. They do
not wait until the node is declared dead."""
SETUP = {"workers": 2, "options": {"cluster-forward-timeout": 500}}
KEYS = ["k%d" % n for n in range(30)]


def play(s):
    s.store(1, KEYS, "v")
    there = s.cluster_client(2)("DBSIZE")
    with s.frozen(2):
        values = s.ask(1, "MGET", *KEYS)
    assert (values.count(None), values.count("v")) == (there, len(KEYS) - there)
    s.until_agreed()

    writer, counter, flusher = s.client(3), s.client(1), s.memcached_client(3)
    with s.frozen(2):
        writer.send(["MSET", *(word for key in KEYS for word in (key, "v"))])
        counter.send(["DBSIZE"])
        flusher.write("flush_all 1000")
        assert writer.error().startswith("CLUSTERDOWN the node that has the data cannot be reached, so nothing was done")
        assert counter.error().startswith("CLUSTERDOWN a node of the cluster does not answer")
        assert flusher.line().startswith("SERVER_ERROR a node of the cluster does not answer")
    assert not s.logged("event=member_failed")
