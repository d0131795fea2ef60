#!/usr/bin/env python3
"""faulty.py PORT:TARGET... - forwards unencrypted links between nodes, and corrupts the frames that ask for it.

A frame asks by a word in one of its values. Each word works once:

    !late...   the frame arrives after its deadline, so the node does not execute it
    !cut...    the node executes the frame, but the link breaks instead of bringing the answer

The program prints "ready" when all ports are open."""
import asyncio
import contextlib
import re
import struct
import sys

LENGTH_BYTES, TIME_AT, LATE_MS = 4, 12, 10**7  # see protocol/peer.h
KIND_AT, LOCK = 4, 56  # a LOCK has copies of the values
used = set()


def asks_for(fault, frame):
    words = set(re.findall(b"!" + fault + rb"\w*", frame)) - used
    used.update(words)
    return bool(words)


class Link:
    def __init__(self):
        self.breaks = False

    def corrupt(self, frame):
        if frame[KIND_AT] == LOCK:
            return frame
        self.breaks |= asks_for(b"cut", frame)
        if asks_for(b"late", frame):
            (deadline,) = struct.unpack_from("<I", frame, TIME_AT)
            struct.pack_into("<I", frame, TIME_AT, (deadline - LATE_MS) % 2**32)
        return frame

    async def pass_requests(self, source, to):
        rest = bytearray()
        while data := await source.read(1 << 20):
            rest += data
            frames = bytearray()
            while len(rest) >= LENGTH_BYTES and len(rest) >= (size := LENGTH_BYTES + struct.unpack_from("<I", rest)[0]):
                frames += self.corrupt(rest[:size])
                del rest[:size]
            to.write(frames)

    async def pass_answers(self, source, to):
        while (data := await source.read(1 << 20)) and not self.breaks:
            to.write(data)


async def until_closed(passing, to):
    with contextlib.suppress(OSError):
        await passing
    to.close()


def to_port(port):
    async def accept(source, to):
        try:
            other_source, other = await asyncio.open_connection("127.0.0.1", port)
        except OSError:
            to.close()
            return
        link = Link()
        await asyncio.gather(
            until_closed(link.pass_requests(source, other), other), until_closed(link.pass_answers(other_source, to), to)
        )

    return accept


async def main():
    for ports in sys.argv[1:]:
        port, target = map(int, ports.split(":"))
        await asyncio.start_server(to_port(target), "127.0.0.1", port)
    print("ready", flush=True)
    await asyncio.Event().wait()


asyncio.run(main())
