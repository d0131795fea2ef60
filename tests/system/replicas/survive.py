"""survive.py STORY PID MEMCACHE_PORT CLIENT_PORT PORT... - writes kept keys, kills a node, and reads them again.

PID and CLIENT_PORT (its cluster-client-port) belong to the victim. Requests go to MEMCACHE_PORT and the first PORT."""
import concurrent.futures
import itertools
import os
import random
import signal
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.waiting import until  # noqa: E402

HOUR_MS = 3600 * 1000
MEMBERS = 100000
QUEUE_LENGTH = 2000
# The most granules that one of four nodes can own (cluster/PLACEMENT.md). The exact shares depend on the random ids.
QUOTA_OF_FOUR = 269


class Node(Client):
    def all(self, commands):
        commands, replies = iter(commands), []
        while batch := list(itertools.islice(commands, 100)):
            replies += self.pipeline(batch)
        return replies


def expect(what, got, wanted):
    if got != wanted:
        sys.exit(f"{what}:\n  wanted: {wanted!r:.300}\n  got:    {got!r:.300}")


def state_of(client):
    fields = ("tcp_port", "kept_protected", "cluster_members_alive", "cluster_granules_held", "cluster_granules_moving",
              "cluster_granules_pulling", "cluster_seats_vouching", "cluster_joined_away", "cluster_joined_guests")
    return " ".join(f"{field.removeprefix('cluster_')}={client.info()[field]}" for field in fields)


def eventually(what, is_true):
    until(what, is_true, pause=0.02, details=lambda: "\n".join(map(state_of, nodes)))


def total(field):
    return sum(int(each.info()[field]) for each in nodes)


def wait_for_protection():
    eventually("all nodes are protected", lambda: all(each.info()["kept_protected"] == "yes" for each in nodes))


def crash():
    """A busy machine may have delayed an heir, and then no key is safe until it has caught up."""
    wait_for_protection()
    os.kill(victim_pid, signal.SIGKILL)
    del nodes[1]


def tag_of_victim():
    for number in itertools.count():
        try:
            victim("EXISTS", number)
            return "{%d}" % number
        except ReplyError as error:
            expect("the victim's refusal", str(error)[:5], "MOVED")


def values(prefix, count, size):
    return {f"{prefix}:{i}": random.randbytes(size) for i in range(count)}


def store(keys, *options):
    expect("SET", set(node.all(("SET", key, value, *options) for key, value in keys.items())), {b"OK"})


def expect_values(keys):
    found = node.all(("GET", key) for key in keys)
    wrong = [key for (key, value), got in zip(keys.items(), found) if got != value]
    expect(f"{len(wrong)} of {len(keys)} keys are missing or wrong", wrong, [])


def in_chunks(command, key, words):
    node.all((command, key, *words[i:i + 2000]) for i in range(0, len(words), 2000))


# ---- each of these writes keys that begin with `at`, yields, and checks them ----

def strings(at):
    keys = values(f"{at}:string", 20, 100000) | values("kept:anywhere", 30, 100000)
    store(keys)
    node.all([("APPEND", f"{at}:string:0", "end"), ("SETRANGE", f"{at}:string:1", 0, "begin"), ("DEL", f"{at}:string:2"),
              ("PEXPIRE", f"{at}:string:3", HOUR_MS)])
    keys[f"{at}:string:0"] += b"end"
    keys[f"{at}:string:1"] = b"begin" + keys[f"{at}:string:1"][5:]
    keys[f"{at}:string:2"] = None
    yield
    expect_values(keys)
    expect("the TTLs", [ms > 0 for ms in node.all(("PTTL", f"{at}:string:{i}") for i in (3, 4))], [True, False])


def large_collections(at):
    members = [b"%06d" % i for i in range(MEMBERS)]
    twice = [word for member in members for word in (member, member)]
    for command, name, words in ("RPUSH", "list", members), ("SADD", "set", members), ("HSET", "hash", twice), \
                                ("ZADD", "sorted", twice):
        in_chunks(command, f"{at}:{name}", words)
    node.all([("LPOP", f"{at}:list"), ("SREM", f"{at}:set", members[0]), ("HDEL", f"{at}:hash", members[0]),
              ("ZPOPMIN", f"{at}:sorted")])
    yield
    expect("the list", node("LRANGE", f"{at}:list", 0, -1), members[1:])
    expect("the set", sorted(node("SMEMBERS", f"{at}:set")), members[1:])
    expect("the hash", sorted(node("HVALS", f"{at}:hash")), members[1:])
    expect("the sorted set", node("ZRANGE", f"{at}:sorted", 0, -1), members[1:])


