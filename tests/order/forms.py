"""forms.py - makes random requests in each form, and turns their replies into accesses. It uses no sockets or clocks."""
import random
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .history import Access

DIGITS = 12  # A value is a number, followed by padding.
TTL_S = 100 * 86400  # longer than any run, even a simulated one
Words = tuple[object, ...]


class Command(NamedTuple):
    """SWAP stands for SET with the option GET."""
    name: str
    keys: Sequence[str]
    value: int

    def writes(self) -> list[Access]:
        if self.name in ("GET", "MGET"):
            return []
        return [Access(True, key, None if "DEL" in self.name else self.value) for key in self.keys]

    def accesses(self, reply: Any) -> list[Access]:
        values = (reply if self.name == "MGET" else [reply] if self.name in ("GET", "SWAP", "GETDEL") else
                  [None] * len(self.keys) if (self.name, reply) in (("DEL", 0), ("MSETNX", 1)) else None)
        reads = [] if values is None else [Access(False, key, None if value is None else int(value[:DIGITS]))
                                           for key, value in zip(self.keys, values, strict=True)]
        return reads if (self.name, reply) == ("MSETNX", 0) else reads + self.writes()


class Maker:
    """Makes the commands of one client. No other client may get the same `values`."""

    def __init__(self, generator: random.Random, values: Iterator[int], value_bytes: int) -> None:
        self.random, self.values, self.value_bytes = generator, values, value_bytes

    def plain(self, keys: Sequence[str]) -> Command:
        [name] = self.random.choices(("GET", "SET", "SETEX", "SWAP", "DEL", "GETDEL"), (10, 3, 3, 3, 1, 0.5))
        return Command(name, [self.random.choice(keys)], next(self.values))

    def multi_key(self, keys: Sequence[str]) -> Command:
        [name] = self.random.choices(("MGET", "MSET", "DEL", "MSETNX"), (10, 8, 1, 1))
        return Command(name, self.random.sample(keys, self.random.randint(2, len(keys))), next(self.values))

    def memcached(self, keys: Sequence[str]) -> Command:
        [name] = self.random.choices(("GET", "SET", "DEL"), (10, 9, 1))
        return Command(name, [self.random.choice(keys)], next(self.values))

    def several(self, keys: Sequence[str], most: int = 4) -> list[Command]:
        """Often repeats one command, because a cluster has special paths for transactions that only read, fill or delete."""
        commands = [self.plain(keys) for _ in range(self.random.randint(2, most))]
        [name] = self.random.choices(("GET", "SET", "SETEX", "DEL", None), (5, 2, 3, 1, 8))
        return [command._replace(name=name or command.name) for command in commands]

    # ---- what is sent ----

    def data(self, command: Command) -> bytes:
        return (b"%d" % command.value).ljust(self.value_bytes)

    def words(self, command: Command) -> Words:
        if command.name in ("SET", "MSET", "MSETNX"):
            return (command.name, *(word for key in command.keys for word in (key, self.data(command))))
        if command.name == "SETEX":
            return ("SETEX", *command.keys, TTL_S, self.data(command))
        if command.name == "SWAP":
            return ("SET", *command.keys, self.data(command), "GET")
        return (command.name, *command.keys)

    def transaction(self, commands: Sequence[Command]) -> list[Words]:
        return [("MULTI",), *map(self.words, commands), ("EXEC",)]

    def script(self, commands: Sequence[Command], declared: int) -> Words:
        """Only the keys of the first `declared` commands are in KEYS. Each command has one key."""
        keys: list[object] = []
        arguments: list[object] = []

        def passed(word: object, is_declared: bool) -> str:
            (words := keys if is_declared else arguments).append(word)
            return f"{'KEYS' if is_declared else 'ARGV'}[{len(words)}]"

        calls = []
        for i, (name, key, *rest) in enumerate(map(self.words, commands)):
            parts = [f"'{name}'", passed(key, i < declared), *(passed(word, False) for word in rest)]
            calls.append(f"redis.call({', '.join(parts)})")
        return ("EVAL", f"return {{{', '.join(calls)}}}", len(keys), *keys, *arguments)

    def noreply(self, command: Command) -> bytes:
        """Returns a request in memcached's text protocol. Only `get` has a reply."""
        key, data = command.keys[0].encode(), self.data(command)
        if command.name == "SET":
            return b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(data), data)
        return b"get %s\r\n" % key if command.name == "GET" else b"delete %s noreply\r\n" % key
