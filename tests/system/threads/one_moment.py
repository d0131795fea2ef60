"""one_moment.py PORT - each command with several keys takes effect at one moment, although other threads use its keys.

Writers change the keys together, or the first key before the last one. So a reader must never find the last key ahead."""
import itertools
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

PORT, WRITERS, ROUNDS, DEPTH = int(sys.argv[1]), 3, 40, 50
FEW, MANY = ([f"key:{n}" for n in range(count)] for count in (20, 300))
FIRST, LAST = FEW[0], FEW[-1]
UNREAD = [f"unread:{n}" for n in range(20)]  # after a miss and INVALIDATE, the next value of a key may be refused as stale


def race(write, read, is_right, writers=WRITERS):
    """`write` returns the requests for a number. Connections are spread over the threads, so some differ from the reader's."""
    done, numbers = threading.Event(), itertools.count(1)

    def keep_writing(client):
        with client:
            while not done.is_set():
                client.pipeline([request for _ in range(DEPTH) for request in write(next(numbers))])

    with Client(PORT) as reader:
        reader("FLUSHALL")
        reader.pipeline(write(0))
        threads = [threading.Thread(target=keep_writing, args=[Client(PORT)]) for _ in range(writers)]
        for thread in threads:
            thread.start()
        try:
            for reply in itertools.chain.from_iterable(reader.pipeline([read] * DEPTH) for _ in range(ROUNDS)):
                assert is_right(reply), (read[0], str(reply)[:200])
        finally:
            done.set()
            for thread in threads:
                thread.join()


def mset(keys, value):
    return ["MSET", *(word for key in keys for word in (key, value))]


def in_transaction(*requests):
    return [["MULTI"], *requests, ["EXEC"]]


def all_equal(values):
    return len(set(values)) == 1


def first_is_ahead(values):
    return int(values[0]) >= int(values[-1])


for keys in FEW, MANY:
    race(lambda n: [mset(keys, n)], ["MGET", *keys], all_equal)
    race(lambda n: [["INCR", keys[0]], ["INCR", keys[-1]]], ["MGET", *keys], first_is_ahead)
for delete in "DEL", "INVALIDATE":
    race(lambda n: [mset(UNREAD, n), [delete, *UNREAD]], ["EXISTS", *UNREAD], lambda count: count in (0, len(UNREAD)))
race(lambda n: [["SET", FIRST, n], ["SET", LAST, n], ["DEL", LAST], ["DEL", FIRST]], ["TOUCH", FIRST, *FEW[1:], LAST],
     lambda count: count != 2, writers=1)
race(lambda n: [["SADD", FIRST, n], ["SADD", LAST, n], ["SREM", LAST, n], ["SREM", FIRST, n]], ["SDIFF", LAST, *FEW[1:-1], FIRST],
     lambda members: not members, writers=1)
race(lambda n: [["SADD", "all", *range(len(FEW))], ["INCR", FIRST], ["INCR", LAST]], ["SORT", "all", "GET", "key:*"],
     first_is_ahead)
race(lambda n: [["XADD", key, "MAXLEN", 1, f"{n + 1}-0", "f", "v"] for key in (FIRST, LAST)],
     ["XREAD", "STREAMS", *FEW, *[0] * len(FEW)], lambda streams: first_is_ahead([s[1][0][0][:-2] for s in streams]), writers=1)
race(lambda n: in_transaction(*(["SET", key, str(n % 10) * 15000] for key in FEW)), ["MGET", *FEW], all_equal, writers=1)
