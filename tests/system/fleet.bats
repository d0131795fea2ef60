#!/usr/bin/env bats
# Tests the benchmark in bench/fleet. The runs are too short to judge Corral.
# bats file_tags=extended

setup()
{
    load helper
    load fleet/tiny
    needs redis-server
}

@test "fleet: the judge finds planted figures, and stale reads are counted exactly" {
    PYTHONPATH=$FLEET python3 -B "$BATS_TEST_DIRNAME/fleet/test_fleet.py"
}

@test "fleet: every shape runs" {
    [ "$(working_rows --nodes 1 --shapes threads,pool,fifo,shared,merged,locked,leases)" = 14 ]
}

@test "fleet: every store runs" {
    [ "$(working_rows --nodes 1 --shapes fifo --stores expire,hash,dotnet,dotnet-buffer,memcached)" = 10 ]
}

@test "fleet: three nodes with two threads run" {
    [ "$(working_rows --nodes 3 --threads 2 --shapes threads --stores memcached)" = 2 ]
}

@test "fleet: --check exits with 1 after a miss" {
    run tiny_fleet --nodes 1 --shapes shared --seconds 0.0001 --check
    [ "$status" = 1 ]
    [[ $output == *"MISS shared, set, query 20, rule, nodes 1: cold: there was no herd"* ]]
}

@test "fleet: the log of a server that does not start is shown" {
    run tiny_fleet --nodes 1 --shapes shared --servers nonsense
    [ "$status" = 2 ]
    [[ $output == *herd-protect*"does not start"* ]]
}

@test "fleet: --summary has a column for each server" {
    run -0 tiny_fleet --nodes 1 --shapes shared --summary
    [ "${lines[-3]}" = "| Connections | Query, ms | Redis | Rule | Stale reads |" ]
    [[ ${lines[-1]} == "| shared | 20 | "*/*/*" | "*/*/*" | "*", "*" |" ]]
}
