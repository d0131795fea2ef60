"""Concurrent changes of one user at two nodes have the result of one order or the other."""
from machine import sleep

SCHEDULES = 3


def at_once(s, *requests):
    clients = [s.client(1), s.client(2)]
    with s.frozen(1, 2):  # so each node finds its client's request before the message of the other node
        for client, words in zip(clients, requests):
            client.send(["ACL", *words])
        sleep(0.01)
    for client in clients:
        client.receive()
    users, = {tuple(s.ask(k, "ACL", "LIST")) for k in (1, 2, 3)}
    return " ".join(line for line in users if line.startswith("user app"))


def play(s):
    for _ in range(4):
        s.ask(3, "ACL", "SETUSER", "app", "reset", "on", "~old")
        rights = at_once(s, ["SETUSER", "app", "~first"], ["SETUSER", "app", "~second"])
        assert all(key in rights for key in ("~old", "~first", "~second")), rights
        rights = at_once(s, ["DELUSER", "app"], ["SETUSER", "app", "~third"])
        assert "~old" not in rights, rights
