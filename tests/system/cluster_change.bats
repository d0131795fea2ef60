#!/usr/bin/env bats
# Nodes join and leave, also while a client that knows the right value of each key reads and writes: cluster/loop.py.

setup()
{
    load helper
    load cluster/loop
    wait_for_nodes
    needs python3
}

teardown() { stop_all; }

figure()
{
    tr ' ' '\n' <"$BATS_TEST_TMPDIR/figures" | sed -n "s/^$1=//p"
}

# brought N: the first N nodes agree, and have received all items of their slots
brought()
{
    together "$@" || return 1
    for i in $(seq 0 $(($1 - 1))); do
        is 0 info_at "$i" cluster_granules_pulling || return 1
    done
}

@test "clients get no misses, old values or errors while nodes join and drain" {
    start_cluster 2 --threads 2
    begin_loop --keys 8000 "${PORTS[0]}" "m${MC_PORTS[0]}" "${PORTS[1]}" "m${MC_PORTS[1]}"
    for round in 1 2; do
        start_member 2 --threads 2
        eventually brought 3
        [ "$(info_at 2 cluster_handover_taken)" -gt 500 ]
        is 0 info_at 2 cluster_handover_lost
        kill -TERM "${PIDS[2]}"
        ended "${PIDS[2]}"
        eventually brought 2
    done
    end_loop
    is 0 figure misses
    is 0 figure stale
    is 0 figure errors
    # No item is left behind at an old node, so the total stays about 8000.
    use 0
    eventually eval '[ "$(cli DBSIZE)" -le 8400 ]'
}

# bats test_tags=extended
@test "an item keeps its expiry, flags, cas number, lease and grace when it moves to another node" {
    # Nothing may expire during the test, even on a slow machine.
    start_cluster 1 --lease-min-ms 600000 --lease-max-ms 600000 --herd-grace-ms 600000
    for i in {1..60}; do
        cli SET "ttl:$i" v PX 600000
        memcache "set mc:$i 7 0 1" x
        capture cli GETLEASE "lease:$i"
        leases[i]=$CAPTURED
        cli SET "stale:$i" old PX 600000 GRACE 600000
        cli INVALIDATE "stale:$i"
    done >/dev/null
    memcache "gets mc:1" >"$BATS_TEST_TMPDIR/cas"
    start_member 1 --lease-min-ms 600000 --lease-max-ms 600000 --herd-grace-ms 600000
    eventually brought 2
    # About half of the 240 items. How many exactly depends on the random ids of the nodes.
    [ "$(info_at 1 cluster_handover_taken)" -ge 70 ]
    for i in {1..60}; do
        use $((i % 2))
        capture cli PTTL "ttl:$i"
        [ "$CAPTURED" -gt 300000 ]
        [ "$CAPTURED" -le 600000 ]
        is "VALUE mc:$i 7 1"$'\nx\nEND' memcache "get mc:$i"
        is "" cli GET "stale:$i"
        capture cli GETLEASE "stale:$i" STALE
        [[ $'\n'$CAPTURED$'\n' == *$'\nold\n'* ]]
        [[ ${leases[i]} =~ token$'\n'([^$'\n']+) ]]
        is OK cli SETLEASE "lease:$i" "${BASH_REMATCH[1]}" filled
        is filled cli GET "lease:$i"
    done
    use 0
    is "$(cat "$BATS_TEST_TMPDIR/cas")" memcache "gets mc:1"
}

@test "MOVE does not replace a key of the other database that is still on its way" {
    local keys=(key{1..600})

    start_cluster 1 --cluster-drain-timeout 0
    printf "SET %s $(printf '%04000d' 0)\n" "${keys[@]}" | command redis-cli -p "$PORT" -n 1 >"$BATS_TEST_TMPDIR/out"
    printf 'SET %s v\n' "${keys[@]}" | redis-cli -p "$PORT" >"$BATS_TEST_TMPDIR/out"
    start_member 1 --cluster-drain-timeout 0 --cluster-handover-rate 64kb
    eventually not is 0 info_at 1 cluster_handover_taken
    printf 'MOVE %s 1\n' "${keys[@]}" | redis-cli -p "${PORTS[1]}" >"$BATS_TEST_TMPDIR/out"
    is 600 grep -c -x 0 "$BATS_TEST_TMPDIR/out"
}

# bats test_tags=extended
@test "many large values move to a new node" {
    start_cluster 1 --maxmemory 512mb
    head -c 3000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/large"
    for i in $(seq 40); do
        cli -x SET "large:$i" <"$BATS_TEST_TMPDIR/large"
    done >/dev/null
    start_member 1 --maxmemory 512mb
    eventually brought 2
    for i in $(seq 40); do
        use $((i % 2))
        is 3000000 cli STRLEN "large:$i"
    done
}

# bats test_tags=extended
@test "a value whose transfer takes longer than cluster-forward-timeout is not lost" {
    start_cluster 1 --maxmemory 1gb
    # so many that the new node gets some of them
    head -c 20000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/large"
    for i in $(seq 12); do
        cli -x SET "large:$i" <"$BATS_TEST_TMPDIR/large"
    done >/dev/null
    start_member 1 --maxmemory 1gb --cluster-forward-timeout 10 --weight 300
    eventually brought 2
    [ "$(info_at 1 cluster_handover_taken)" -gt 0 ]
    is 0 info_at 1 cluster_handover_lost
    at 1 CONFIG SET cluster-forward-timeout 60000
    for i in $(seq 12); do
        use $((i % 2))
        is 20000000 cli STRLEN "large:$i"
    done
}
