"""The driver of the Python libraries. tests/real_nodes/drivers.py explains what a driver does."""
import logging
import sys

library, mode, timeout_ms, *addresses = sys.argv[1:]
timeout = int(timeout_ms) / 1000
pairs = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
AVOID_S = 10  # how long a memcached client avoids a server that has failed


def redis_py():
    import redis
    from redis.backoff import ConstantBackoff, NoBackoff
    from redis.cluster import ClusterNode
    from redis.retry import Retry

    timeouts = {"socket_timeout": timeout, "socket_connect_timeout": timeout}
    if mode == "cluster":
        # Version 4.3 tries a node five times before it loads the slot map again, so each attempt gets half the time.
        return redis.RedisCluster(startup_nodes=[ClusterNode(*pair) for pair in pairs], cluster_error_retry_attempts=1,
                                  socket_timeout=timeout / 2, socket_connect_timeout=timeout / 2)
    retries = {"retry": Retry(ConstantBackoff(0.1), 1), "retry_on_error": [redis.ConnectionError]}
    if mode == "sentinel":
        sentinel = redis.Sentinel(pairs, sentinel_kwargs={"retry": Retry(NoBackoff(), 0), **timeouts})
        return sentinel.master_for("mymaster", **timeouts, **retries)
    return redis.Redis(*pairs[0], **timeouts, **retries)


def pymemcache():
    from pymemcache.client.base import Client
    from pymemcache.client.hash import HashClient
    from pymemcache.client.retrying import RetryingClient
    from pymemcache.exceptions import MemcacheUnexpectedCloseError

    options = {"timeout": timeout, "connect_timeout": timeout, "no_delay": True, "default_noreply": False}
    if mode == "list":
        client = HashClient(pairs, retry_attempts=0, dead_timeout=AVOID_S, **options)
    else:
        client = Client(pairs[0], **options)
    return RetryingClient(client, attempts=3, retry_for=[MemcacheUnexpectedCloseError, ConnectionError])


def pylibmc():
    import pylibmc

    behaviors = {"tcp_nodelay": True, "connect_timeout": int(timeout_ms), "_poll_timeout": int(timeout_ms), "retry_timeout": 1}
    return pylibmc.Client(addresses, behaviors=behaviors)


def python_memcached():
    import memcache

    return memcache.Client(addresses, socket_timeout=timeout, dead_retry=AVOID_S if mode == "list" else 0)


def answer(verb, key, value=None):
    if verb == "set":
        return "stored" if client.set(key, value.encode()) else "error not stored"
    value = client.get(key)
    return "miss" if value is None else "hit " + value.decode()


logging.disable()
client = None
connect = {"redis-py": redis_py, "pymemcache": pymemcache, "pylibmc": pylibmc, "python-memcached": python_memcached}[library]
for line in sys.stdin:
    try:
        client = connect() if client is None else client
        print(answer(*line.split()), flush=True)
    except Exception as error:
        print("error", repr(error), flush=True)
        if mode == "cluster":  # RedisCluster 4.3 never gets a new slot map if its first node is dead
            client = None
