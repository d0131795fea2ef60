#!/usr/bin/env bats
# Many readers of an ordinary program miss the same key, which has a plain rule: one of them queries the database, and
# the last waiter may reload the key.
# bench/run-herd plays the same programs with more readers and more clients.

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

# On a busy machine, a query may take longer than the others wait. So one round of several has to be right. Without
# protection, all 20 readers query the database in each round.
few_queries()
{
    [ "${CLIENTS_AGAINST:-corral}" != real ] || skip "redis and memcached let each reader query the database"
    serve --herd-protect '*page*'
    passes "$HERE/herds/run" "$1" 20 4 50
    [[ " ${lines[-1]} " == *" "[12]" "* ]]
}

@test "redis-py: at most two queries" {
    few_queries redis-py
}

@test "django-redis: at most two queries" {
    few_queries django-redis
}

@test "pymemcache: at most two queries" {
    few_queries pymemcache
}

# bats test_tags=extended
@test "redis-rb with a pool: at most two queries" {
    few_queries redis-rb
}

# bats test_tags=extended
@test "Rails over redis: at most two queries" {
    few_queries rails-redis
}

# bats test_tags=extended
@test "Rails over memcached: at most two queries" {
    few_queries rails-memcached
}

# bats test_tags=extended
@test "phpredis: at most two queries" {
    few_queries phpredis
}

# bats test_tags=extended
@test "php-memcached: at most two queries" {
    few_queries php-memcached
}
