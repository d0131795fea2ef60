#!/usr/bin/env python3
"""tracking.py MODE PORT... - a RESP3 client tracks keys at the first node, while other clients change them.

After a change, it must get an invalidation for each key that it has read, by name or for "all" keys. How often it
comes does not matter. A PING after that shows that no other invalidation has come. The program ends with 0, or says
what was wrong."""
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import Push  # noqa: E402

PATIENCE_S = 60
READ = "redis.call('GET', KEYS[1]) "


class Tracker(Client):
    def __init__(self, port):
        super().__init__(port, PATIENCE_S, text=True, raises=False)
        self.heard = []  # names of invalid keys; None means all keys
        self.ever_heard = set()
        self.on_push = self.note
        self.call("HELLO", 3)

    call = Client.__call__

    def note(self, push):
        self.heard += push[1] if push[1] is not None else [None]
        self.ever_heard.update(self.heard)

    def transaction(self, *requests):
        for words in (("MULTI",), *requests):
            self.call(*words)
        return self.call("EXEC")

    def hear_behind(self, names):
        """Like hear(), but invalidations that came before the last reply do not count."""
        self.heard = []
        self.hear(names)

    def hear(self, names):
        """Waits for the invalidations of all these names."""
        left = set(names)
        while left:
            for name in self.heard:
                left = set() if name is None else left - {name}
            self.heard = []
            if left:
                if not isinstance(push := self.decoder.read(self.file), Push):
                    sys.exit("an answer that nobody asked for")
                self.note(push)

    def heard_by_now(self):
        self.call("PING")
        heard, self.heard = self.heard, []
        return heard


def expect(want, got, what):
    if want != got:
        sys.exit(f"{what}: wanted {want}, got {got}")


def changes(mode, ports, *options):
    """Reads keys at the first node in one of several ways. Other clients change them at the other nodes."""
    reader, writers = Tracker(ports[0]), [Tracker(port) for port in ports]
    keys = [f"{mode}:{i}" for i in range(60)]
    expect("OK", reader.call("CLIENT", "TRACKING", "ON", *options), "CLIENT TRACKING")
    for round_ in range(3):
        for i, key in enumerate(keys):
            writers[i % len(ports)].call("SET", key, round_)
        if mode == "bcast":  # only the keys of this round
            for i in range(20):
                writers[i % len(ports)].call("SET", f"other:{i}", round_)
            reader.hear(keys)
            expect([], [n for n in reader.heard_by_now() if n is not None and n.startswith("other")], "other prefixes")
            continue
        reader.heard_by_now()
        if mode == "mget":
            values = reader.call("MGET", *keys)
        elif mode == "exec":
            reader.call("MULTI")
            for key in keys:
                reader.call("GET", key)
            values = reader.call("EXEC")
        else:
            values = []
            for key in keys:
                if mode == "optin":
                    reader.call("CLIENT", "CACHING", "YES")
                values.append(reader.call("GET", key))
        expect([str(round_)] * len(keys), values, "values")
        for i, key in enumerate(keys):
            writers[(i + 1) % len(ports)].call("DEL" if i % 2 else "INCR", key)
        reader.hear(keys)
    return reader, writers, keys


def noloop(ports):
    reader, writer = Tracker(ports[0]), Tracker(ports[-1])
    keys = [f"noloop:{i}" for i in range(60)]
    reader.call("CLIENT", "TRACKING", "ON", "NOLOOP")
    for key in keys:
        reader.call("GET", key)
        reader.call("SET", key, 1)
        reader.transaction(("GET", key), ("INCR", key))
    # Another client also changes another key. When its invalidation arrives, an unwanted one would have arrived, too.
    for key in keys:
        reader.call("GET", "x" + key)
        writer.call("SET", "x" + key, 1)
    reader.hear(["x" + key for key in keys])
    reader.heard_by_now()
    expect([], [key for key in keys if key in reader.ever_heard], "its own changes")
    # A lock library extends its lock like this, and waits until another client takes it away.
    for key in keys:
        reader.call("EVAL", READ + "redis.call('INCR', KEYS[1]) " + READ, 1, key)
    reader.heard_by_now()
    for key in keys:
        writer.call("DEL", key)
    reader.hear(keys)


def redirect(ports):
    reader, listener, writer = Tracker(ports[0]), Tracker(ports[0]), Tracker(ports[-1])
    keys = [f"redirect:{i}" for i in range(60)]
    reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", listener.call("CLIENT", "ID"))
    for key in keys:
        reader.call("GET", key)
        writer.call("SET", key, 1)
    listener.hear(keys)
    expect([], reader.heard_by_now(), "what was redirected")


