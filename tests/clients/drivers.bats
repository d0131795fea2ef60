#!/usr/bin/env bats
# `make bench-clients` takes minutes, so these tests check only how it counts.
# bats file_tags=extended

setup() { load ../system/helper; }

# counts EXPRESSION: prints its value. R(began, ended, reply) is a read.
counts()
{
    PYTHONPATH=$CORRAL_ROOT/tests/real_nodes python3 -B -c "from drivers import *
def R(began, ended, reply): return Request('get', began, ended, reply)
print($1)"
}

@test "bench-clients: an outage lasts from the start of its first error to the end of its last" {
    is 2.5 counts "seconds_with_errors([R(1, 2, 'error'), R(2, 2.5, 'hit'), R(2.5, 3.5, 'error'), R(4, 5, 'miss')], 3)"
    is 2 counts "seconds_with_errors([R(1, 2, 'error'), R(2, 3, 'hit'), R(8, 9, 'error')], 3)"
}

@test "bench-clients: a request that hangs counts as an error, and brings no hits" {
    is 14 counts "seconds_with_errors([R(0, 2, 'hit'), R(6, 20, 'hit')], 3)"
    is 0 counts "hit_percent([R(0, 2, 'hit'), R(6, 20, 'hit')], 10, 14)"
    is 33 counts "hit_percent([R(10, 11, 'hit'), R(11, 12, 'miss'), R(12, 13, 'error')], 10, 14)"
}

@test "bench-clients: a wrong value and a driver that has crashed are errors" {
    local log=$BATS_TEST_TMPDIR/log

    is 'error wrong reply: hit other' counts "Application('a', ['sed', '-u', 's/.*/hit other/'], '$log').ask('get', 'key')"
    is 'error the driver has ended' counts "Application('a', ['true'], '$log').ask('get', 'key')"
}
