#!/usr/bin/env bats
# Client libraries for Python, and Django's caches.

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

# python SCRIPT ARGUMENTS...: runs a script without writing compiled files beside the sources.
python()
{
    serve
    passes "$PYTHON" -B "$HERE/python/$1" "${@:2}"
}

@test "redis-py" {
    python_with redis python3-redis
    python redis_py.py
}

@test "pymemcache" {
    python_with pymemcache python3-pymemcache
    python pymemcache_life.py
}

@test "pylibmc, text" {
    python_with pylibmc python3-pylibmc
    python pylibmc_life.py text
}

@test "pylibmc, binary" {
    python_with pylibmc python3-pylibmc
    python pylibmc_life.py binary
}

@test "Django over pymemcache" {
    python_with django,pymemcache "python3-django python3-pymemcache"
    python django_cache.py pymemcache
}

@test "Django over pylibmc" {
    python_with django,pylibmc "python3-django python3-pylibmc"
    python django_cache.py pylibmc
}

@test "Django over django-redis" {
    python_with django,django_redis "python3-django python3-django-redis"
    python django_cache.py django-redis
}

# bats test_tags=extended
@test "Django's own redis cache" {
    python_with redis,django "python3-redis python3-django"
    "$PYTHON" -c 'import sys, django; sys.exit(django.VERSION < (4,))' || skip "only Django 4 and newer have this cache"
    python django_cache.py redis
    passes "$PYTHON" -B "$HERE/python/django_cache.py" adapter-of-own
}

@test "limits and dogpile.cache" {
    python_with redis,limits,dogpile.cache "python3-redis python3-limits python3-dogpile.cache"
    python limits_and_locks.py
}

@test "COMMAND returns the same as redis-server" {
    local port

    python_with redis python3-redis
    needs_known_redis
    port=$(free_port)
    redis-server --port "$port" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" >"$BATS_TEST_TMPDIR/real" 2>&1 \
        3>&- </dev/null &
    STARTED+=($!)
    eventually redis-cli -p "$port" PING
    REAL_PORT=$port python command_info.py
}

# cluster_python SCRIPT ARGUMENTS...: the same with a cluster of three nodes.
cluster_python()
{
    serve_cluster
    passes env REDIS_PORTS="${PORTS[*]}" MEMCACHE_PORTS="${MC_PORTS[*]}" "$PYTHON" -B "$HERE/python/$1" \
        "${@:2}"
}

@test "redis-py, RedisCluster" {
    python_with redis.cluster python3-redis
    serve_cluster
    REDIS_PORT=$CLUSTER_PORT passes "$PYTHON" -B "$HERE/python/redis_cluster.py"
    # It also works with the port for ordinary clients, where it only asks for the addresses.
    REDIS_PORT=$PORT passes "$PYTHON" -B "$HERE/python/redis_cluster.py"
}

@test "redis-py as an ordinary client of a cluster" {
    python_with redis python3-redis
    cluster_python redis_any_node.py
}

@test "the default pipelines of redis-py on three nodes" {
    python_with redis python3-redis
    cluster_python redis_pipelines.py
}

@test "Django with Corral's adapter" {
    python_with django,django_redis "python3-django python3-django-redis"
    python django_cache.py adapter
}

# bats test_tags=extended
@test "Django over django-redis, at one node of a cluster" {
    python_with django,django_redis "python3-django python3-django-redis"
    cluster_python django_cache.py django-redis
    passes "$PYTHON" -B "$HERE/python/django_cache.py" adapter
}

@test "pymemcache, at one node of a cluster" {
    python_with pymemcache python3-pymemcache
    cluster_python pymemcache_cluster.py one
}

@test "pymemcache, HashClient with all nodes of a cluster" {
    python_with pymemcache python3-pymemcache
    cluster_python pymemcache_cluster.py all
}

@test "pymemcache, HashClient with the nodes of config get cluster" {
    python_with pymemcache python3-pymemcache
    cluster_python pymemcache_cluster.py discovered
}

@test "plain redis-py under herd-protect: one query, no old value" {
    python_with redis python3-redis
    python herd.py
}

@test "leases over redis-py" {
    python_with redis python3-redis
    python leases.py
}

# bats test_tags=extended
@test "filters over redis-py, against exact sets" {
    python_with redis python3-redis
    python filters.py
}
