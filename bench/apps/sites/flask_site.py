"""A Flask site with dogpile.cache. ../README.md describes its requests."""
import os
import time
from contextlib import closing
from typing import Any

import MySQLdb
from dogpile.cache import make_region
from flask import Flask, request

PORTS = os.environ["CACHE_PORTS"].split()
application, region = Flask(__name__), make_region()


def connect() -> None:
    region.configure("dogpile.cache.redis", arguments=dict(
        host="127.0.0.1", port=int(PORTS[0]), redis_expiration_time=7200, distributed_lock=True, thread_local_lock=False))


def query(*statements: str) -> Any:
    with closing(MySQLdb.connect(unix_socket=os.environ["DB_SOCKET"], db="site", autocommit=True)) as database:
        cursor = database.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchone()[0]


def render(number: int) -> str:
    slow = f"SLEEP({float(request.headers['Seconds'])}) AS visit_{int(request.headers['Visit'])}"
    return f"version {query(f'SELECT version, {slow} FROM articles WHERE id = {number}')} at {time.time()}"


def read(section: str, number: int) -> Any:
    return region.get_or_create(f"page:{section}:{number}", lambda: render(number), int(request.headers["Ttl"]))


def edit(section: str, number: int) -> str:
    version = query(f"UPDATE articles SET version = version + 1 WHERE id = {number}",
                    f"SELECT version FROM articles WHERE id = {number}")
    region.delete(f"page:{section}:{number}")
    return f"version {version}"


os.register_at_fork(before=lambda: PORTS.append(PORTS.pop(0)), after_in_child=connect)  # each worker connects to the next node
application.before_request(lambda: time.sleep(max(float(request.headers["Start"]) - time.time(), 0)))
for view in read, edit:
    application.add_url_rule(f"/{view.__name__}/<section>/<int:number>", view_func=view)
for module in "redis", "MySQLdb.cursors":  # once, instead of in each worker
    __import__(module)
