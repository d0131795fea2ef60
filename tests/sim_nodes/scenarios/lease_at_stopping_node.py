"""A node that stops no longer forwards requests that may wait. It must not answer them with a lease of its own.
It also answers a request that is still in the socket, behind one that waits."""
SETUP = {"options": {"lease-default-ms": 10000}}


def play(s):
    key, client = s.key_of(1), s.client(3)
    assert s.ask(1, "GETLEASE", key)[1] == "granted"
    client.send(*[["GETLEASE", key, "WAIT", 20000]] * 2)
    s.until(lambda: s.info(3, "blocked_clients") == 1)
    client.send(["GETLEASE", key, "WAIT", 20000])
    s.weather.stop([3])
    assert [client.receive()[1] for _ in range(3)] == ["filling"] * 3
