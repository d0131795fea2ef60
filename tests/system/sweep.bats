#!/usr/bin/env bats
# Tests the benchmark in bench/sweep. It does not judge Corral's speed.

setup()
{
    load helper
    needs python3
    [ "$SLOW" = 1 ] || skip "the benchmark is not run with sanitizers"
}

sweep()
{
    "$CORRAL_ROOT/bench/sweep/run" "$@" 3>&-
}

@test "sweep: each command has a row that Corral accepts" {
    sweep --check
}

@test "sweep: the check names the commands that have no row" {
    run sweep --check '^string, 100 B: GET$'
    [ "$status" = 1 ]
    [[ $output == *"times set (resp)"*"times get (text)"* ]]
    [[ $output != *"times get (resp)"* ]]
}

@test "sweep: rows are compared with the peers that speak their protocol" {
    needs redis-server
    needs memcached
    VALKEY=none run sweep --seed 3 '100 B: (GET|binary set)$'
    [ "$status" = 0 ]
    grep -E '^ +[0-9.]+ \| +[0-9.]+ +[0-9.]+ +- +string, 100 B: GET$' <<<"$output"
    grep -E '^ +[0-9.]+ \| +[0-9.]+ +- +[0-9.]+ +memcached, 100 B: binary set$' <<<"$output"
    grep -E '^all +2 ' <<<"$output"
}

# bats test_tags=extended
@test "sweep: the memory of a key includes its value" {
    needs redis-server
    VALKEY=none run sweep --memory '40000 bytes'
    [ "$status" = 0 ]
    grep -E '^ +[0-9.]+ \| +[34][0-9]{4} +[34][0-9]{4} +string, 40000 bytes' <<<"$output"
}
