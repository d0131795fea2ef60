"""recorder.py - one client that sends the forms, and records its history. Its caller provides the sockets and the clock."""
import io
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from lib.resp import Decoder, ReplyError, encode_all, read_bytes, read_line

from .forms import Command, Maker, Words
from .history import Access, Outcome, Request

FORMS = ("plain", "multi-key", "pipeline", "noreply", "multi", "watch", "script", "undeclared")
# Only these errors promise that the request has changed nothing.
REFUSALS = ("nothing was done", "cannot be executed", "OOM", "EXECABORT", "TRYAGAIN", "BUSY", "NOREPLICAS")
SCRIPTS = ("script", "undeclared")
READS_SHARE = 0.2  # of the pipelines. A cluster has a special path for those that only read


class Connection(NamedTuple):
    """No two connections have the same name."""
    name: str
    socket: Any
    file: io.BufferedReader


class Planned(NamedTuple):
    form: str
    commands: list[Command]
    words: list[Words]
    watched: Sequence[Access] = ()

    def writes(self) -> list[Access]:
        return [access for command in self.commands for access in command.writes()]

    def is_script_in_transaction(self) -> bool:
        return self.form in SCRIPTS and len(self.words) > 1

    def describe(self, is_pipelined: bool) -> str:
        return self.form + " in a transaction" * self.is_script_in_transaction() + " in a pipeline" * is_pipelined


class Recorder:
    """`connect` is told whether the connection is for memcached's protocol. It is called again after a connection has ended."""

    def __init__(self, maker: Maker, connect: Callable[[bool], Connection], now: Callable[[], float]) -> None:
        self.maker, self.connect, self.now = maker, connect, now
        self.connections: dict[bool, Connection] = {}
        self.decoder = Decoder(error=lambda text: ReplyError(text.decode(errors="replace")))
        self.history: list[Request] = []
        self.errors: list[tuple[Request, str]] = []  # error replies

    def connection(self, is_memcached: bool = False) -> Connection:
        if is_memcached not in self.connections:
            self.connections[is_memcached] = self.connect(is_memcached)
        return self.connections[is_memcached]

    def close(self, is_memcached: bool = False) -> None:
        if connection := self.connections.pop(is_memcached, None):
            connection.file.close()
            connection.socket.close()

    def step(self, forms: Sequence[str], keys: Sequence[str], max_depth: int) -> None:
        """Sends one request or pipeline. A pipeline mixes the other forms, and every form meets plain commands."""
        choose = self.maker.random.choice
        form, depth = choose([*forms] * 3 + ["plain"]), self.maker.random.randint(2, max_depth)
        if form == "noreply":
            self.send_noreply([self.maker.memcached(keys) for _ in range(depth)])
        elif form == "watch":
            self.watch(keys)
        elif form == "pipeline" and self.maker.random.random() < READS_SHARE:
            reads = [Command("GET", [choose(keys)], 0) for _ in range(depth + 2)]
            self.send([Planned("plain", [read], [self.maker.words(read)]) for read in reads])
        elif form == "pipeline":
            inner = [other for other in forms if other not in ("pipeline", "noreply", "watch")] * 3 + ["plain"]
            self.send([self.plan(choose(inner), keys) for _ in range(depth)])
        else:
            self.send([self.plan(form, keys)])

    def plan(self, form: str, keys: Sequence[str]) -> Planned:
        maker = self.maker
        if form in ("plain", "multi-key"):
            command = maker.plain(keys) if form == "plain" else maker.multi_key(keys)
            return Planned(form, [command], [maker.words(command)])
        commands = maker.several(keys, maker.random.choice((4, 16)) if form in SCRIPTS else 4)
        if form == "multi":
            if maker.random.random() < 0.2:
                commands[0] = maker.multi_key(keys)
            return Planned(form, commands, maker.transaction(commands))
        declared = len(commands) if form == "script" else maker.random.randrange(min(4, len(commands)))
        script = maker.script(commands, declared)
        return Planned(form, commands, [("MULTI",), script, ("EXEC",)] if maker.random.random() < 0.2 else [script])

    def watch(self, keys: Sequence[str]) -> None:
        """If EXEC succeeds, the watched keys still had the values that the client read. So these count as its reads."""
        reads = [Command("GET", [key], 0) for key in self.maker.random.sample(keys, self.maker.random.randint(1, 2))]
        steps = [Planned("WATCH", [], [("WATCH", *(read.keys[0] for read in reads))]),
                 *(Planned("plain", [read], [self.maker.words(read)]) for read in reads)]
        if not all(self.send([step]) for step in steps):
            self.close()
            return
        watched = [access for request in self.history[-len(reads):] for access in request.accesses]
        commands = self.maker.several(keys)
        self.send([Planned("watch", commands, self.maker.transaction(commands), watched)])

    def send(self, batch: list[Planned]) -> bool:
        """Returns true if the last request is done."""
        connection, piped, answered = self.connection(), len(batch) > 1, 0
        data = encode_all(words for planned in batch for words in planned.words)
        begin = self.now()
        try:
            connection.socket.sendall(data)
            for planned in batch:
                reply = [self.decoder.read(connection.file) for _ in planned.words][-1]
                end = self.now()
                outcome, accesses, error = interpret(planned, reply)
                self.note(Request(connection.name, begin, end, tuple(accesses), planned.describe(piped), outcome), error)
                answered += 1
        except OSError:
            self.close()
            self.history += [Request(connection.name, begin, self.now(), tuple(planned.writes()), planned.describe(piped),
                                     Outcome.UNKNOWN) for planned in batch[answered:]]
        return self.history[-1].outcome is Outcome.DONE

    def note(self, request: Request, error: str | None) -> None:
        self.history.append(request)
        if error is not None:
            self.errors.append((request, error))

    def send_noreply(self, commands: list[Command]) -> None:
        """The last command becomes a read, so that its reply confirms the writes."""
        commands[-1] = commands[-1]._replace(name="GET")
        connection, answered, error = self.connection(True), 0, None
        begin = self.now()
        try:
            connection.socket.sendall(b"".join(map(self.maker.noreply, commands)))
            for at, read in enumerate(commands):
                if read.name == "GET":
                    value, end = read_value(connection.file), self.now()
                    for accesses in *map(Command.writes, commands[answered:at]), read.accesses(value):
                        self.history.append(Request(connection.name, begin, end, tuple(accesses), "noreply"))
                    answered = at + 1
        except (OSError, ReplyError) as failure:
            self.close(True)  # it is unknown to which request an error belongs
            error = str(failure) if isinstance(failure, ReplyError) else None
        for command in commands[answered:]:
            self.note(Request(connection.name, begin, self.now(), tuple(command.writes()), "noreply", Outcome.UNKNOWN), error)


