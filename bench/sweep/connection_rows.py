"""connection_rows.py - rows for messages, clients that wait, connections and the server itself."""
from collections.abc import Callable, Iterator

from rows import Prepare, Row, Rows, Session, Size, group
from targets import Link, Requests, Target, encode


Make = Callable[..., Requests]


def crowd(server: Target, count: int, request: Make) -> list[Link]:
    links = [server.connect() for _ in range(count)]
    for n, link in enumerate(links):
        link.send(encode(request(n)) + encode(("PING", "~end~")))
    for link in links:
        link.receive()
    return links


def leave(server: Target, links: list[Link]) -> None:
    """Returns when the server has noticed that these clients have left."""
    remaining = server.info("clients", "connected_clients") - len(links)
    for link in links:
        link.close()
    server.process.until("the clients have left", lambda: server.info("clients", "connected_clients") <= remaining)


def publish(listeners: int, length: int, depth: int, others: int = 0, other: Make = tuple, verb: str = "SUBSCRIBE") -> Session:
    """Each of the listeners gets each message. The others get none."""
    def session(server: Target) -> Iterator[Prepare]:
        channel, message = "news:1", b"m" * length
        links = crowd(server, listeners, lambda n: (verb, "news:*" if verb == "PSUBSCRIBE" else channel))
        idle = crowd(server, min(others, 100), lambda n: other(range(n, others, 100)))
        request = encode(("SPUBLISH" if verb == "SSUBSCRIBE" else "PUBLISH", channel, message))
        each = len(encode({"SUBSCRIBE": ("message",), "SSUBSCRIBE": ("smessage",),
                           "PSUBSCRIBE": ("pmessage", "news:*")}[verb] + (channel, message)))

        def play(n: int) -> None:
            for _ in range(n):
                server.link.load([request * depth])
                for link in links:
                    link.skip(each * depth)
        yield lambda n: lambda: play(n)
        leave(server, links + idle)
    return session


def blocked(wait: Make, wake: Requests, waiters: int, bystanders: int = 0, first: Requests = b"") -> Session:
    def session(server: Target) -> Iterator[Prepare]:
        server.link.ask(first)
        connected = server.info("clients", "connected_clients") + waiters + bystanders
        links, idle = [server.connect() for _ in range(waiters)], [server.connect() for _ in range(bystanders)]
        for n, link in enumerate(idle):
            link.send(encode(("BLPOP", "{q}never:%d" % n, 0)))
        server.process.until("the clients are connected", lambda: server.info("clients", "connected_clients") >= connected)
        waits, wakes = [encode(wait(n)) + links[0].last for n in range(waiters)], encode(wake)

        def play(n: int) -> None:
            for _ in range(n):
                for link, request in zip(links, waits):
                    link.send(request)
                server.link.load([b"", wakes])
                for link in links:
                    link.receive()
        yield lambda n: lambda: play(n)
        leave(server, links + idle)
    return session


def tracking(readers: int, words: Make, reads: bool) -> Session:
    def session(server: Target) -> Iterator[Prepare]:
        links = crowd(server, readers, lambda n: [("HELLO", 3), ("CLIENT", "TRACKING", "ON", *words(n))])
        gets, sets = (encode([(verb, "item:%d" % j, *value) for j in range(100)]) for verb,
                      value in (("GET", ()), ("SET", ("v" * 50,))))

        def play(n: int) -> None:
            for _ in range(n):
                server.link.load([sets])
                for link in links:
                    link.send(gets * reads + link.last)
                    replies = b""
                    while link.ending not in replies:  # invalidations may follow
                        replies = replies[-32:] + link.socket.recv(1 << 16)
        yield lambda n: lambda: play(n)
        leave(server, links)
    return session


def watched(settings: list[tuple[str, str]], listen: Requests, make: Make) -> Session:
    def session(server: Target) -> Iterator[Prepare]:
        server.link.ask([("CONFIG", "SET", name, value) for name, value in settings])
        link, block = server.connect(), encode([make(j) for j in range(100)])
        link.send(encode(listen))
        link.receive(b"\r\n")

        def play(n: int) -> None:
            for _ in range(n):
                server.link.load([block])
                link.read()
        yield lambda n: lambda: play(n)
        server.link.ask([("CONFIG", "SET", name, "") for name, _ in settings])
        leave(server, [link])
    return session


