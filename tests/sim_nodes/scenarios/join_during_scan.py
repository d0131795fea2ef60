"""Nodes that join while SCAN 0 waits for another node were not asked. This is no error, even if they come first."""
SETUP = {"nodes": 2, "spares": 5}


def play(s):
    client, key = s.client(1), s.key_of(2)
    assert client("SET", key, "value") == "OK"
    with s.routes([(2, 1)], latency=0.3):
        client.send(["SCAN", 0])
        for k in range(3, 8):
            s.nodes.start(k)
        cursor, keys = client.receive()
    while cursor != "0":
        cursor, more = client("SCAN", cursor)
        keys += more
    assert key in keys
