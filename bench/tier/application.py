"""application.py - a cache-aside application and its database. It sends each delete once, and ignores errors."""
import itertools
import random
from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from client import FAILURES, Client, Reply, Status, delete, get, store
from tasks import Task

KEYS = 3000
BYTES_PER_NODE = 2500  # of a value, so that about half of the keys fit into any number of nodes
UPDATES = 0.15
BATCH = 500
REREADS, REREAD_S = 100, 0.1

Request = tuple[int, bool]  # a key, and whether it is updated


def zipf_requests(seed: int, count: int) -> Iterator[Request]:
    numbers = random.Random(seed)
    keys = numbers.choices(range(KEYS), [rank ** -0.99 for rank in range(1, KEYS + 1)], k=count)
    return ((key, numbers.random() < UPDATES) for key in keys)


class Application:
    def __init__(self, cache: Client) -> None:
        self.cache, self.padding = cache, bytes(BYTES_PER_NODE * len(cache.nodes))
        self.versions: Counter[int] = Counter()   # in the database
        self.completed: Counter[int] = Counter()  # the latest versions whose updates have ended, with or without an error
        self.updated: set[int] = set()
        self.stale: set[int] = set()
        self.queries = self.failures = self.running = 0
        self.failed_at = 0.0

    def fill(self, key: int) -> bytes:
        self.queries += 1
        return store(key, b"%08d" % self.versions[key] + self.padding)

    def check(self, key: int, reply: Reply, version: int) -> None:
        if isinstance(reply, bytes) and int(reply[:8]) < version:
            self.stale.add(key)

    def call(self, key: int, request: bytes) -> Task[Reply]:
        reply = yield from self.cache.call(key, request)
        if reply is Status.ERROR:
            self.failures += 1
            self.failed_at = self.cache.world.now()
        return reply

    def serve(self, key: int, is_update: bool) -> Task[None]:
        self.running += 1
        if is_update:
            version = self.versions[key] = self.versions[key] + 1
            self.updated.add(key)
            yield from self.call(key, delete(key))
            self.completed[key] = max(self.completed[key], version)
        else:
            version = self.completed[key]
            self.check(key, reply := (yield from self.call(key, get(key))), version)
            if not isinstance(reply, bytes):
                yield from self.call(key, self.fill(key))
        self.running -= 1

    def read_updated_keys(self) -> Task[None]:
        """An error does not show that a key is fresh, so that key is read again."""
        versions, unread = self.completed.copy(), self.updated
        for _ in range(REREADS):
            replies = yield from self.cache.pipeline(unread, get)
            for key, reply in replies.items():
                self.check(key, reply, versions[key])
            if not (unread := {key for key, reply in replies.items() if reply in FAILURES}):
                return
            yield REREAD_S
        raise ConnectionError(f"{len(unread)} updated keys cannot be read after the event")

    def calm_pipeline(self, keys: Iterable[int], request: Callable[[int], bytes]) -> Task[dict[int, Reply]]:
        replies = yield from self.cache.pipeline(keys, request)
        if any(reply in FAILURES for reply in replies.values()):
            raise ConnectionError("the cache fails although there is no fault")
        return replies

    def serve_quickly(self, requests: Iterator[Request]) -> Task[None]:
        while batch := list(itertools.islice(requests, BATCH)):
            replies = yield from self.calm_pipeline({key for key, is_update in batch if not is_update}, get)
            for key, reply in replies.items():
                self.check(key, reply, self.completed[key])
            yield from self.calm_pipeline([key for key, reply in replies.items() if reply is Status.MISS], self.fill)
            for key in (yield from self.calm_pipeline({key for key, is_update in batch if is_update}, delete)):
                self.completed[key] = self.versions[key] = self.versions[key] + 1
