"""Some misses are never filled, for example those of a 404. They neither end the protection nor keep readers waiting."""
from machine import now, sleep
from scenarios.common.herds import new_key

SETUP = {"nodes": 1, "workers": 2, "options": {"herd-protect": "page:*"}}
LOAD = 0.3


def together(s, task, clients):
    return [result() for result in [s.meanwhile(lambda client=client: task(client)) for client in clients]]


def queries(s, workers, key):
    def read(client):
        if missed := client("GET", key) is None:
            sleep(LOAD)
            client("SET", key, "page")
        return missed
    return sum(together(s, read, workers))


def after_a_404(s, workers):
    for worker in workers:
        assert worker("GET", new_key(s, "page")) is None
    assert queries(s, workers, new_key(s, "page")) == 1


def loaders_read_each_others_key(s, one, other):
    first, second = new_key(s, "page"), new_key(s, "page")
    assert one("GET", first) is None and other("GET", second) is None
    with s.within(0.1):
        together(s, lambda job: job[0]("GET", job[1]) or job[0]("MSET", first, 1, second, 2), [(one, second), (other, first)])


def one_visitor_at_a_time(s, workers):
    key = new_key(s, "page")
    for worker in workers[:2]:
        assert worker("GET", key) is None
        sleep(0.05)
    with s.within(0.05):
        assert not any(worker("GET", key) for worker in workers[2:])
    workers[-1]("SET", key, "page", "PX", 100)
    sleep(0.2)
    assert queries(s, [s.client(1) for _ in workers], key) == 1


def a_connection_for_each_visitor(s):
    def visit(client):
        began = now()
        assert client("GET", key) is None
        waited = now() - began
        sleep(0.05)
        client.close()
        return waited

    key = new_key(s, "page")
    for most in 0.2, 0.02:
        assert max(together(s, visit, [s.client(1) for _ in range(12)])) < most


def play(s):
    workers = [s.client(1) for _ in range(8)]
    for _ in range(6):
        assert queries(s, workers, new_key(s, "page")) == 1
    one_visitor_at_a_time(s, workers)
    a_connection_for_each_visitor(s)
    after_a_404(s, workers)
    loaders_read_each_others_key(s, *workers[:2])