def read_value(file: io.BufferedReader) -> bytes | None:
    """Reads memcached's reply to a `get` of one key."""
    line, value = read_line(file), None
    if line.startswith(b"VALUE "):
        value = read_bytes(file, int(line.split()[3]) + 2)[:-2]
        line = read_line(file)
    if line != b"END":
        raise ReplyError(line.decode(errors="replace"))
    return value


def first_error(reply: Any) -> ReplyError | None:
    if isinstance(reply, list):
        return next(filter(None, map(first_error, reply)), None)
    return reply if isinstance(reply, ReplyError) else None


def interpret(planned: Planned, reply: Any) -> tuple[Outcome, list[Access], str | None]:
    """Also returns the text of an error."""
    if planned.is_script_in_transaction() and isinstance(reply, list):
        [reply] = reply
    if error := first_error(reply):
        is_refused = error is reply and any(words in str(error) for words in REFUSALS)
        return Outcome.REFUSED if is_refused else Outcome.UNKNOWN, planned.writes(), str(error)
    if planned.form == "watch" and reply is None:
        return Outcome.REFUSED, planned.writes(), None
    replies = [] if planned.form == "WATCH" else [reply] if planned.form in ("plain", "multi-key") else reply
    return Outcome.DONE, [*planned.watched, *(access for command, part in zip(planned.commands, replies, strict=True)
                                              for access in command.accesses(part))], None
