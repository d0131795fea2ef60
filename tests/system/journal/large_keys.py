#!/usr/bin/env python3
"""large_keys.py - the clients of restore.bats.

    make PORT MEMCACHE-PORT            stores a key of each type with more than 1 MB, some with more than 4 MB
    compare PORT PORT                  fails unless clients see the same keys at both nodes
    disturb PORT HOW CORRAL FILE       restores a list `queue` of 1000 jobs, and disturbs this half way
    repeat PORT REQUEST                sends the request with 24 MB of random values in all
    peak COMMAND...                    prints how many MB the command needs for its data
    reads COMMAND...                   prints how many bytes the command reads"""
import binascii
import ctypes
import os
import re
import select
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402

FAR = 4102444800  # the year 2100
PR_SET_THP_DISABLE = 41


def make(port, memcache_port):
    ask, members = Client(port), [os.urandom(4000) for _ in range(1200)] + [b"", b"7", b"-12345678901"]
    scores = ["-inf", "inf", 0.1, 1e300, -1 / 3, 2 ** 53]
    ask("RPUSH", "list", *members)
    for name in "a{tag}b", "a{}b{", "k" * 32767:
        ask("RPUSH", name, *members[-300:])
    ask("SADD", "set", *members[-300:])
    ask("ZADD", "sorted", *(word for i, member in enumerate(members[-300:]) for word in (scores[i % len(scores)], member)))
    ask("HSET", "hash", *(word for i, member in enumerate(members) for word in (i, member)))
    ask("HEXPIREAT", "hash", FAR, "FIELDS", 400, *range(0, 1200, 3))
    ask.pipeline(("XADD", "stream", f"{i + 1}-{i % 3}", f"field{i // 7}", member, "n", i) for i, member in enumerate(members))
    ask.pipeline(request.split() for request in (
        "XGROUP CREATE stream busy 0", "XGROUP CREATE stream new $", "XGROUP CREATECONSUMER stream new idle",
        "XREADGROUP GROUP busy anna COUNT 30 STREAMS stream >", "XREADGROUP GROUP busy bob COUNT 30 STREAMS stream >",
        "XACK stream busy 4-0", "XCLAIM stream busy carl 0 7-0 RETRYCOUNT 9 TIME 1000", "XNACK stream busy FAIL IDS 2 13-0 10-0",
        "XDEL stream 16-0 1201-0", "XTRIM stream MINID 3", "XSETID stream 9999-1",
        "BF.RESERVE bloom 0.001 700000", "BF.MADD bloom " + " ".join(map(str, range(0, 2000, 2)))))
    assert MemcachedClient(memcache_port)("set string 7 0 4500001", os.urandom(4500001)) == b"STORED"
    ask.pipeline(("TAG", key, "red") for key in ("list", "string", "stream"))
    ask.pipeline(("EXPIREAT", key, FAR) for key in ("set", "string", "bloom"))


