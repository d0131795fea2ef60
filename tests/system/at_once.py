#!/usr/bin/env python3
"""at_once.py PORT MEMCACHE_PORT PID - many clients send requests at the same moment. Each must get its own replies.

The node is paused while they send. So when it continues, it finds all requests at once, and reads and answers them
together."""
import os
import signal
import socket
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.resp import encode  # noqa: E402

port, memcache_port, node = (int(word) for word in sys.argv[1:])


def connect(to=port, window=None):
    client = socket.socket()
    if window:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
    client.settimeout(60)
    client.connect(("127.0.0.1", to))
    return client


def is_stopped():
    with open(f"/proc/{node}/stat") as stat:
        return stat.read().rsplit(")", 1)[1].split()[0] == "T"


def ask_at_once(requests):
    os.kill(node, signal.SIGSTOP)
    while not is_stopped():
        pass
    for client, request in requests:
        client.sendall(request)
    os.kill(node, signal.SIGCONT)


def hear(client, expected):
    """Checks that exactly these bytes arrive. If `expected` is a list that ends with None, the connection must end
    after them."""
    ends = expected[-1:] == [None] if isinstance(expected, list) else False
    expected = expected[0] if ends else expected
    heard = bytearray()
    while len(heard) < len(expected) or ends:
        piece = client.recv(min(max(len(expected) - len(heard), 1), 65536))
        heard += piece
        if not piece:
            assert ends, f"closed after {heard[-200:]!r}, instead of {expected[:200]!r}"
            break
    assert heard == expected, f"{heard[:200]!r} instead of {expected[:200]!r}"


def bulk(text):
    return b"$%d\r\n%s\r\n" % (len(text), text)  # raw RESP: the exact bytes of a reply


