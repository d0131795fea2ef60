#!/usr/bin/env bats
# Many readers of an ordinary program miss the same key, at a node that nobody has configured: three of them query the
# database, and the last waiter may reload the key.
# bench/run-herd plays the same programs with more readers and more clients.

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

# On a busy machine, a query may take longer than the others wait. So one round of several has to be right. Without
# protection, all 20 readers query the database in each round.
few_queries()
{
    [ "${CLIENTS_AGAINST:-corral}" != real ] || skip "redis and memcached let each reader query the database"
    serve
    passes "$HERE/herds/run" "$1" 20 6 50
    [[ " ${lines[-1]} " == *" "[1234]" "* ]]
}

@test "redis-py: at most four queries" {
    few_queries redis-py
}

@test "django-redis: at most four queries" {
    few_queries django-redis
}

@test "pymemcache: at most four queries" {
    few_queries pymemcache
}

# bats test_tags=extended
@test "redis-rb with a pool: at most four queries" {
    few_queries redis-rb
}

# bats test_tags=extended
@test "Rails over redis: at most four queries" {
    few_queries rails-redis
}

# bats test_tags=extended
@test "Rails over memcached: at most four queries" {
    few_queries rails-memcached
}

# bats test_tags=extended
@test "phpredis: at most four queries" {
    few_queries phpredis
}

# bats test_tags=extended
@test "php-memcached: at most four queries" {
    few_queries php-memcached
}