def look_at_stream(ask, key):
    info = ask("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    info = {name: value for name, value in zip(info[::2], info[1::2]) if not name.startswith(b"radix")}
    for group in info[b"groups"]:
        consumers = group[group.index(b"consumers") + 1]
        consumers[:] = [(consumer[1], consumer[-1]) for consumer in consumers]  # without the time of their last request
    return info


def look(ask, key):
    kind, expires = ask.pipeline([("TYPE", key), ("EXPIRETIME", key)])
    if kind == b"hash":
        fields = sorted(ask("HKEYS", key))
        times = ask("HEXPIRETIME", key, "FIELDS", len(fields), *fields)
        value = fields, ask("HMGET", key, *fields), [round(at / 100) if at > 0 else at for at in times]
    elif kind == b"set":
        value = sorted(ask("SMEMBERS", key))
    elif kind == b"stream":
        value = look_at_stream(ask, key)
    elif key == b"bloom":
        value = ask("BF.INFO", key), ask("BF.MEXISTS", key, *range(2000))
    else:
        value = ask(*{b"string": ("CORRAL", "DUMP", key), b"list": ("LRANGE", key, 0, -1),
                      b"zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])
    return kind, round(expires / 100) if expires > 0 else expires, value


def compare(*ports):
    first, second = map(Client, ports)
    for db in range(4):
        first("SELECT", db), second("SELECT", db)
        keys = set(first("KEYS", "*"))
        assert keys == set(second("KEYS", "*")), (db, sorted(keys ^ set(second("KEYS", "*")))[:9])
        for key in keys:
            assert look(first, key) == look(second, key), (db, key[:50])


def relay(listener, port, tool, half_way):
    """Passes the tool's connections on to the node. If half_way() returns true, the connection is cut."""
    passed, others = 0, {}
    while tool.poll() is None:
        for ready in select.select([listener, *others], [], [], 0.01)[0]:
            if ready is listener:
                inner, outer = listener.accept()[0], socket.create_connection(("127.0.0.1", int(port)))
                others = {inner: outer, outer: inner}
                break
            try:
                data = ready.recv(65536)
                before, passed = passed, passed + len(data)
                if not data or (before < 500000 <= passed and half_way()):
                    raise ConnectionError
                others[ready].sendall(data)
            except ConnectionError:
                for end in others:
                    end.close()
                others = {}
                break
    assert passed >= 500000


def disturb(port, how, corral, file):
    ask, listener = Client(port), socket.create_server(("127.0.0.1", 0))
    ask("FLUSHALL")
    tool = subprocess.Popen([corral, "-p", str(listener.getsockname()[1]), "restore", file, "--show-keys=*"],
                            stderr=subprocess.PIPE)

    def half_way():
        [temporary] = ask("KEYS", "*")
        assert temporary != b"queue" and binascii.crc_hqx(temporary, 0) % 16384 == binascii.crc_hqx(b"queue", 0) % 16384
        if how == "evict":
            ask("DEL", temporary)
        elif how == "create":
            ask("RPUSH", "queue", "newer")
        elif how in ("terminate", "kill"):
            tool.send_signal(signal.SIGKILL if how == "kill" else signal.SIGTERM)
        return how == "disconnect"

    relay(listener, port, tool, half_way)
    errors, keys = tool.stderr.read(), ask("KEYS", "*")
    assert tool.returncode == {"none": 0, "terminate": -signal.SIGTERM, "kill": -signal.SIGKILL}.get(how, 1), (how, errors)
    assert ask("LLEN", "queue") == {"none": 1000, "create": 1}.get(how, 0), how
    assert (b'"queue"' in errors) == (how in ("evict", "disconnect", "create")), (how, errors)
    if how == "kill":
        assert 0 < ask("TTL", *keys) <= 60
    else:
        assert set(keys) <= {b"queue"} and ask("TTL", "queue") < 0, (how, keys)


def repeat(port, request):
    Client(port).pipeline((*request.replace("%d", str(i)).split(), os.urandom(20000)) for i in range(1200))


def peak(*command):
    """Leaves out what depends on the machine: the pages of the program and its libraries, and the rounding to huge pages.

    ru_maxrss includes both, and even the memory of this process."""
    assert ctypes.CDLL(None).prctl(PR_SET_THP_DISABLE, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
    tool, peaks_kb = subprocess.Popen(command, stdout=subprocess.DEVNULL), []
    while tool.poll() is None:
        kb = dict(re.findall(r"(\w+):\s+(\d+) kB", Path(f"/proc/{tool.pid}/status").read_text()))
        if kb:  # a process that is ending has no memory
            peaks_kb.append(int(kb["VmHWM"]) - int(kb["RssFile"]) - int(kb["RssShmem"]))
        time.sleep(0.001)
    assert tool.returncode == 0
    print(max(peaks_kb, default=0) >> 10)


def bytes_read():
    """The kernel includes the children that have ended."""
    with open("/proc/self/io") as file:
        return int(file.readline().split()[1])


def bytes_read_by(*command):
    before = bytes_read()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return bytes_read() - before


def reads(program, *arguments):
    """Leaves out what the program reads to start, because the thread sanitizer reads 700 KB then."""
    print(bytes_read_by(program, *arguments) - bytes_read_by(program, "--version"))


{"make": make, "compare": compare, "disturb": disturb, "repeat": repeat, "peak": peak, "reads": reads}[sys.argv[1]](*sys.argv[2:])
