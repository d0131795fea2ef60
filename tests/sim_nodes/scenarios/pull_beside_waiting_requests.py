"""Requests that wait at another node fill all places of cluster-calls-max. The items of a node that stops still move."""
SETUP = {"options": {"cluster-calls-max": 16}}


def play(s):
    s.until_voting()
    queue, keys = s.key_of(1, "queue:"), s.some_keys_of(3, 50)
    s.store(3, keys, "value")
    workers = [s.client(2) for _ in range(15)]
    for worker in workers:
        worker.send(["BLPOP", queue, 0])
    s.until(lambda: s.info(1, "blocked_clients") == 15 or s.info(2, "blocked_clients") == 15)
    with s.within(10):
        s.stop(3)
    assert s.read(1, keys) == ["value"] * len(keys)
