#!/usr/bin/env bats
# Tests the client and the launcher in tests/lib.

setup()
{
    load helper
}

unit_tests() { PYTHONPATH=$CORRAL_ROOT/tests python3 -B -m unittest "lib.test_lib.$1" 3>&-; }

@test "tests/lib encodes and decodes RESP, and locks ports like the bats tests" {
    export FIRST_PORT PORTS_EACH
    PORTS_LOCK_FILE=$(readlink "/proc/self/fd/$PORTS_LOCK") unit_tests Basics
}

@test "the clients of tests/lib work with Corral, Redis and memcached" {
    needs redis-server
    needs memcached
    unit_tests Clients
}

@test "the launcher of tests/lib freezes, kills and restarts servers, and leaves none behind" {
    unit_tests Launcher
}
