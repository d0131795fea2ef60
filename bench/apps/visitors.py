"""visitors.py - sends visits to a web server at their times, over HTTP or FastCGI."""
import asyncio
import itertools
import re
import struct
import time
from collections import Counter

from results import Page
from rows import Row
from stack import WebServer
from workload import MACHINES, Visit

TIMEOUT_S = 30
BURST_AHEAD_S = 0.1
FCGI_BEGIN_REQUEST, FCGI_PARAMS, FCGI_STDIN = 1, 4, 5
FCGI_HEADER = struct.Struct(">BBHHBx")  # version, type, request, size, padding

visit_ids = itertools.count()


async def exchange(port: int, request: bytes) -> bytes:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(request)
        return await reader.read()
    finally:
        writer.close()


async def get_http(server: WebServer, path: str, headers: dict[str, object]) -> bytes:
    lines = [f"GET {path} HTTP/1.0", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    port = server.ports[int(str(headers["Machine"])) % len(server.ports)]
    return await exchange(port, "\r\n".join(lines).encode())


async def get_fastcgi(server: WebServer, path: str, headers: dict[str, object]) -> bytes:
    variables = {"SCRIPT_FILENAME": str(server.source), "REQUEST_METHOD": "GET", "REQUEST_URI": path,
                 **{"HTTP_" + name.upper(): str(value) for name, value in headers.items()}}
    parameters = b"".join(struct.pack(">BI", len(name), len(value.encode()) | 1 << 31) + (name + value).encode()
                          for name, value in variables.items())
    records = (FCGI_BEGIN_REQUEST, b"\0\1" + bytes(6)), (FCGI_PARAMS, parameters), (FCGI_PARAMS, b""), (FCGI_STDIN, b"")
    rest = await exchange(server.port, b"".join(FCGI_HEADER.pack(1, kind, 1, len(body), 0) + body for kind, body in records))
    response = b""
    while len(rest) >= FCGI_HEADER.size:
        size, padding = FCGI_HEADER.unpack_from(rest)[3:]
        response += rest[FCGI_HEADER.size:][:size]
        rest = rest[FCGI_HEADER.size + size + padding:]
    return response


async def play(server: WebServer, row: Row, visits: list[Visit], articles: range, start: float) -> list[Page]:
    get = get_fastcgi if server.source.suffix == ".php" else get_http
    saved_versions: Counter[int] = Counter()

    async def send(visit: Visit, machine: int) -> Page:
        page, due = Page(visit, next(visit_ids)), start + visit.at
        await asyncio.sleep(due - BURST_AHEAD_S * visit.is_in_burst - time.time())
        began, expected = max(time.time(), due), saved_versions[visit.article]
        page.log_position = server.database.query_log.stat().st_size
        headers = {"Host": "127.0.0.1", "Visit": page.id, "Seconds": visit.query_s, "Ttl": visit.ttl_s, "Start": due,
                   "Machine": machine}
        try:
            path = f"/{visit.view or row.view}/{row.section}/{articles[visit.article]}"
            response = await asyncio.wait_for(get(server, path, headers), TIMEOUT_S)
        except (OSError, asyncio.TimeoutError) as error:
            response = repr(error).encode()
        page.ms, page.lag_ms = round(1000 * (time.time() - began)), round(1000 * (began - due))
        if (version := re.search(rb"\r\n\r\nversion (\d+)", response)) is None:
            page.error = repr(response[:400])
        elif visit.is_edit:
            saved_versions[visit.article] = max(saved_versions[visit.article], int(version[1]))
        else:
            page.is_stale = int(version[1]) < expected
        return page

    return list(await asyncio.gather(*(send(visit, number % MACHINES) for number, visit in enumerate(visits))))