def connecting(requests: list[Requests], protocol: str = "resp") -> Session:
    def session(server: Target) -> Iterator[Prepare]:
        def play(n: int) -> None:
            for _ in range(n):
                link = server.connect(protocol)
                link.load(blocks)
                link.close()
            server.links[protocol].ask(b"")
        blocks = [encode(request) for request in requests]
        yield lambda n: lambda: play(n)
    return session


def quitting(requests: Requests, protocol: str = "resp") -> Session:
    def session(server: Target) -> Iterator[Prepare]:
        def play(n: int) -> None:
            for _ in range(n):
                with server.connect(protocol) as link:
                    link.send(encode(requests))
                    link.file.read()
        yield lambda n: lambda: play(n)
    return session


def beside(count: int, idle: Make, requests: Requests) -> Session:
    """Sends the requests while other clients are connected."""
    def session(server: Target) -> Iterator[Prepare]:
        links, link, block = crowd(server, count, idle), server.connect(), encode(requests) + encode(("PING", "~end~"))

        def play(n: int) -> None:
            for _ in range(n):
                link.send(block)
                link.receive()
        yield lambda n: lambda: play(n)
        leave(server, links + [link])
    return session


@group("push")
def push(z: Size) -> Rows:
    def channels(numbers: range) -> Requests:
        return "SUBSCRIBE", *["room:%d" % j for j in numbers]

    def patterns(numbers: range) -> Requests:
        return "PSUBSCRIBE", *["room:%d:*" % j for j in numbers]

    def crowded(n: int) -> Requests:
        return channels(range(n * 200, n * 200 + 200))

    def write(j: int) -> Requests:
        return "SET", "item:%d" % j, "v" * 300

    def jobs(n: int) -> Requests:
        return "LPUSH", "{q}jobs", *["j" * 300] * n

    yield lambda: []
    yield Row("PUBLISH to nobody", lambda i: ("PUBLISH", "news:%d" % i, "m" * 100))
    yield Row("100 PUBLISH to 1", session=publish(1, 100, 100), common=True)
    yield Row("PUBLISH to 1, singly", session=publish(1, 100, 1))
    yield Row("20 PUBLISH to 200", session=publish(200, 100, 20), common=True)
    yield Row("PUBLISH to 200, singly", session=publish(200, 100, 1))
    yield Row("2 PUBLISH of 50 KB to 20", session=publish(20, 50000, 2))
    yield Row("50 PUBLISH to 20 patterns", session=publish(20, 100, 50, verb="PSUBSCRIBE"))
    yield Row("50 SPUBLISH to 20", session=publish(20, 100, 50, verb="SSUBSCRIBE"))
    yield Row("100 PUBLISH beside 50000 channels", session=publish(1, 100, 100, 50000, channels))
    yield Row("100 PUBLISH beside 1000 patterns", session=publish(1, 100, 100, 1000, patterns))
    yield Row("100 SUBSCRIBE, UNSUBSCRIBE beside 20000 channels",
              session=beside(100, crowded, [(verb, "new:%d" % j) for j in range(100) for verb in ("SUBSCRIBE", "UNSUBSCRIBE")]),
              common=True)
    yield Row("100 PSUBSCRIBE, PUNSUBSCRIBE beside 1000 patterns",
              session=beside(100, lambda n: patterns(range(n * 10, n * 10 + 10)),
                             [(verb, "new:%d:*" % j) for j in range(100) for verb in ("PSUBSCRIBE", "PUNSUBSCRIBE")]))
    yield Row("100 PUBSUB NUMSUB beside 20000 channels",
              session=beside(100, crowded, [("PUBSUB", "NUMSUB", "room:%d" % j) for j in range(100)]))
    yield Row("100 SSUBSCRIBE, SUNSUBSCRIBE",
              session=beside(0, tuple, [(verb, "new:%d" % j) for j in range(100) for verb in ("SSUBSCRIBE", "SUNSUBSCRIBE")]))
    yield Row("PUBSUB CHANNELS beside 20000 channels", session=beside(100, crowded, [("PUBSUB", "CHANNELS", "room:12*")]))
    yield Row("tracking: 100 SET, 1 reader", session=tracking(1, lambda n: (), True), common=True)
    yield Row("tracking: 100 SET, 50 readers", session=tracking(50, lambda n: (), True))
    yield Row("tracking: 100 SET, 50 with BCAST", session=tracking(50, lambda n: ("BCAST", "PREFIX", "item:"), False))
    yield Row("tracking: 100 SET, 1000 other prefixes",
              session=tracking(2, lambda n: ("BCAST", *[w for j in range(500) for w in ("PREFIX", "p%d:%d:" % (n, j))]), False))
    yield Row("keyspace events: 100 SET",
              session=watched([("notify-keyspace-events", "KEA")], ("PSUBSCRIBE", "__key*__:*"), write))
    yield Row("MONITOR: 100 SET", session=watched([], ("MONITOR",), write))
    yield Row("1 waits in BRPOP", session=blocked(lambda n: ("BRPOP", "{q}high", "{q}jobs", 30), jobs(1), 1), common=True)
    yield Row("50 wait in BRPOP", session=blocked(lambda n: ("BRPOP", "{q}high", "{q}jobs", 30), [jobs(1)] * 50, 50), common=True)
    yield Row("1 waits in BRPOP beside 1000 others", session=blocked(lambda n: ("BRPOP", "{q}jobs", 30), jobs(1), 1, 1000))
    yield Row("20 wait in BLMOVE",
              session=blocked(lambda n: [("BLMOVE", "{q}jobs", "{q}own:%d" % n, "RIGHT", "LEFT", 30), ("DEL", "{q}own:%d" % n)],
                              [jobs(1)] * 20, 20))
    yield Row("20 wait in BZPOPMIN",
              session=blocked(lambda n: ("BZPOPMIN", "{q}due", 30), [("ZADD", "{q}due", j, j) for j in range(20)], 20))
    yield Row("20 wait in XREADGROUP*",
              session=blocked(lambda n: ("XREADGROUP", "GROUP", "g", "c%d" % n, "COUNT", 1, "BLOCK", 30000, "NOACK", "STREAMS",
                                         "{q}s", ">"), [("XADD", "{q}s", "MAXLEN", "~", 1000, "*", "job", "j" * 100)] * 20, 20,
                              first=[("XGROUP", "CREATE", "{q}s", "g", "$", "MKSTREAM")]))