def stream(at):
    key = f"{at}:stream"
    node.all(("XADD", key, f"{i}-0", "job", i) for i in range(1, 301))
    node.all([("XGROUP", "CREATE", key, "workers", 0), ("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 5, "STREAMS", key, ">"),
              ("XACK", key, "workers", "1-0"), ("XCLAIM", key, "workers", "bob", 0, "2-0"), ("XDEL", key, "300-0")])
    yield
    expect("the entries", node("XRANGE", key, "-", "+"), [[b"%d-0" % i, [b"job", b"%d" % i]] for i in range(1, 300)])
    expect("the pending ones", node("XPENDING", key, "workers"), [4, b"2-0", b"5-0", [[b"ann", b"3"], [b"bob", b"1"]]])
    expect("the next one", node("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 1, "STREAMS", key, ">")[0][1][0][0], b"6-0")


def fields_with_ttls(at):
    key = f"{at}:fields"
    node.all([("HSET", key, "long", 1, "short", 2, "lasting", 3), ("HPEXPIRE", key, HOUR_MS, "FIELDS", 2, "long", "lasting"),
              ("HPERSIST", key, "FIELDS", 1, "lasting"), ("HPEXPIRE", key, 1, "FIELDS", 1, "short")])
    yield
    long, short, lasting = node("HPTTL", key, "FIELDS", 3, "long", "short", "lasting")
    expect("the TTLs of the fields", [HOUR_MS // 2 < long < 2 * HOUR_MS, short, lasting], [True, -2, -1])


def filters(at):
    items = range(1000)
    node.all([("BF.RESERVE", f"{at}:bloom", 0.001, 100), ("BF.MADD", f"{at}:bloom", *items)])
    node.all(("QF.ADD", f"{at}:quotient", item) for item in [*items[:100], 7, 7])
    yield
    expect("the Bloom filter", set(node("BF.MEXISTS", f"{at}:bloom", *items)), {1})
    expect("the quotient filter", node("QF.COUNT", f"{at}:quotient", 7), 3)


def tags(at):
    red, green, blue = (values(f"{at}:{colour}", 5, 10) for colour in ("red", "green", "blue"))
    store(red, "TAGS", "red")
    store(green | blue, "TAGS", "green")
    node.all(("TAG", key, "blue") for key in blue)
    node("INVALIDATE", "TAG", "red")
    store({f"{at}:red:0": b"again"}, "TAGS", "red")
    yield
    expect_values(dict.fromkeys(red) | {f"{at}:red:0": b"again"} | green | blue)
    node("INVALIDATE", "TAG", "blue")
    expect_values(green | dict.fromkeys(blue))


def databases(at):
    def in_each(command):
        replies = [node.all([("SELECT", db), command(db)])[1] for db in (1, 2, 3, 15)]
        node("SELECT", 0)
        return replies

    in_each(lambda db: ("SET", f"{at}:same", db))
    node.all([("SELECT", 2), ("FLUSHDB",), ("SELECT", 3), ("SET", f"job:{at}", "waits"), ("SELECT", 0)])
    yield
    expect("the same name in each database", in_each(lambda db: ("GET", f"{at}:same")), [b"1", None, b"3", b"15"])
    expect("a database that is kept", in_each(lambda db: ("GET", f"job:{at}")), [None, None, b"waits", None])


def memcached(at):
    client, key = MemcachedClient(memcache_port), f"{at}:memcached"
    expect("set", client(f"set {key} 77 3600 2", "40"), b"STORED")
    expect("incr", client(f"incr {key} 2"), b"42")
    expect("append", client(f"append {key} 0 0 1", "!"), b"STORED")
    yield
    expect("get", client(f"get {key}"), f"VALUE {key} 77 3\r\n42!\r\nEND".encode())


# ---- the stories ----

def all_types():
    at = "kept:" + tag_of_victim()
    kinds = [kind(at) for kind in (databases, strings, large_collections, stream, fields_with_ttls, filters, tags, memcached)]
    for kind in kinds:
        next(kind)
    crash()
    for kind in kinds:
        next(kind, None)


def large_copies():
    """There are more pages than the nodes can hold twice."""
    page, sessions = random.randbytes(1 << 20), {}
    for turn in range(6):
        store({f"page:{turn}:{i}": page for i in range(20)})
        store(new := values(f"kept:{turn}", 50, 100) | values(f"kept:large:{turn}", 1, 1 << 20))
        sessions |= new
    eventually("pages are copied", lambda: total("cluster_standby_kept") >= 30)
    expect("heirs that were struck out", total("cluster_standby_struck_out"), 0)
    crash()
    expect_values(sessions)


def set_forward_timeout(ms):
    for each in nodes:
        each("CONFIG", "SET", "cluster-forward-timeout", ms)


def drop_tags(numbers):
    for first in numbers[::100]:
        def is_dropped():
            try:
                return node("INVALIDATE", "TAG", *(f"tag:{i}" for i in range(first, first + 100)))
            except ReplyError as error:
                expect("the refusal of INVALIDATE", str(error)[:11], "CLUSTERDOWN")
                return False

        eventually("tags are dropped", is_dropped)


def many_tags():
    """A store can remember 4,096 groups. More are dropped before the crash, and others while the heir takes over."""
    others, tagged = values("kept:plain", 500, 100), values("kept:tagged", 500, 100)
    dropped = {f"kept:dropped:{i}": f"tag:{i}" for i in range(0, 5000, 25)}
    store(others)
    store(tagged, "TAGS", "stays")
    node.all(("SET", key, "old", "TAGS", tag) for key, tag in dropped.items())
    set_forward_timeout(2000)  # a node remembers each group three times as long
    drop_tags(range(4200))
    crash()
    drop_tags(range(4200, 5000))
    set_forward_timeout(60000)
    expect_values(others | tagged | dict.fromkeys(dropped))


def full_nodes():
    page, pages, sessions = random.randbytes(4000), itertools.count(), {}

    def add_pages():
        store({f"page:{next(pages)}": page for _ in range(1000)})

    while not all(int(each.info()["evicted_keys"]) for each in nodes):
        add_pages()
    for turn in range(8):
        store(new := values(f"kept:{turn}", 1000, 1000))
        sessions |= new
        add_pages()
    crash()
    expect_values(sessions)
    for turn in range(8):
        add_pages()
    expect_values(sessions)


def fill_nodes():
    page, pages = random.randbytes(4000), itertools.count()
    while not all(int(each.info()["evicted_keys"]) for each in nodes):
        store({f"page:{next(pages)}": page for _ in range(1000)})


def push_until(over, port, queues):
    """Adds one job to each queue in each round, and returns the number of rounds. Each reply must be exact."""
    client, listener = Node(port), Node(port)
    client("CLIENT", "TRACKING", "ON", "REDIRECT", listener("CLIENT", "ID"))
    push_both = "redis.call('RPUSH', KEYS[1], 'job') return redis.call('RPUSH', KEYS[2], 'job')"
    for turn in itertools.count(1):
        commands = [("EVAL", push_both, 2, *queues[:2]), *(("RPUSH", queue, "job") for queue in queues[2:])]
        expect(f"the lengths of the queues in round {turn}", set(client.all(commands)), {QUEUE_LENGTH + turn})
        client.all([("GET", f"page:{turn}"), ("SET", f"page:{turn}", "x" * 4000)])
        if over.is_set():
            return turn


def has_fourth_node_joined():
    return (all(int(each.info()["cluster_granules_held"]) <= QUOTA_OF_FOUR for each in nodes) and
            total("cluster_granules_moving") == 0)


def busy_join():
    """Prints a line when a fourth node should join. Requests then meet the queues at the moment of their arrival."""
    shares, over = [[f"kept:{writer}:{i}" for i in range(300)] for writer in range(6)], threading.Event()
    node.all(("RPUSH", queue, *["job"] * QUEUE_LENGTH) for share in shares for queue in share)
    fill_nodes()
    with concurrent.futures.ThreadPoolExecutor(len(shares)) as pool:
        writers = [pool.submit(push_until, over, ports[i % len(ports)], share) for i, share in enumerate(shares)]
        print("busy", flush=True)
        try:
            eventually("the new node has its keys", has_fourth_node_joined)
        finally:
            over.set()
    crash()
    for share, writer in zip(shares, writers):
        lengths = node.all(("LLEN", queue) for queue in share)
        expect("the lengths of the queues after the crash", set(lengths), {QUEUE_LENGTH + writer.result()})


victim_pid, memcache_port, victim_port, *ports = map(int, sys.argv[2:])
nodes = [Node(port) for port in ports]
node, victim = nodes[0], Node(victim_port)
random.seed(1)
wait_for_protection()
{story.__name__: story for story in (all_types, large_copies, many_tags, full_nodes, busy_join)}[sys.argv[1]]()
