"""readers.py LIMIT DATABASE_PORT PORT... - counts answers of the cache that are older than LIMIT seconds.

Some threads change rows of the table `products`. The others read their copies at the nodes with these ports, and load
those that are missing, like any program with a cache. product:<id> has the version of a row, and page:<category> the
sum of all versions in a category. Ends when its standard input ends, and prints one line.
"""
import bisect
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import Decoder  # noqa: E402

LIMIT, DATABASE_PORT, PORTS = float(sys.argv[1]), sys.argv[2], [int(port) for port in sys.argv[3:]]
WRITERS, READERS, EACH = 3, 12, 20  # each writer has a category of its own, with so many rows
ended = threading.Event()
history = {}  # key: the versions, and the times when COMMIT had returned
late = set()  # copies that were stored too late after the database had read them, so the limit does not hold


class Database:
    """A psql process. If the connection fails, the next query begins another one."""

    process = None

    def ask(self, *commands):
        if self.process is None:
            self.process = subprocess.Popen(
                ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", DATABASE_PORT, "-U", "postgres", "shop"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.process.stdin.write("".join(command + ";\n" for command in commands) + "\\echo end\n")
        self.process.stdin.flush()
        # After an error, psql ends, and int("") raises a ValueError.
        return [int(line) for line in iter(self.process.stdout.readline, "end\n")]

    def close(self):
        if self.process is not None:
            self.process.kill()
            self.process.communicate()
        self.process = None


class Cache:
    """A connection to one of the nodes. An error counts as a miss."""

    client = None

    def send(self, *words):
        if self.client is None:
            self.client = Client(random.choice(PORTS), 5)
            self.client.decoder = Decoder(error=lambda _: None)
        return self.client(*words)

    def close(self):
        self.client = None


def write(category):
    database = Database()
    rows = range(category * EACH, category * EACH + EACH)
    while not ended.wait(random.uniform(0, 0.2)):
        some = random.sample(rows, random.choice((1, 1, 1, 5)))
        try:
            versions = database.ask(
                "BEGIN",
                *(f"UPDATE products SET version = version + 1 WHERE id = {i} RETURNING version" for i in sorted(some)),
                f"SELECT sum(version) FROM products WHERE category_id = {category}",
                "COMMIT")
        except (OSError, ValueError):  # the connection has failed, perhaps after the commit
            database.close()
            continue
        now = time.monotonic()
        for key, version in zip([f"product:{i}" for i in sorted(some)] + [f"page:{category}"], versions):
            history[key][0].append(version)
            history[key][1].append(now)
    database.close()


class Reader(threading.Thread):
    answers = old = 0
    oldest = 0.0
    storing = None  # the copy that this thread is storing. Others may read it before it is known to be late

    def run(self):
        cache, database = Cache(), Database()
        keys = list(history)
        while not ended.is_set():
            try:
                asked = time.monotonic()
                for key, value in zip(keys, cache.send("MGET", *keys) or []):
                    if value is not None:
                        self.judge(key, int(value), asked)
                    elif random.random() < 0.2:
                        self.load(cache, database, key)
            except (OSError, ValueError):
                cache.close()
                database.close()
                ended.wait(0.05)
        database.close()

    def judge(self, key, version, asked):
        versions, times = history[key]
        self.answers += 1
        next_one = bisect.bisect_right(versions, version)
        if next_one >= len(times) or any(r.storing == (key, version) for r in readers) or (key, version) in late:
            return
        age = asked - times[next_one]
        self.oldest = max(self.oldest, age)
        if age > LIMIT:
            self.old += 1
            print(f"{key} has version {version}, but {versions[next_one]} is {age:.2f} s old", file=sys.stderr)

    def load(self, cache, database, key):
        kind, number = key.split(":")
        began = time.monotonic()
        if kind == "product":
            value, = database.ask(f"SELECT version FROM products WHERE id = {number}")
        else:
            value, = database.ask(f"SELECT sum(version) FROM products WHERE category_id = {number}")
        time.sleep(random.choice((0, 0, 0.03)))
        if time.monotonic() - began > LIMIT / 4:
            return
        self.storing, in_time = (key, value), False
        try:
            cache.send("SET", key, str(value), *(("TAGS", f"category-{number}") if kind == "page" else ()))
            in_time = time.monotonic() - began < LIMIT / 2
        finally:  # without a reply, the copy may still be stored later
            if not in_time:
                late.add((key, value))
            self.storing = None


for category in range(WRITERS):
    history[f"page:{category}"] = ([], [])
    for i in range(category * EACH, category * EACH + EACH):
        history[f"product:{i}"] = ([], [])
writers = [threading.Thread(target=write, args=(category,)) for category in range(WRITERS)]
readers = [Reader() for _ in range(READERS)]
for thread in writers + readers:
    thread.start()
sys.stdin.read()
ended.set()
for thread in writers + readers:
    thread.join()
print(f"{sum(r.answers for r in readers)} answers, {sum(r.old for r in readers)} too old, "
      f"oldest {max(r.oldest for r in readers):.2f} s, {len(late)} stored too late")
