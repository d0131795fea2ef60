"""A change finds its standby silent, so the items get a new data epoch. The voters have stopped, and never hear of it."""
SETUP = {"save_files": True, "options": {"standby": "yes"}}


def play(s):
    keys = ["key:%d" % n for n in range(200)]
    changed = s.key_of(1, "changed:")
    s.ask(1, "MSET", *(word for key in [changed, *keys] for word in (key, "value")))
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.places), look=0.1)
    client, standby = s.client(1), s.nodes.standby_of(1)
    s.nodes.stop(1)
    s.until_logged(1, "cluster_draining")
    s.nodes.stop(2)
    s.nodes.stop(3)
    s.until_logged(standby, "cluster_draining")
    with s.routes([(standby, 1)], cuts=1):  # otherwise the standby says that it has deleted the replica
        client.send(["DEL", changed])
        s.until(lambda: s.logged("standby_lost", 1) and not s.nodes.running(), look=0.1)
    s.start_all_again()
    assert s.ask(1, "EXISTS", *keys) == len(keys)
