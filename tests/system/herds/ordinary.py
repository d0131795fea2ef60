"""ordinary.py - programs as most people write them: a miss, a query, and a SET, each over any connection of a pool.

    ordinary.py SCENE REDIS-PORT [MEMCACHED-PORT]

Waits are short in these scenes, and a busy machine can be late for them. So each scene is tried several times, and
once has to be right. A node that does it wrong never gets it right."""
import socket
import struct
import sys
import time

FIRST = 3  # without a rule, so many clients may load a key at the same time
TRIES = 12
CROWD = 40
LIFE_MS = 200
AT_ONCE_S = 0.04  # a request that waits for another client would need 50 ms here, because nobody stores the key


class Redis:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")

    def send(self, *lines):
        self.socket.sendall(b"".join(line.encode() + b"\r\n" for line in lines))

    def hear(self):
        head = self.file.readline().rstrip().decode()
        if head.startswith("$") and head != "$-1":
            return self.file.read(int(head[1:]) + 2)[:-2].decode()
        return None if head == "$-1" else head

    def ask(self, line):
        self.send(line)
        return self.hear()


class Memcached(Redis):
    def hear(self):
        head = self.file.readline().rstrip().decode()
        if not head.startswith("VALUE"):
            return None if head == "END" else head
        value = self.file.readline().rstrip().decode()
        self.file.readline()
        return value


def learn(port, prefix):
    """Clients miss keys and store them later over other connections, so the node learns that the keys are a cache."""
    one, other = Redis(port), Redis(port)
    for i in range(12):
        one.ask(f"GET {prefix}day{i}")
        time.sleep(0.02)
        other.ask(f"SET {prefix}day{i} value")


def learned_kinds(port, name):
    """Yields a prefix for each try. After a wait in vain, which happens on a busy machine, no client waits for keys of
    that kind for a while."""
    for letter in "abcdefghijklmnopqrstuvwxyz"[:TRIES]:
        learn(port, prefix := f"{name}-{letter}:")
        yield prefix


def figure(client, name):
    return int(client.ask("INFO herd").split(name + ":")[1].split()[0])


def load(port, request):
    """The first clients get a miss, so that all others wait. `request` is a GET or `get`."""
    for _ in range(FIRST):
        assert Redis(port).ask(request) is None


def crowd(port, key, readers, ask):
    """Many clients read a missing key. The first ones have to load it, and the others get the value. Returns how many had
    to load it."""
    writer = Redis(port)
    for reader in readers:
        reader.send(f"{ask} {key}")
    time.sleep(0.02)
    return store(writer, key, readers)


def store(writer, key, readers):
    """Each client that has to load the key stores it."""
    writer.ask(f"SET {key} value EX 600")
    misses = [reader.hear() for reader in readers].count(None)
    for _ in range(misses - 1):
        writer.ask(f"SET {key} value EX 600")
    return misses


def one_query(port, _):
    readers = [Redis(port) for _ in range(CROWD)]
    return any(crowd(port, kind + "1", readers, "GET") == FIRST for kind in learned_kinds(port, "page"))


def long_reply(port, _):
    """The value is so long that the node sends it in pieces. Run it with a rule that has a long `park`."""
    loader, other, writer = (Redis(port) for _ in range(3))
    pairs = [word for n in range(20000) for word in (str(n), f"{n:050}")]
    assert loader.ask("HGETALL page:1") == "*0"
    other.send("HGETALL page:1")
    while figure(writer, "herd_parked") == 0:
        time.sleep(0.001)
    words = ["HSET", "page:1", *pairs]  # too long for a request in a single line
    loader.send(f"*{len(words)}", *(part for word in words for part in (f"${len(word)}", word)))
    assert loader.hear() == ":20000"
    return sorted(hear_all(other, len(pairs))) == sorted(pairs) and other.ask("PING") == "+PONG"


def several_keys(port, memcached):
    """A page needs two keys, and reads them with one request. The first reader loads the missing ones."""
    other, writer, *first = (Redis(port) for _ in range(FIRST + 2))
    for kind in learned_kinds(port, "page"):
        keys = [kind + "1", kind + "2"]
        mget = "MGET " + " ".join(keys)
        for client in first:
            assert ask_all(client, mget, 2) == [None, None]
        other.send(mget)
        time.sleep(0.01)
        for _ in range(FIRST):
            writer.ask("MSET " + " ".join(f"{key} {key}" for key in keys))
        if hear_all(other, 2) == keys:
            return does_not_wait_if_one_is_free(port)
    return False


