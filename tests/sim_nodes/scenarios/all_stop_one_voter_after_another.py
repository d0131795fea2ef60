"""A node fences its standby while the voters stop one by one. They must still agree on its items when all start again."""
from machine import sleep

SETUP = {"nodes": 4, "save_files": True, "options": {"standby": "yes"}}


def play(s):
    keys = ["key:%d" % n for n in range(200)]
    changed = s.key_of(4, "changed:")
    s.ask(1, "MSET", *(word for key in [changed, *keys] for word in (key, "value")))
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.places), look=0.1)
    standby, writer = s.nodes.standby_of(4), s.client(4)
    first, last = sorted({1, 2, 3} - {standby})
    slow = {k: s.client(k) for k in (first, last, 4)}
    for k, client in slow.items():  # these nodes run until their clients read the replies
        client("SET", large := s.key_of(k, "large:"), "x" * 1000000)
        client.send(["GET", large])
    s.nodes.stop(4)
    s.until_logged(4, "cluster_draining")
    for k in (1, 2, 3):
        s.nodes.stop(k)
    s.until_logged(standby, "cluster_draining")
    with s.routes([(standby, 4)], cuts=1):  # otherwise the standby says that it has deleted the replica
        writer.send(["DEL", changed])
        s.until_logged(4, "standby_lost")
    for k, client in slow.items():
        sleep(0.1)
        client.receive()
        client.close()
        s.until(lambda: k not in s.nodes.running())
    s.start_all_again()
    assert s.ask(1, "EXISTS", *keys) == len(keys)
