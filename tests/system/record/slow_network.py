"""slow_network.py PORT SERVER-PORT: a proxy that passes on only the first reply of a connection after MONITOR."""
import contextlib
import select
import socket
import sys
import threading


def relay(client):
    with client, socket.create_connection(('127.0.0.1', int(sys.argv[2]))) as server, contextlib.suppress(OSError):
        sources, monitors = [client, server], False
        while True:
            source = select.select(sources, [], [])[0][0]
            data = source.recv(65536)
            if not data:
                return
            (server if source is client else client).sendall(data)
            if monitors and source is server:
                sources = [client]
            monitors |= source is client and b'MONITOR' in data


with socket.create_server(('127.0.0.1', int(sys.argv[1]))) as listener:
    while True:
        threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
