"""A steady flow of reads of several nodes takes one round trip. They never see half of an MSET, or a later write without an
earlier one, although one node answers much later than the others."""
import itertools

from machine import sleep

SETUP = {"options": {"near-copies": 0}, "workers": 2, "latency": 0.002}
ROUND_TRIP = 0.004  # at least. A packet may take half as long again
# With the milliseconds after which a write begins. The reads begin after 8. If only the answers of node 3 are slow, a read
# that waits for a lock at node 2 is answered before them.
SLOW_ROUTES = {(1, 3): range(0, 24, 4), (3, 1): (8.5, 9.5)}


def in_mget(client, keys):
    return client("MGET", *keys)


def in_pipeline(client, keys):
    """The second reads make the pipeline turn to other nodes often enough for locks."""
    return client.pipeline(["GET", key] for key in keys * 2)[:len(keys)]


def warm_up(read, client, keys):
    for _ in range(4):
        read(client, keys)
        sleep(0.03)


def takes_one_round_trip(s, read, client, keys):
    warm_up(read, client, keys)
    locks = s.info(1, "cluster_locks_taken")
    with s.within(2 * ROUND_TRIP):
        assert read(client, keys) == ["0"] * 3
    assert s.info(1, "cluster_locks_taken") == locks


def sees_one_moment(s, read, client, keys, numbers, delays):
    """The keys are read in the opposite order of the writes, so no value may be newer than the next one."""
    writers = {key: s.client(k) for k, key in zip((2, 3, 1), keys)}
    for (first, second), delay, is_atomic in itertools.product(itertools.permutations(keys, 2), delays, (True, False)):
        def write(number=str(next(numbers))):
            sleep(delay / 1000)
            if is_atomic:
                return writers[first]("MSET", first, number, second, number)
            return writers[first]("SET", first, number) and writers[second]("SET", second, number)
        order = [second, first, *set(keys) - {first, second}]
        client("MSET", first, 0, second, 0)
        warm_up(read, client, keys)
        written = s.meanwhile(write)
        sleep(0.008)
        later, earlier, _ = read(client, order)
        assert int(later) <= int(earlier) and (read is in_pipeline or not is_atomic or later == earlier), (order, delay)
        written()


def repeats_no_write(s, client, keys):
    """Locks do not cover these commands, so a span ends before them. Reads without locks have to end there, too."""
    queue, counter = s.key_of(2, "queue:"), s.key_of(3, "counter:")
    client("RPUSH", queue, "first", "second", "third")
    for more, replies in (([["LMPOP", 1, queue, "LEFT"]], [[queue, ["first"]]]),
                          ([["SINTERCARD", 1, counter], ["SADD", counter, "member"]], [0, 1])):
        warm_up(in_pipeline, client, keys)
        assert client.pipeline([["GET", key] for key in keys * 2] + more)[6:] == replies


def play(s):
    keys, client, numbers = [s.key_of(k) for k in (2, 3, 1)], s.client(1), itertools.count(1)
    s.store(1, keys, 0)
    for read in in_mget, in_pipeline:
        takes_one_round_trip(s, read, client, keys)
    repeats_no_write(s, client, keys)
    for read, (route, delays) in itertools.product((in_mget, in_pipeline), SLOW_ROUTES.items()):
        with s.routes([route], latency=0.012):
            sees_one_moment(s, read, client, keys, numbers, delays)
    assert s.info(1, "cluster_gather_conflicts") > 10
