"""While its node cannot be reached, a string with an origin is not a miss, because that would say that the origin lacks it."""


def play(s):
    s.until_voting()
    far, plain, here = s.key_of(2, "far:"), s.key_of(2, "plain:"), s.key_of(1, "plain:")
    s.store(1, [far, plain, here], "value")
    assert s.ask(1, "CONFIG", "SET", "origin", "far:* redis://127.0.1.9:6379") == "OK"  # only node 2 would ask it
    requests = [["GET", far], ["EXISTS", far], ["MGET", here, far], ["GET", plain], ["MGET", here, plain], ["HGET", far, "f"]]
    clients = [s.client(1) for _ in requests]
    with s.cut([2]):
        for client, request in zip(clients, requests):
            client.send(request)
        for client in clients[:3]:
            assert client.error().startswith("CLUSTERDOWN")
        assert [client.reply() for client in clients[3:]] == [None, ["value", None], None]
