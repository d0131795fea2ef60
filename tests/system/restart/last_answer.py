"""Sends one request after the other over many connections while the node stops. Each request must get a reply. A
connection may end only before the next request.

last_answer.py PORT

Prints "begins", and ends when all connections have ended."""

import select
import socket
import sys
import threading
import time

QUIET_S = 0.1  # half of the time after which a stopping node closes a connection without a request
lost = []


def has_ended(link):
    return bool(select.select([link], [], [], 0)[0])  # no request was sent, so only the end of the connection can arrive


def ask_on(link, begun):
    link.settimeout(60)
    while True:
        looked = time.monotonic()
        if has_ended(link):
            return
        quiet = time.monotonic() - looked
        try:
            link.sendall(b"PING\r\n")
            quiet = time.monotonic() - looked  # the pause may also come just before the system call
            answer = link.recv(100)
        except OSError as error:
            answer = repr(error)
        if answer != b"+PONG\r\n":
            if quiet < QUIET_S:  # otherwise, this program was paused before it could send its request
                lost.append(answer)
            return
        begun.set()


threads = []
for _ in range(20):
    begun = threading.Event()
    link = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    threads.append(threading.Thread(target=ask_on, args=(link, begun)))
    threads[-1].start()
    begun.wait()
print("begins", flush=True)
for thread in threads:
    thread.join()
print(lost)
sys.exit(bool(lost))
