#!/usr/bin/env python3
"""removed_bytes.py - removes and overwrites marked bytes in every type and size, and searches for them in all files that
a node writes afterwards, and in DUMP. Each byte that is going to be removed is a tilde.

    removed_bytes.py backup|journal|save-file|aside"""
import random
import struct
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.servers import BIN, Cluster, Corral  # noqa: E402
from lib.waiting import until  # noqa: E402

# The number of members, and their greatest length: small collections, those near 2 KB, large ones, and those over 1 MB.
SIZES = [(6, 20), (16, 60), (40, 60), (60, 300), (400, 40), (30, 6000), (3, 700_000), (150, 12_000)]
rng = random.Random(1)


def word(i, longest, is_gone):
    return b"%d" % i + (b"~" if is_gone else b"=") * rng.randint(max(4, longest // 2) if longest > 1000 else 4, longest)


def members(count, longest):
    """Returns all members and the marked ones. At least one stays."""
    every = [word(i, longest, i != 1 and rng.random() < 0.45) for i in range(count)]
    return every, [member for member in every if b"~" in member]


def hashes(key, count, longest):
    every, gone = members(count, longest)
    yield from (("HSET", key, member[:40], member) for member in every)
    for i, member in enumerate(gone):
        yield [("HDEL", key, member[:40]), ("HGETDEL", key, "FIELDS", 1, member[:40])][i % 2]
    for i in range(min(count, 40)):  # the new value has the place of the old one if it is only a little shorter
        length = rng.randint(20, 60)
        yield "HSET", key, i, b"~" * length
        yield "HSET", key, i, b"=" * (length - rng.randint(4, 19))


def timed_hashes(key, count, longest):
    every, gone = members(count, longest)
    yield from (("HSETEX", key, "EX", 9999, "FIELDS", 1, member[:40], member) for member in every)
    yield from (("HPEXPIRE", key, 0, "FIELDS", 1, member[:40]) for member in gone)


def sets(key, count, longest):
    every, gone = members(count, longest)
    yield "SADD", key, *every
    yield from (("SREM", key, member) for member in gone)
    yield from (("SADD", key, b"new%d" % i) for i in range(count // 8))


def sorted_sets(key, count, longest):
    every, gone = members(count, longest)
    yield from (("ZADD", key, -i - 1 if member in gone else i, member) for i, member in enumerate(every))
    yield from (("ZREM", key, member) for member in gone[::3])
    yield "ZPOPMIN", key, len(gone) // 3
    yield "ZREMRANGEBYSCORE", key, "-inf", -1


def places(key, count, longest):
    every, gone = members(count, longest)
    yield from (("GEOADD", key, i / 10, i / 10, member) for i, member in enumerate(every))
    yield from (("ZREM", key, member) for member in gone)


def lists(key, count, longest):
    every, gone = members(count, longest)
    ends = [word(i, min(longest, 3000), True) for i in range(count // 4 + 1)]
    yield "RPUSH", key, *ends, *every, *ends
    yield from (("LINSERT", key, "BEFORE", every[1], member) for member in ends)
    yield "LPOP", key, len(ends) // 2
    yield "RPOP", key, len(ends) // 2
    yield "LTRIM", key, len(ends) - len(ends) // 2, len(ends) // 2 - len(ends) - 1
    yield from (("LREM", key, 0, member) for member in ends + gone)
    yield "LPUSH", key, b"~" * 50
    yield "LSET", key, 0, "short"


def streams(key, count, longest):
    every, gone = members(count, longest)
    yield from (("XADD", key, f"1-{i + 1}", "field", word(i, min(longest, 3000), True)) for i in range(count // 2))
    # The first entry of a chunk gives its field names to the chunk.
    yield from (("XADD", key, f"2-{i + 1}", member[:300], member) for i, member in enumerate(every))
    for group in "stays", "~~~~~~~~":
        yield "XGROUP", "CREATE", key, group, 0
        for consumer in "stays", "~" * 30, "~" * 9:
            yield "XREADGROUP", "GROUP", group, consumer, "COUNT", count // 3, "STREAMS", key, ">"
    yield "XTRIM", key, "MINID", 2
    yield from (("XDEL", key, f"2-{i + 1}") for i, member in enumerate(every) if member in gone)
    yield "XGROUP", "DESTROY", key, "~~~~~~~~"
    yield from (("XGROUP", "DELCONSUMER", key, "stays", consumer) for consumer in ("~" * 30, "~" * 9))
    yield "XGROUP", "CREATE", key, "new", 0
    yield "XREADGROUP", "GROUP", "new", "c", "COUNT", 3, "STREAMS", key, ">"


def strings(key, _, longest):
    yield "SET", key, b"~" * longest
    yield "APPEND", key, b"~" * longest
    yield "SET", key, b"=" * (2 * longest - 7)
    yield "APPEND", key, b"~" * 5
    yield "SETRANGE", key, 2 * longest - 7, b"=" * 5
    yield "SETRANGE", key, 2 * longest + 40, "behind a gap"
    yield "SET", key + ":shorter", b"~" * longest
    yield "SET", key + ":shorter", "="
    yield "SETBIT", key + ":shorter", 8 * longest, 1


def filters(key, count, _):
    yield "BF.RESERVE", key, 0.01, count
    yield "BF.MADD", key, *range(3 * count)  # it grows


def page(i, is_gone):
    note = (b"~" if is_gone else b"=") * 30
    return b'{"id":%d,"name":"user %d","note":"%s","roles":["reader","writer"]}' % (i, i * 7919, note) * 8


def fill(ask):
    """First, other keys leave marked bytes in the memory that the later keys get."""
    ask.pipeline(("SET", f"other:{i}", b"~" * rng.choice([50, 3000, 9000, 40_000, 300_000])) for i in range(200))
    ask("DEL", *(f"other:{i}" for i in range(200)))
    for kind in hashes, timed_hashes, sets, sorted_sets, places, lists, streams, strings, filters:
        for i, size in enumerate(SIZES):
            for request in kind(f"{kind.__name__}:{i}", *size):
                ask(*request)


def fill_compressed(ask):
    """The dictionary is made from values that are deleted afterwards."""
    ask("CONFIG", "SET", "pack", "yes")
    ask.pipeline(("SET", f"page:{i}", page(i, i % 2)) for i in range(8000))
    until("values are compressed", lambda: int(ask.info("memory")["packed_items"]) > 4000)
    ask("DEL", *(f"page:{i}" for i in range(1, 8000, 2)))


def let_fields_expire(ask):
    """The node needs a while to remove the expired fields of so many hashes. In some of them, all fields expire.

    Only the values are marked, because the journal records the later removal of a field by its name."""
    for i, (count, longest) in enumerate(SIZES[:6] * 20 + SIZES[6:]):
        values = [word(k, longest, k % 2 == 0 or i % 7 == 0) for k in range(count)]
        gone = [k for k, value in enumerate(values) if b"~" in value]
        ask("HSET", f"expiring_hashes:{i}", *(part for pair in enumerate(values) for part in pair))
        ask("HPEXPIRE", f"expiring_hashes:{i}", 1, "FIELDS", len(gone), *gone)
    time.sleep(0.002)


def keys(ask):
    return [key for key in ask("KEYS", "*s:*") if not key.startswith(b"expiring") or ask("HLEN", key) > 0]


def contents(ask):
    reads = {b"hash": ("HGETALL",), b"set": ("SMEMBERS",), b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"list": ("LRANGE", 0, -1),
             b"stream": ("XRANGE", "-", "+"), b"string": ("GET",), b"MBbloom--": ("BF.INFO",)}
    found = {}
    for key in keys(ask):
        command, *rest = reads[kind := ask("TYPE", key)]
        reply = ask(command, key, *rest)
        found[key] = sorted(reply) if kind in (b"hash", b"set") else reply
    return found


def parts_of(data):
    """Yields the contents of each frame (frame_file.h) or chunk (saved.h), whether they are compressed, and begin a stream."""
    has_frames = data.startswith(b"CORRALJ")
    at = 40 if has_frames else 96
    while at < len(data):
        kind, size = struct.unpack_from("<7xBQ", data, at) if has_frames else struct.unpack_from("<8xQ4xI", data, at)[::-1]
        at += (32 if has_frames else 24) + size
        yield data[at - size:at], kind & (128 if has_frames else 256), not has_frames or kind & 64


def plain_bytes(path):
    plain, streams = [], []
    for contents, is_compressed, begins in parts_of(path.read_bytes()):
        if is_compressed and begins:
            streams.append([])
        (streams[-1] if is_compressed else plain).append(contents)
    ended = b"".join(b"".join(stream) + b"\1\0\0" for stream in streams)  # an empty last block
    return b"".join(plain) + (ended and subprocess.run(["zstd", "-d"], input=ended, check=True, stdout=subprocess.PIPE).stdout)


def search(what, data, is_complete=True):
    at = data.find(b"~~~~")
    assert at < 0, f"{what} has removed bytes: {data[max(0, at - 60):at + 40]}"
    assert not is_complete or data.count(b"====") > 100_000, f"{what} cannot be searched"


def rewrite(ask):
    until("no rewrite runs", lambda: ask.info()["aof_rewrite_in_progress"] == "0")
    before = ask.info()["aof_rewrites"]
    ask("BGREWRITEAOF")
    until("the rewrite has begun", lambda: ask.info()["aof_rewrites"] != before)
    until("the rewrite has ended", lambda: ask.info()["aof_rewrite_in_progress"] == "0")


def search_dumps(ask):
    for key in keys(ask):
        cursor = 0
        if not key.startswith(b"filters"):
            search(f"DUMP {key}", ask("DUMP", key), is_complete=False)
        while key.startswith(b"filters") and (part := ask("BF.SCANDUMP", key, cursor))[0] != 0:
            search(f"BF.SCANDUMP {key}", part[1], is_complete=False)
            cursor = part[0]


def check_backup(node, ask):
    path = node.directory / "nightly"
    subprocess.run([BIN + "/corral", "-p", str(node.port), "backup", path], check=True, stdout=subprocess.DEVNULL)
    search("the backup", plain_bytes(path))
    search_dumps(ask)


def check_journal(node, ask):
    """A journal has all changes since its last rewrite. RENAME adds a whole key to it, also one of over 1 MB."""
    rewrite(ask)
    for key in keys(ask):
        ask("RENAME", key, "other")
        ask("RENAME", "other", key)
    assert node.stop() == 0
    search("the journal", plain_bytes(node.directory / "journal.corral"))
    node.start()


def check_save_file(node, _):
    assert node.stop() == 0
    search("the save file", plain_bytes(node.directory / "items"))
    node.start()


def main(file):
    check, *options = {"backup": (check_backup,), "journal": (check_journal, "--appendonly", "yes", "--appendfsync", "no"),
                       "save-file": (check_save_file, "--save-file", "items")}[file]
    with Corral("--keep", "*", "--maxmemory", "256mb", *options) as node:
        ask = Client(node.port)
        fill(ask)
        fill_compressed(ask)
        let_fields_expire(ask)
        before = contents(ask)
        check(node, ask)
        assert contents(Client(node.port)) == before


def check_aside_files():
    """Without a save-file, the nodes set all kept keys aside when they stop together."""
    with Cluster(2, "--keep", "*", "--maxmemory", "256mb", "--cluster-drain-timeout", 0) as cluster:
        ask = Client(cluster.port)
        fill(ask)
        let_fields_expire(ask)
        assert [node.stop() for node in cluster.nodes] == [0, 0]
        files = [path for node in cluster.nodes for path in node.directory.glob("state.aside/*.corral")]
        assert len(files) == 2, files
        search("an aside file", b"".join(map(plain_bytes, files)))


if sys.argv[1] == "aside":
    check_aside_files()
else:
    main(sys.argv[1])
