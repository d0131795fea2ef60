#!/usr/bin/env bats
# Tests the benchmark in bench/tier. The run is too short to judge Corral.
# bats file_tags=extended

setup()
{
    load helper
    needs python3
    needs memcached
    needs nft
    [ "$SLOW" = 1 ] || skip "the benchmark is not run with sanitizers"
    cd "$BATS_TEST_TMPDIR" || return
}

tier()
{
    "$CORRAL_ROOT/bench/tier/run" --programs "$CORRAL_ROOT/${OBJ:-obj}/sim_nodes" --keep runs --runs 1 "$@" 3>&-
}

# plant SYSTEM EVENT QUERIES STALE_KEYS LATE_READS
plant()
{
    mkdir -p "runs/$1-6-$2-1"
    echo "{\"queries\": $3, \"failures\": 0, \"stale_keys\": $4, \"reads\": 1000, \"late_reads\": $5}" >"runs/$1-6-$2-1/result.json"
}

@test "tier: the judge finds each figure that is over its limit" {
    plant corral calm 200 0 0
    plant corral two 299 3 0
    plant corral lossy 200 0 1
    plant memcached calm 100 0 0
    plant memcached two 200 3 0
    plant memcached lossy 100 0 0
    tier two lossy --nodes 6
    plant corral two 300 4 0
    plant corral lossy 200 0 2
    run tier two lossy --nodes 6
    [ "$status" = 1 ]
    [[ $output == *"4 stale keys"*"100 extra queries"*"2 of 1000 reads"* ]]
}

@test "tier: the results of other programs are not reused" {
    for system in corral memcached; do
        plant "$system" calm 100 0 0
        plant "$system" stall 100 0 0
    done
    tier stall --nodes 6
    touch node driver.so
    run tier stall --nodes 6 --programs .
    [ "$status" = 2 ]
    [[ $output == *"results of other programs"* ]]
}

@test "tier: a node that comes and goes leaves stale keys in memcached" {
    unshare --user --map-root-user --net true || skip "there are no user namespaces"
    tier scale --nodes 3
    grep '"stale_keys": [1-9]' runs/memcached-3-scale-1/result.json
}
