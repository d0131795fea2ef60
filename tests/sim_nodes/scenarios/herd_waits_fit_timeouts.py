"""By default, readers get their miss before common timeouts. If they give up sooner, the node says so."""
from machine import now, sleep
from scenarios.common.herds import advice, new_key

SETUP = {"nodes": 1, "options": {"herd-protect": "named* park 800 lease 9000; page* lease 9000"}}


def play(s):
    resp, text = s.client(1), s.memcached_client(1)
    for kind, client, seconds in ("page-a", resp, 0.8), ("page-b", text, 0.4), ("named", text, 0.8):
        loader, key, began = s.client(1), new_key(s, kind), now()
        assert loader("GET", key) is None
        assert resp("GET", key) is None if client is resp else (text.write("get " + key), text.line())[1] == "END"
        assert abs(now() - began - seconds) < 0.05, (kind, now() - began)
    assert "herd_advice" not in advice(s)

    for key in (new_key(s, "plain") for _ in range(4)):
        assert resp("GET", key) is None
        sleep(0.04)
        resp("SET", key, "row")
    for key in "page:1", "plain:1":
        readers = [s.client(1) for _ in range(16)]  # up to 12 readers need not wait without a rule
        for reader in readers:
            reader.send(["GET", key])
            sleep(0.001)
            resp("PING")  # a node that was preempted reads several of them in any order, but the last one has to wait
        readers[-1].close()
        sleep(1)
    assert "timeout: 1. Name their timeout: corral protect --client-timeout <time> 'page*'" in advice(s)
    assert "readers of keys without a rule that disconnected" in advice(s)
    s.configure(1, "herd-protect", "page* park 10; no")
    assert "herd_advice" not in advice(s)