def optin(ports):
    reader, writers, keys = changes("optin", ports, "OPTIN")
    for key in keys:
        reader.call("GET", key)
    for key in keys:
        writers[-1].call("SET", key, 1)
    reader.call("CLIENT", "CACHING", "YES")
    reader.call("GET", keys[0])
    writers[-1].call("SET", keys[0], 2)
    reader.hear(keys[:1])
    expect([], reader.heard_by_now(), "what it did not want to hear of")


def optout(ports):
    """CLIENT CACHING NO applies to one request, wherever it is executed."""
    reader, writer = Tracker(ports[0]), Tracker(ports[-1])
    reader.call("CLIENT", "TRACKING", "ON", "OPTOUT")
    for i in range(30):
        reader.call("CLIENT", "CACHING", "NO")
        reader.call("GET", f"unwanted:{i}")
        reader.call("GET", f"optout:{i}")
        writer.call("SET", f"optout:{i}", 1)
        reader.hear_behind([f"optout:{i}"])


def overtaken(ports):
    """Each request changes the key that it has read, so the invalidation leaves the holder together with the reply."""
    for options in ((), ("BCAST",)):
        reader = Tracker(ports[0])
        reader.call("CLIENT", "TRACKING", "ON", *options)
        for key in (f"overtaken:{i}" for i in range(30)):
            reader.transaction(("GET", key), ("INCR", key))
            reader.hear_behind([key])
            reader.transaction(("MGET", key, "x" + key, "y" + key), ("SET", key, 1))
            reader.hear_behind([key])


def scripts(ports):
    """Scripts and functions read keys at their holder and at the joint node, also keys that they do not declare."""
    readers, writer = [Tracker(port) for port in ports], Tracker(ports[-1])
    read_argument = "redis.call('GET', ARGV[1]) "
    library = "#!lua name=reads\nredis.register_function('read', function(KEYS) " + READ + "end)"
    expect("reads", writer.call("FUNCTION", "LOAD", library), "FUNCTION LOAD")
    ways = {
        "declared": lambda key: ("EVAL", READ, 1, key),
        "function": lambda key: ("FCALL", "read", 1, key),
        "joint": lambda key: ("EVAL_RO", READ, 3, key, "x" + key, "y" + key),
        "same slot": lambda key: ("EVAL", read_argument, 1, "{" + key + "}", key),
        "any slot": lambda key: ("EVAL", read_argument + "return", 0, key),
    }
    for r, reader in enumerate(readers):
        reader.call("CLIENT", "TRACKING", "ON")
        for way, request in ways.items():
            for i in range(8):
                key = f"{way}:{r}:{i}"
                got = reader.transaction(request(key)) if i % 2 else [reader.call(*request(key))]
                expect([None], got, way)
                writer.call("SET", key, 1)
                reader.hear_behind([key])
                reader.call("EVAL", read_argument + "redis.call('INCR', ARGV[1])", 1, "{" + key + "}", key)
                reader.hear_behind([key])
    for i in range(6):  # too many names for a list
        reader.call("EVAL", "for i = 1, 1200 do redis.call('GET', KEYS[1] .. ARGV[1] .. i) end", 1, f"{{many:{i}}}", "x" * 1000)
        writer.call("SET", f"{{many:{i}}}" + "x" * 1000 + "1200", 1)
        reader.hear_behind([f"{{many:{i}}}" + "x" * 1000 + "1200"])


def quiet(ports):
    """All nodes have clients that track keys. If they tell each other that all keys are invalid, this must end."""
    readers = [Tracker(port) for port in ports for _ in range(2)]
    for i, reader in enumerate(readers):
        reader.call("CLIENT", "TRACKING", "ON", *(("BCAST", "PREFIX", f"quiet:{i}:") if i % 2 else ()))

    def ask_all_nodes():
        for reader in readers:
            for i in range(30):
                reader.call("GET", f"quiet:{i}")
        return [name for reader in readers for name in reader.heard_by_now()]

    ask_all_nodes()
    readers[0].call("FLUSHALL")
    for reader in readers:
        reader.hear([None])
    end = time.monotonic() + PATIENCE_S
    while ask_all_nodes():
        if time.monotonic() > end:
            sys.exit("they do not stop telling that all is invalid")


def main():
    mode, ports = sys.argv[1], sys.argv[2:]
    if mode == "bcast":
        changes("bcast", ports, "BCAST", "PREFIX", "bcast:")
    elif mode in ("get", "mget", "exec"):
        changes(mode, ports)
    else:
        modes = (noloop, redirect, optin, optout, overtaken, scripts, quiet)
        {each.__name__: each for each in modes}[mode](ports)


if __name__ == "__main__":
    main()
