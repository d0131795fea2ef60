"""During a failover, the map of slots names living nodes for all slots. Clients that never load it again get their replies
there, also those whose requests cannot be forwarded. The operator still sees that no node serves these slots."""
import binascii

from machine import sleep

SETUP = {}


def slots_in(ranges):
    return sum(last - first + 1 for first, last, *_ in ranges)


def play(s):
    keys = s.some_keys_of(3, 4)
    s.nodes.kill(3)
    s.until(lambda: all(slots_in(s.nodes.holders(k)) < 16384 for k in (1, 2)))
    ranges = [(first, last, s.nodes.node_at(node[0])) for first, last, node in s.ask(1, "CLUSTER", "SLOTS")]
    assert slots_in(ranges) == 16384 and {k for *_, k in ranges} == {1, 2}
    assert sorted(s.nodes.ranges_in(s.ask(2, "CLUSTER", "NODES"))) == ranges

    def client_for(key):
        slot = binascii.crc_hqx(key.encode(), 0) % 16384
        return s.cluster_client(next(k for first, last, k in ranges if first <= slot <= last))
    writer, _, tracker, _ = clients = [client_for(key) for key in keys]
    assert tracker("HELLO", 3) and tracker("CLIENT", "TRACKING", "ON") == "OK"
    requests = [["SET", keys[0], 1], ["GET", keys[1]], ["GET", keys[2]], ["WATCH", keys[3]]]
    assert slots_in(s.nodes.holders(1)) < 16384, "the failover is over already"
    for client, request in zip(clients, requests):
        client.send(request)
    assert [client.reply() for client in clients] == ["OK", None, None, "OK"]
    s.until_agreed(1, 2)
    sleep(2)
    assert writer("GET", keys[0]) == "1"
