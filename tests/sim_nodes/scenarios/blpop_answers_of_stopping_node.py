"""A node that stops hands back the waiting pops. Its answers arrive although the other node still sends something."""
from machine import sleep

SETUP = {"options": {"cluster-forward-timeout": 5000}}


def play(s):
    s.until_voting()
    clients = {queue: s.client(1) for queue in s.some_keys_of(2, 40)}
    for queue, client in clients.items():
        client.send(["BLPOP", queue, 0])
    s.until(lambda: s.info(2, "total_blocking_keys") == len(clients))
    s.nodes.stop(2)
    s.until_logged(2, "event=cluster_drained")
    with s.routes([(2, 1)], latency=0.05):
        s.until_stopped(2)
        clients.popitem()[1].close()  # if the link is still there, node 1 tells node 2 to forget this request
        sleep(0.1)
    for queue, client in clients.items():
        s.ask(1, "RPUSH", queue, "job")
        assert client.receive() == [queue, "job"]