def each_hears_its_own():
    crowd = [connect() for _ in range(50)]
    lines = [connect(memcache_port) for _ in range(10)]
    subscriber, speaker, quitter, half, broken, queue, mute = (connect() for _ in range(7))

    subscriber.sendall(encode(b"SUBSCRIBE", b"news"))
    hear(subscriber, b"*3\r\n" + bulk(b"subscribe") + bulk(b"news") + b":1\r\n")
    for turn in range(20):
        value = [b"%d of turn %d" % (i, turn) for i in range(50)]
        special = [(half, encode(b"ECHO", b"a whole one") + encode(b"ECHO", b"the other half")[:-9]),
                   (subscriber, encode(b"PING")),
                   (speaker, encode(b"PUBLISH", b"news", b"something")),
                   (mute, encode(b"CLIENT", b"REPLY", b"SKIP") + encode(b"PING") + encode(b"ECHO", b"heard")),
                   (queue, encode(b"MULTI") + encode(b"SET", b"q", b"1") + encode(b"EXEC"))]
        ask_at_once([(c, encode(b"SET", b"k%d" % i, value[i])) for i, c in enumerate(crowd)] +
                    [(c, b"set m%d 0 0 5\r\nvalue\r\n" % i) for i, c in enumerate(lines)])
        for client in crowd:
            hear(client, b"+OK\r\n")
        for client in lines:
            hear(client, b"STORED\r\n")
        ask_at_once([(c, encode(b"GET", b"k%d" % i)) for i, c in enumerate(crowd[:25])] + special +
                    [(c, b"get m%d\r\n" % i) for i, c in enumerate(lines)] +
                    [(c, encode(b"GET", b"k%d" % i) * 3) for i, c in enumerate(crowd) if i >= 25])
        for i, client in enumerate(crowd):
            hear(client, bulk(value[i]) * (1 if i < 25 else 3))
        for i, client in enumerate(lines):
            hear(client, b"VALUE m%d 0 5\r\nvalue\r\nEND\r\n" % i)
        hear(speaker, b":1\r\n")
        heard = b""
        pong, news = b"*2\r\n" + bulk(b"pong") + bulk(b""), encode(b"message", b"news", b"something")
        while len(heard) < len(pong + news):
            heard += subscriber.recv(1000)
        assert heard in (pong + news, news + pong), heard
        hear(mute, bulk(b"heard"))
        hear(queue, b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
        hear(half, bulk(b"a whole one"))
        half.sendall(encode(b"ECHO", b"the other half")[-9:])
        hear(half, bulk(b"the other half"))
    ask_at_once([(c, encode(b"PING")) for c in crowd] + [(quitter, encode(b"PING") + encode(b"QUIT")),
                                                         (broken, encode(b"PING") + b"*1\r\nPING\r\n")])
    for client in crowd:
        hear(client, b"+PONG\r\n")
    hear(quitter, [b"+PONG\r\n+OK\r\n", None])
    hear(broken, [b"+PONG\r\n-ERR Protocol error: expected '$', got 'P'\r\n", None])


def one_reads_late():
    """The socket of the late client is full, so it accepts only a part of a reply, or nothing."""
    quick, late, operator = [connect() for _ in range(3)], connect(window=4096), connect()
    values = [bytes([65 + i]) * (3000 + 100 * i) for i in range(9)]
    expected = []

    for i, value in enumerate(values):
        operator.sendall(encode(b"SET", b"v%d" % i, value))
        hear(operator, b"+OK\r\n")
    late.sendall(encode(b"CLIENT", b"SETNAME", b"late"))
    hear(late, b"+OK\r\n")
    while not waits(operator):
        for i, value in enumerate(values):
            ask_at_once([(client, encode(b"GET", b"v%d" % i)) for client in quick + [late]])
            for client in quick:
                hear(client, bulk(value))
            expected.append(bulk(value))
    hear(late, b"".join(expected))
    late.sendall(encode(b"PING"))
    hear(late, b"+PONG\r\n")


def waits(operator):
    """Returns true if the node keeps replies for `late`."""
    operator.sendall(encode(b"CLIENT", b"LIST"))
    heard = operator.recv(100000)
    while not heard.endswith(b"\n\r\n"):
        heard += operator.recv(100000)
    return any(b" name=late " in line and b" omem=0 " not in line for line in heard.split(b"\n"))


def a_read_ends_with_a_request():
    """The node reads 16 KiB at once. After exactly this length, it has to look for more, which is another request or
    the end."""
    others, goes_on, ends = [connect() for _ in range(3)], connect(), connect()
    exact = encode(b"SET", b"exact", b"x" * 16384)
    exact = encode(b"SET", b"exact", b"x" * (2 * 16384 - len(exact)))

    assert len(exact) == 16384
    ask_at_once([(goes_on, exact + encode(b"PING")), (ends, exact)] + [(c, encode(b"PING")) for c in others])
    hear(goes_on, b"+OK\r\n+PONG\r\n")
    hear(ends, b"+OK\r\n")
    os.kill(node, signal.SIGSTOP)
    ends.sendall(exact)
    ends.shutdown(socket.SHUT_WR)
    ask_at_once([(c, encode(b"PING")) for c in others])
    hear(ends, [b"+OK\r\n", None])
    for client in others:
        hear(client, b"+PONG\r\n" * 2)


def who_answers_several_times_harms_nobody():
    """Each of the large values ends a read, and gets its reply before the node reads again."""
    writers, others = [connect() for _ in range(8)], [connect() for _ in range(8)]
    gone = connect()

    for turn in range(30):
        writes = b"".join(encode(b"SET", b"large%d" % i, b"%d" % i * 20000) for i in range(6))
        ask_at_once([pair for i in range(8)
                     for pair in ((writers[i], writes), (others[i], encode(b"ECHO", b"%d of turn %d" % (i, turn))))])
        for i in range(8):
            hear(writers[i], b"+OK\r\n" * 6)
            hear(others[i], bulk(b"%d of turn %d" % (i, turn)))
        gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # this closes the connection with a reset
        gone.sendall(encode(b"SET", b"large", b"x" * 20000) + encode(b"GET", b"large5"))
        gone.close()
        gone = connect()


each_hears_its_own()
who_answers_several_times_harms_nobody()
a_read_ends_with_a_request()
one_reads_late()
