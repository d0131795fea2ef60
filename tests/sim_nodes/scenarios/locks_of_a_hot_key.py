"""So many MSETs share one key that each waits longer than it may hold the locks of its other keys. They still take turns."""
from machine import now

SETUP = {"latency": 0.002}
CLIENTS = 60


def play(s):
    s.until_voting()
    for home in 1, 2, 3:
        hot, end = s.key_of(home, "hot:"), now() + 3

        def write(n):
            client, count = s.client(n % 3 + 1), 0
            own = [word for k in (1, 2, 3) for word in (s.key_of(k, "own:%d:" % n), 1)]
            while now() < end:
                assert client("MSET", hot, n, *own) == "OK"
                count += 1
            return count

        counts = [writer() for writer in [s.meanwhile(lambda n=n: write(n)) for n in range(CLIENTS)]]
        assert min(counts) >= max(3, max(counts) - 2), counts
    assert s.total("cluster_locks_skipped") == 0
