"""application.py - serves requests from a cache and a simulated database, and records what it sees.

A page is the text "VERSION EXPIRES-AT PADDING". A read is stale if its page is older than a change whose delete was
acknowledged before the read began. Stale reads and failures also count during the warm-up.
"""
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple, Protocol

from loop import RequestError, Task, now
from options import CAUSES, Options
from results import Result
from workload import LONG_TTL_S, SESSIONS, Request, query_s, ttl_s

SESSION = "a session"
Load = Callable[[], Task[str]]


class Page(NamedTuple):
    text: str
    merged: bool = False  # it came from another reader of the same process (singleflight), and not from the cache


class Client(Protocol):
    """The cache clients of all application processes."""

    def get(self, process: int, key: str) -> Task[str | None]:
        ...

    def put(self, process: int, key: str, value: str, ttl: float) -> Task[None]:
        ...

    def delete(self, process: int, key: str) -> Task[None]:
        ...

    def fetch(self, process: int, key: str, ttl: float, load: Load) -> Task[Page]:
        """Reads the page. After a miss, loads and stores it."""


def has_expired(page: str) -> bool:
    return float(page.split()[1]) < now()


class Application:
    def __init__(self, options: Options, client: Client, result: Result) -> None:
        self.options, self.client, self.result = options, client, result
        self.versions: Counter[str] = Counter()  # in the database
        self.acknowledged: Counter[str] = Counter()  # the newest version whose writer has the reply to its delete
        self.running = 0

    def store_sessions(self) -> Task[None]:
        self.running += 1
        for number in range(SESSIONS):
            yield from self.client.put(number % self.options.processes, f"session:{number}", SESSION, LONG_TTL_S)
        self.running -= 1

    def serve(self, request: Request) -> Task[None]:
        self.running += 1
        try:
            if request.cause == "change":
                yield from self.change_page(request)
            elif request.cause == "session":
                yield from self.read_session(request)
            else:
                yield from self.read_page(request)
        except RequestError as error:
            self.result.failures[str(error)] += 1
        self.running -= 1

    def change_page(self, request: Request) -> Task[None]:
        self.versions[request.key] += 1
        version = self.versions[request.key]
        yield from self.client.delete(request.process, request.key)
        self.acknowledged[request.key] = max(version, self.acknowledged[request.key])

    def read_session(self, request: Request) -> Task[None]:
        began = now()
        if (yield from self.client.get(request.process, request.key)) != SESSION:
            raise RequestError("a session is missing or wrong")
        if request.at >= self.options.warm_up:
            self.result.session_times_s.append(now() - began)

    def read_page(self, request: Request) -> Task[None]:
        began, min_version = now(), self.acknowledged[request.key]
        ttl = ttl_s(self.options, self.result.case, request)
        page = yield from self.client.fetch(request.process, request.key, ttl, lambda: self.query(request, ttl))
        version = page.text.partition(" ")[0]
        if not version.isdecimal():
            raise RequestError("a value is not a page")
        if int(version) < min_version:
            if page.merged:
                self.result.stale_in_process += 1
            else:
                self.result.stale += 1
        if request.at >= self.options.warm_up and request.cause in CAUSES:
            self.result.page_times_s.append(now() - began)

    def query(self, request: Request, ttl: float) -> Task[str]:
        self.result.queries[request.cause] += request.at >= self.options.warm_up
        version = self.versions[request.key]  # the snapshot of the query, so any later change makes the page stale
        yield query_s(self.result.case, request.rank, request.jitter)
        return f"{version} {1e12 if self.options.equal else now() + ttl:f} {'x' * 100}"
