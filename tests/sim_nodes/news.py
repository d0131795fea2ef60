"""news.py - subscribers to a channel and to keyspace events, and their senders. news_history.py checks what arrives."""
import contextlib
import itertools

import machine
from caller import CLIENT_TIMEOUT, Callers
from dialects import read_resp, resp
from history import OK, REFUSED, SET, Operation
from machine import now
from news_history import PUBLISH, check, check_counts
from workload import PORT

SENDERS, SUBSCRIBERS = 2, 3
PAUSE = 0.2    # seconds at most between two pipelines of a sender
STAY = 30      # seconds at most for which a subscriber stays at one node


def request(kind, number):
    return [PUBLISH, "news", number] if kind == PUBLISH else [SET, "news:%d" % number, 1, "PX", 500]


class News(Callers):
    NAME = "news"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.sent, self.counts, self.stays, self.numbers = [], [], [], itertools.count(1)
        self.kinds = [PUBLISH] + [SET] * ("notify-keyspace-events" in self.plan.options)
        for _ in range(SENDERS):
            self.run(self.send, self.caller(), self.caller())
        for _ in range(SUBSCRIBERS):
            self.run(self.subscribe, self.caller().rng)

    def send(self, first, second):
        """The second connection, often to another node, sends right after the replies of the first one."""
        while not self.over.wait(first.rng.uniform(0, PAUSE)):
            for call in first, second:
                messages = [(call.rng.choice(self.kinds), next(self.numbers)) for _ in range(call.rng.choice([1, 4]))]
                done = call.pipeline([(kind, "news", [request(kind, n)]) for kind, n in messages])
                self.counts += [o._replace(value=int(o.value)) for o in done if o.kind == PUBLISH and o.outcome == OK]
                self.sent += [o._replace(value=n, connection=call.connection) for o, (_, n) in zip(done, messages)]

    def subscribe(self, rng):
        while not self.over.wait(rng.uniform(0, PAUSE)):
            host = rng.choice(self.hosts)
            with contextlib.suppress(OSError), machine.connect((host, PORT), CLIENT_TIMEOUT) as socket:
                socket.sendall(resp("SUBSCRIBE", "news") + resp("PSUBSCRIBE", "__keyspace@0__:news:*"))
                file = socket.makefile("rb")
                if all(isinstance(read_resp(file), list) for _ in range(2)):
                    self.listen(file, host, now() + rng.uniform(0, STAY))

    def listen(self, file, host, limit):
        self.stays.append(stay := Operation("SUBSCRIBE", "news", [], now(), now(), OK, host))
        at = len(self.stays) - 1
        while now() < limit and not self.over.is_set():
            try:
                kind, *_, channel, text = read_resp(file)
            except TimeoutError:
                self.stays[at] = stay._replace(end=now())
                return
            except OSError:
                self.stays[at] = stay._replace(end=now(), outcome=REFUSED)
                return
            if kind == b"message" or text == b"set":
                stay.value.append(int(text if kind == b"message" else channel.rpartition(b":")[2]))
            self.stays[at] = stay._replace(end=now())

    def wrong(self, _):
        faults, moves = self.weather.faulty, self.weather.moves
        found = [violation for stay in self.stays for violation in check(self.sent, stay, faults, moves)]
        return found + check_counts(self.counts, self.stays, faults + moves)
