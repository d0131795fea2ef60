"""The buffers of long pipelines take little memory from the items."""
from machine import sleep

SETUP = {"socket_buffer": 2 << 20, "options": {"near-copies": 0}}
CLIENTS, COUNT = 30, 200


def sent_replies_stop_counting(s):
    keys, client = [s.key_of(2), s.key_of(3)], s.client(1)
    s.store(1, keys, "x" * 7000)
    before = s.info(1, "store_capacity")
    for _ in range(12):
        client.pipeline([["GET", key] for key in keys] * 30)
        assert (lost := before - s.info(1, "store_capacity")) < 1 << 20, lost


def few_clients_are_read_far_ahead(s):
    requests = [["SET", s.key_of(2), "x" * 4000]] * COUNT
    clients = [s.client(1) for _ in range(CLIENTS)]
    clients[0](*requests[0])
    most = 0
    with s.routes([(1, 2)], latency=0.02):
        for client in clients:
            client.send(*requests)
        for _ in range(20):
            sleep(0.01)
            most = max(most, s.info(1, "client_memory"))
    assert {client.receive() for client in clients for _ in requests} == {"OK"}
    assert most < s.info(1, "maxmemory") / 6, most


def play(s):
    sent_replies_stop_counting(s)
    few_clients_are_read_far_ahead(s)
