#!/usr/bin/env bats
# Many readers of an ordinary program miss the same key, at a node that nobody has configured: three of them query the
# database. bench/run-herd plays the same programs with more readers and more clients.

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

# On a busy machine, a query may take longer than the others wait. So one round of several has to be right. Without
# protection, all 20 readers query the database in each round.
three_queries()
{
    [ "${CLIENTS_AGAINST:-corral}" != real ] || skip "redis and memcached let each reader query the database"
    serve
    passes "$HERE/herds/run" "$1" 20 6 50
    [[ " ${lines[-1]} " == *" "[123]" "* ]]
}

@test "redis-py: three queries" {
    three_queries redis-py
}

@test "django-redis: three queries" {
    three_queries django-redis
}

@test "pymemcache: three queries" {
    three_queries pymemcache
}

# bats test_tags=extended
@test "redis-rb with a pool: three queries" {
    three_queries redis-rb
}

# bats test_tags=extended
@test "Rails over redis: three queries" {
    three_queries rails-redis
}

# bats test_tags=extended
@test "Rails over memcached: three queries" {
    three_queries rails-memcached
}

# bats test_tags=extended
@test "phpredis: three queries" {
    three_queries phpredis
}

# bats test_tags=extended
@test "php-memcached: three queries" {
    three_queries php-memcached
}
