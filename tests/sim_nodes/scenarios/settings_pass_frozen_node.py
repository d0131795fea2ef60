"""A frozen node blocks no change. When it thaws, the deleted user writes nothing there, although its request came first."""
from workload import Gone

SCHEDULES = 3


def play(s):
    s.ask(1, "ACL", "SETUSER", "leaver", "on", ">pw", "~*", "+@all")
    keys = [s.key_of(k) for k in (1, 3)]
    clients = [s.client(3) for _ in keys]
    for client, key in zip(clients, keys):
        assert client("AUTH", "leaver", "pw") == client("SET", key, "before") == "OK"
    with s.frozen(3):
        assert s.ask(1, "ACL", "DELUSER", "leaver") == 1
        assert s.ask(2, "ACL", "USERS") == ["default"]
        for client, key in zip(clients, keys):
            client.send(["SET", key, "after"])
    for client in clients:
        try:
            assert client.receive() != "OK"
        except Gone:
            pass
    s.until_agreed()
    assert "after" not in s.read(1, keys) and s.ask(3, "ACL", "USERS") == ["default"]
