#!/usr/bin/env bats
# Client libraries for PHP, and PHP sessions.
# bats file_tags=extended

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

php_script()
{
    command -v php >/dev/null || skip "php is missing: install php-cli"
    serve
    passes php "$HERE/php/$1" "${@:2}"
}

@test "phpredis" {
    php_script redis.php
}

@test "php-memcached, text" {
    php_script memcached.php text
}

@test "php-memcached, binary" {
    php_script memcached.php binary
}

@test "PHP sessions in redis" {
    php_script session.php redis
}

@test "PHP sessions in memcached" {
    php_script session.php memcached
}

@test "leases over phpredis" {
    php_script leases.php
}

# Symfony refuses to store values with tags if the tags could be evicted before them.
APP_POLICY='--maxmemory-policy noeviction'

@test "Laravel's cache: tags, locks, limits" {
    php_script laravel.php
}

@test "Symfony's tag-aware pool" {
    command -v php >/dev/null || skip "php is missing: install php-cli"
    serve $APP_POLICY
    passes php "$HERE/php/symfony.php"
}

@test "Laravel and Symfony with Corral's adapters" {
    php_script laravel.php adapter
    passes php "$HERE/php/symfony.php" adapter
    passes php "$HERE/php/symfony.php" adapter newer
}

@test "Laravel and Symfony at one node of a cluster" {
    command -v php >/dev/null || skip "php is missing: install php-cli"
    serve_cluster $APP_POLICY
    for how in "" adapter; do
        passes php "$HERE/php/laravel.php" $how
        passes php "$HERE/php/symfony.php" $how
    done
}
