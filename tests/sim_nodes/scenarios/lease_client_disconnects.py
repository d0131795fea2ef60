"""If the client with a lease disconnects, the next one takes the lease over. Until then, the old token is valid."""
from machine import sleep
from scenarios.common.leases import GetLease, InTransaction, LeaseGet, Meta, MetaInPipeline, teach_quick_loads

SETUP = {"nodes": 2, "workers": 2}


def play(s):
    teach_quick_loads(s, 1, "page:")
    keys = s.keys_of(1, "page:")
    for k in 1, 2:
        for kind in GetLease, InTransaction, Meta, MetaInPipeline, LeaseGet:
            key, first, second, bystanders = next(keys), kind(s, k), kind(s, k), [kind(s, k), kind(s, k)]
            assert first.ask(key)
            for other in bystanders:
                assert not other.ask(key)
                other.client.close()
            sleep(0.2)
            assert not second.ask(key), (k, kind)
            first.client.close()
            sleep(0.05)
            assert second.ask(key) and not kind(s, k).ask(key), (k, kind)

        key, first, second = next(keys), s.client(k), s.client(3 - k)
        token = first("GETLEASE", key)[5]
        second.send(["GETLEASE", key, "WAIT", 5000])
        sleep(0.2)
        first.close()
        with s.within(0.05):
            assert second.receive()[1] == "granted"
        assert s.ask(k, "SETLEASE", key, token, "page") is None

    key = next(keys)
    token = s.ask(2, "GETLEASE", key)[5]
    sleep(2)
    assert s.ask(1, "SETLEASE", key, token, "page") == "OK"
