"""The default pipelines of redis-py, which are transactions, with keys of three nodes. REDIS_PORTS has their ports."""

import os

import redis

from check import life, raises, same

nodes = [redis.Redis(host="127.0.0.1", port=int(port), socket_timeout=60) for port in os.environ["REDIS_PORTS"].split()]
SESSIONS = {f"session:{i}": str(i).encode() * 400 for i in range(30)}


def read_sessions(r):
    pipe = r.pipeline()
    for key in SESSIONS:
        pipe.get(key)
    return pipe.execute()


def reads_move_no_key():
    nodes[0].mset(SESSIONS)
    for r in nodes:
        same("sessions", read_sessions(r), list(SESSIONS.values()))
    same("borrowed keys", [r.info("everything")["cluster_joined_keys_taken"] for r in nodes], [0, 0, 0])


def only_writers_abort_a_watch():
    for i in range(30):
        key, value = f"cart:{i}", "tea"
        nodes[0].set(key, value)
        with nodes[i % 3].pipeline() as pipe:
            pipe.watch(key)
            nodes[1].pipeline().get(key).get(f"session:{i}").execute()
            pipe.multi()
            same("beside a reader", pipe.set(key, value).execute(), [True])
            pipe.watch(key)
            nodes[1].set(key, value)
            pipe.multi()
            raises("beside a writer", redis.WatchError, pipe.set(key, "lost").execute)


def dashboard():
    for i in range(12):
        r, queue, workers = nodes[i % 3], f"queue:{i}", f"workers:{i}"
        same("enqueued", r.pipeline().hset(workers, "a", 1).rpush(queue, "x", "y").execute(), [1, 2])
        jobs, busy, now, info = r.pipeline().llen(queue).hlen(workers).time().info("memory").execute()
        same("shown", (jobs, busy, len(now), "used_memory" in info), (2, 1, 2, True))


def scripts():
    count, echo = map(nodes[0].register_script, ["return redis.call('INCR', KEYS[1])", "return ARGV[1]"])
    for i in range(12):
        pipe = nodes[i % 3].pipeline()
        count(keys=[f"count:{i}"], client=pipe)
        echo(args=["no keys"], client=pipe)
        same("scripts", pipe.get("session:0").execute(), [1, b"no keys", SESSIONS["session:0"]])


def an_error_stays_in_its_place():
    for key, value in SESSIONS.items():
        wrong, right = nodes[0].pipeline().llen("session:0").get(key).execute(raise_on_error=False)
        same("replies", (str(wrong).split()[0], right), ("WRONGTYPE", value))


life(reads_move_no_key, only_writers_abort_a_watch, dashboard, scripts, an_error_stays_in_its_place)