@group("connection")
def connection(z: Size) -> Rows:
    yield lambda: [("ACL", "SETUSER", "app", "on", ">sweep-password", "~app:*", "~page:*", "&*", "+@all", "-@dangerous"),
                   ("SET", "app:1", "v" * 100)]
    names = [("CLIENT", "SETINFO", "LIB-NAME", "library"), ("CLIENT", "SETINFO", "LIB-VER", "1.0")]
    yield Row("connect, GET, close", session=connecting([("GET", "app:1")]), common=True)
    yield Row("connect, HELLO AUTH, SETINFO, SELECT, GET, close",
              session=connecting([("HELLO", 3, "AUTH", "app", "sweep-password"), names, ("SELECT", 0), ("GET", "app:1")]),
              common=True)
    yield Row("connect, INFO, GET, close", session=connecting([names + [("INFO",)], ("GET", "app:1")]))
    yield Row("AUTH, 200 GET as a limited user",
              session=beside(0, tuple, [("AUTH", "app", "sweep-password")] + [("GET", "app:1")] * 200))
    yield Row("100 AUTH", session=beside(0, tuple, [("AUTH", "app", "sweep-password")] * 100))
    for words in (("PING",), ("SELECT", 0), ("TIME",), ("HELLO", 2), names[0], ("CLIENT", "SETNAME", "worker"), ("CLIENT", "ID"),
                  ("CLIENT", "INFO"), ("COMMAND",), ("COMMAND", "DOCS"), ("COMMAND", "INFO", "get"),
                  ("CONFIG", "GET", "maxmemory"), ("CONFIG", "GET", "*"), ("SLOWLOG", "LEN"), ("MEMORY", "STATS"), ("ROLE",),
                  ("ACL", "WHOAMI"), ("WAIT", 0, 0), ("WAITAOF", 0, 0, 0), ("LATENCY", "LATEST"), ("LASTSAVE",), ("RESET",),
                  ("FLUSHALL",), ("LOLWUT",), ("HOTKEYS", "GET"), ("CORRAL", "HELP"), ("SWAPDB", 1, 2)):
        yield Row(" ".join(map(str, words)), lambda i, words=words: words)
    yield Row("CLIENT LIST beside 1000 clients", session=beside(1000, lambda n: names, [("CLIENT", "LIST")]))
    yield Row("INFO beside 1000 clients", session=beside(1000, lambda n: names, [("INFO",)]))
    yield Row("connect, QUIT", session=quitting(("QUIT",)))
    yield Row("connect, MONITOR, QUIT", session=quitting([("MONITOR",), ("QUIT",)]))
    yield Row("inline PING", lambda i: b"PING\r\n")