def does_not_wait_if_one_is_free(port):
    """The second reader has to query the database anyway, because nobody loads one of its keys."""
    other = Redis(port)
    for kind in learned_kinds(port, "half"):
        load(port, f"GET {kind}1")
        begun = time.monotonic()
        assert ask_all(other, f"MGET {kind}1 {kind}2", 2) == [None, None]
        if time.monotonic() - begun < AT_ONCE_S:
            return True
    return False


def hear_all(client, count):
    assert client.hear() == f"*{count}"
    return [client.hear() for _ in range(count)]


def ask_all(client, line, count):
    client.send(line)
    return hear_all(client, count)


def one_query_for_memcached(port, memcached):
    readers = [Memcached(memcached) for _ in range(CROWD)]
    return any(crowd(port, kind + "1", readers, "get") == FIRST for kind in learned_kinds(port, "text"))


class Dalli:
    """A client with memcached's binary protocol that asks for the version first, like dalli."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.file = self.socket.makefile("rb")
        self.send(0x0B, "")
        self.hear()

    def send(self, opcode, key):
        head = struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key), 0, 0)
        self.socket.sendall(head + key.encode())

    def hear(self):
        head = struct.unpack(">BBHBBHIIQ", self.file.read(24))
        body = self.file.read(head[6])
        return body[head[3] :].decode() if head[5] == 0 else None


def late_for_memcached(port, memcached):
    """A query takes longer than memjs or Mimir's client would wait. dalli and most clients with the text protocol wait
    longer. Run it with a rule."""
    text, binary, writer = Memcached(memcached), Dalli(memcached), Redis(port)
    for i in range(TRIES):
        assert writer.ask(f"GET page:{i}") is None
        text.send(f"get page:{i}")
        binary.send(0, f"page:{i}")
        time.sleep(0.2)
        writer.ask(f"SET page:{i} value")
        if [text.hear(), binary.hear()] == ["value", "value"]:
            return True
    return False


def every_reader_queries(port, _):
    """Every reader gets a miss, as with redis."""
    learn(port, "page:")
    readers = [Redis(port) for _ in range(CROWD)]
    for reader in readers:
        assert reader.ask("GET page:1") is None
    return True


def nothing_is_lost(port, memcached):
    """A page asks for the state of a job. The worker deletes the old state, and writes the new one, which exists nowhere
    else. For the node, this looks like a copy of a row that has changed while a client was loading it."""
    learn(port, "job:")
    page, worker, other = (Redis(port) for _ in range(3))
    for i in range(30):
        page.ask(f"GET job:{i}")
        time.sleep(0.005)
        worker.ask(f"DEL job:{i}")
        writer = (page, worker, other)[i % 3]
        assert writer.ask(f"SET job:{i} done EX 600" + " NX" * (i % 2)) == "+OK"
        if page.ask(f"GET job:{i}") != "done":
            return False
    one, other = Memcached(memcached), Memcached(memcached)
    for command in "add", "set":
        one.ask(f"get job:{command}")
        time.sleep(0.005)
        other.ask(f"delete job:{command}")
        other.send(f"{command} job:{command} 0 0 3", "new")
        if other.hear() != "STORED" or one.ask(f"get job:{command}") != "new":
            return False
    return True


def dropped_while_loaded(port, _):
    """A group of keys is dropped while a client loads one of them. Its value is old, and must not stay."""
    one, other = Redis(port), Redis(port)
    for i, drop in enumerate(("PREFIX shop:", "TAG red", "shop:2")):
        assert one.ask(f"GET shop:{i}") is None
        time.sleep(0.005)
        other.ask("INVALIDATE " + drop)
        assert other.ask(f"SET shop:{i} old EX 60 TAGS red blue") == "+OK"
        if one.ask(f"GET shop:{i}") is not None:
            return False
        one.ask(f"SET shop:{i} new TAGS red")
        if one.ask(f"GET shop:{i}") != "new":
            return False
    one.ask("GET shop:3")
    other.ask("INVALIDATE TAG green")
    one.ask("SET shop:3 value TAGS red")
    return one.ask("GET shop:3") == "value"


DROPS = "INVALIDATE PREFIX {}", "INVALIDATE TAG {}", "INVALIDATE {}", "DEL {}", "FLUSHDB", "FLUSHALL"
SPREAD = range(6)  # with so many keys, some belong to other nodes of a cluster


def loaded_after_drop(port, memcached):
    """A client misses a key and stores nothing. After a drop, the same client or another one misses the key, and stores
    it. This value is new, so it must stay."""
    one, other, text = Redis(port), Redis(port), Memcached(memcached)
    lost = []
    for n, drop in enumerate(DROPS):
        for i in SPREAD:
            key, loader = f"own:{n}-{i}", (one, other)[i % 2]
            assert one.ask(f"GET {key}") is None
            one.ask(drop.format(key))
            assert loader.ask(f"GET {key}") is None
            assert loader.ask(f"SET {key} new TAGS {key}") == "+OK"
            lost += [drop] * (loader.ask(f"EXISTS {key}") != ":1")
    for n, drop in enumerate(("mi prefix {}", "mi tag {}", "delete {}", "flush_all")):
        for i in SPREAD:
            key = f"text:{n}-{i}"
            assert text.ask(f"get {key}") is None
            text.ask(drop.format(key))
            assert text.ask(f"get {key}") is None
            text.send(f"ms {key} 3 L{key}", "new")
            assert text.hear() == "HD"
            lost += [drop] * (one.ask(f"EXISTS {key}") != ":1")
    print("lost after", lost)
    return not lost


def stored_twice_after_drop(port, _):
    """The second value may be that of another thread, which has missed the key before the drop. So it does not stay."""
    one = Redis(port)
    for n, drop in enumerate(DROPS[:3]):
        for key in (f"twice:{n}-{i}" for i in SPREAD):
            for request in f"GET {key}", drop.format(key), f"GET {key}", f"SET {key} a TAGS {key}", f"SET {key} b TAGS {key}":
                one.ask(request)
            assert one.ask(f"GET {key}") != "b", drop
    return True


def loaded_by_script(port, _):
    """The second miss is one that the node does not normally follow."""
    one = Redis(port)
    assert one.ask("GET script:1") is None
    one.ask("INVALIDATE PREFIX script:")
    assert one.ask("""EVAL "return redis.call('GET', KEYS[1])" 1 script:1""") is None
    one.ask("SET script:1 new")
    return one.ask("GET script:1") == "new"


def old_value_comes_last(port, _):
    """One client misses a key before a drop, and another one after it. The first client is slower."""
    for n, drop in enumerate(DROPS[:3]):
        for i in SPREAD:
            key, slow, quick = f"race:{n}-{i}", Redis(port), Redis(port)
            assert slow.ask(f"GET {key}") is None
            if i >= 4:
                quick.ask(f"DEL {key}")
            quick.ask(drop.format(key))
            if i % 2:
                assert quick.ask(f"GET {key}") is None
                quick.ask(f"SET {key} new TAGS {key}")
            slow.ask(f"SET {key} old TAGS {key}")
            assert slow.ask(f"GET {key}") != "old", (drop, i)
    return True


def old_value_of_shared_connection(port, _):
    """Two threads have loaded a key at the same time over one connection. From then on, a miss after a drop does not
    prove that the next value of this connection is new."""
    shared = Redis(port)
    for i in SPREAD:
        key, before = f"two:{{{i}}}", f"before:{{{i}}}"
        shared.send(*[f"GET {before}"] * 2, *[f"SET {before} value"] * 2)
        assert [shared.hear() for _ in range(4)] == [None, None, "+OK", "+OK"]
        assert shared.ask(f"GET {key}") is None
        shared.ask(f"INVALIDATE PREFIX {key}")
        assert shared.ask(f"GET {key}") is None
        shared.ask(f"SET {key} old")
        assert shared.ask(f"EXISTS {key}") == ":0"
    return True


def expired_is_gone(port, _):
    """A token is popular, and many requests over one connection ask for it. When it expires, nobody may get it."""
    learn(port, "token:")
    shared = Redis(port)
    for i in range(8):
        burst(shared, "token:1", f"v{i}")
        time.sleep(LIFE_MS / 1000)
        values, _ = burst(shared, "token:1", "next")
        if values:
            return False
        time.sleep(LIFE_MS / 1000)
    return figure(shared, "herd_stale_served") == 0


def locked_keys(port, _):
    """A thread misses a key, locks it, and reads it again over another connection, before it loads the value. It must
    not wait for itself each time."""
    one, other = Redis(port), Redis(port)
    waited = []
    for i in range(30):
        one.ask(f"GET page:{i}")
        begun = time.monotonic()
        other.ask(f"GET page:{i}")
        waited.append(time.monotonic() - begun)
        time.sleep(0.01)
        one.ask(f"SET page:{i} value EX 600")
    print("waited", [round(s, 3) for s in waited])
    return sorted(waited[10:])[10] < 0.025


def shares(port, shared, key, together):
    """Several threads use one connection. Returns how long the second one has to wait for its value."""
    load(port, f"GET {key}")
    begun = time.monotonic()
    if together:
        shared.send(f"GET {key}", "GET other")
    else:
        shared.send(f"GET {key}")
        time.sleep(0.005)
        shared.send("GET other")
    assert shared.hear() is None and shared.hear() == "here"
    return time.monotonic() - begun


def shared_connection(port, _):
    shared = Redis(port)
    shared.ask("SET other here")
    return all(any(shares(port, shared, kind + "1", together) < AT_ONCE_S for kind in learned_kinds(port, f"shared-{together}"))
               for together in (True, False))


def own_reads(port, memcached):
    """One connection reads keys that it is loading itself. Run it with a rule whose waits are so long that a read which
    holds up its connection fails the test. A short wait for each read adds up to 10 s."""
    resp, text = Redis(port), Memcached(memcached)
    for i in SPREAD:
        began = time.monotonic()
        keys = " ".join(f"many:{i}-{n}" for n in SPREAD)
        resp.send(*[f"GET one:{i}"] * 100, *[f"MGET {keys}"] * 100, f"DEL one:{i}", *[f"GET one:{i}"] * 100)
        assert [resp.hear() for _ in range(100)] == [None] * 100
        assert [hear_all(resp, len(SPREAD)) for _ in range(100)] == [[None] * len(SPREAD)] * 100
        assert [resp.hear() for _ in range(101)] == [":0"] + [None] * 100
        text.send(*[f"get text:{i}", f"mg meta:{i} v", "get " + keys.replace("many", "more")] * 100)
        assert [text.hear() for _ in range(300)] == [None, "EN", None] * 100
        assert [resp.ask(f"GET single:{i}") for _ in range(100)] == [None] * 100
        assert text.ask(f"mg leased:{i} N60").endswith(" W")
        assert text.ask(f"get leased:{i}") is None
        assert time.monotonic() - began < 9, i
    return True


def own_places(port, _):
    """The rule allows few queries at a time, and one connection has them all. The reads that are too many must not keep
    its values waiting."""
    resp = Redis(port)
    resp.send(*[f"GET few:{i}" for i in range(30)], "PING")
    heard = [resp.hear() for _ in range(31)]
    return {reply and reply.split()[0] for reply in heard} == {None, "-TRYAGAIN", "+PONG"}


def mget_after_single_reads(port, _):
    """With a rule, MGET waits for other clients' values even if a request is behind it. A single GET gives way in more
    cases, and its calls to other nodes must not pass this on to later ones."""
    loader, readers = Redis(port), [Redis(port) for _ in SPREAD]
    writer = Redis(port)  # its values need no reload, so a miss shows that a reader has not waited
    for i in SPREAD:
        singles, keys = ([f"{name}:{i}-{n}" for n in SPREAD] for name in ("earlier", "later"))
        assert [loader.ask(f"GET {key}") for key in singles + keys] == [None] * 2 * len(SPREAD)
        for reader, key in zip(readers, singles):
            reader.send(f"GET {key}")
        time.sleep(0.05)  # if the readers are late, they do not wait, and the scene only proves less
        writer.ask("MSET " + " ".join(f"{key} value" for key in singles))
        assert [reader.hear() for reader in readers] == ["value"] * len(SPREAD)
        readers[0].send("MGET " + " ".join(keys), "PING")
        time.sleep(0.05)
        writer.ask("MSET " + " ".join(f"{key} value" for key in keys))
        assert hear_all(readers[0], len(SPREAD)) == ["value"] * len(SPREAD), i
        assert readers[0].hear() == "+PONG"
    return True


def burst(shared, key, value):
    """Many threads read a key at the same time over one connection. Each that misses it stores it. Returns how many
    values and how many misses there were."""
    shared.send(*[f"GET {key}"] * CROWD)
    heard = [shared.hear() for _ in range(CROWD)]
    time.sleep(0.02)
    misses = heard.count(None)
    shared.send(*[f"SET {key} {value} PX {LIFE_MS}"] * misses)
    assert [shared.hear() for _ in range(misses)] == ["+OK"] * misses
    return set(heard) - {None}, misses


def herd_behind_a_proxy(_, memcached):
    """A proxy sends the requests of all its clients over one connection."""
    proxy = Memcached(memcached)
    proxy.send(*["get page:1"] * CROWD)
    misses = [proxy.hear() for _ in range(CROWD)].count(None)
    proxy.send(*["set page:1 0 60 3", "row"] * misses)
    return [proxy.hear() for _ in range(misses)] == ["STORED"] * CROWD


def never_stored(port, _):
    """Clients never store flags, so no client waits for them, and `herd_parked` stays 0."""
    readers = [Redis(port) for _ in range(CROWD)]
    for i in range(12):
        for reader in readers:
            reader.send(f"GET flag:{i}")
        assert [reader.hear() for reader in readers] == [None] * CROWD
    return figure(readers[0], "herd_parked") == 0


def main():
    scene, ports = sys.argv[1], [int(port) for port in sys.argv[2:]]
    sys.exit(0 if globals()[scene](ports[0], ports[-1]) else f"{scene}: never right")


if __name__ == "__main__":
    main()
