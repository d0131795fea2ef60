#!/usr/bin/env bats
# The tools that send keys to another server leave it unchanged, whatever bytes its keys have.

setup()
{
    load helper
    needs python3
    cd "$BATS_TEST_TMPDIR" || return 1
}

check() { python3 -B "$BATS_TEST_DIRNAME/any_key/any_key.py" "$1" 3>&-; }

@test "pack-try and record take no key of memcached for a command" {
    needs memcached
    check memcached
}

@test "pack-try and record wait for memcached's crawler, and read a list that begins with OK" {
    needs memcached
    check new-memcached
}

# bats test_tags=extended
@test "pack-try and record read a memcached that has no meta commands" {
    needs memcached
    check old-memcached
}

@test "pack-try, record and import take no key of Redis for a command" {
    needs redis-server
    check redis
}

# bats test_tags=extended
@test "pack-try, record and import take no key of Corral for a command" {
    check corral
}
