#!/usr/bin/env bats
# Kept keys of all types and sizes survive kill -9, also if memory is short: cluster/REPLICATION.md. The stories are in
# replicas/survive.py. appendonly.bats shows that a cluster refuses appendonly.

setup()
{
    load helper
    wait_for_nodes
    needs python3
}

teardown() { stop_all; }

# survive STORY: plays the story at the node 0. It kills the node 1.
survive()
{
    python3 "$BATS_TEST_DIRNAME/replicas/survive.py" "$1" "${PIDS[1]}" "${MC_PORTS[0]}" "${CLIENT_PORTS[1]}" "${PORTS[@]}"
}

@test "kept keys of all types survive a crash, with encrypted links" {
    (umask 077 && "$CORRAL_BIN/corral" keygen >"$BATS_TEST_TMPDIR/key")
    start_cluster 3 --standby kept --keep 'kept:* db:3' --maxmemory 256mb --threads 2 \
        --cluster-secret-file "$BATS_TEST_TMPDIR/key" --cluster-links sealed
    survive all_types
    [ "$(info_at 0 cluster_link_sealed)" -gt 0 ]
}

# bats test_tags=extended
@test "copies of large values do not make an heir too slow" {
    start_cluster 3 --standby yes --keep 'kept:*' --maxmemory 64mb --pack no
    survive large_copies
}

@test "thousands of dropped tags around a crash do not remove other kept keys" {
    start_cluster 3 --standby kept --keep 'kept:*' --maxmemory 64mb
    survive many_tags
    [ "$(cat "${LOGS[@]}" | grep -c 'it has no room')" = 0 ]
}

# bats test_tags=extended
@test "kept keys survive a crash if they were written when all nodes were full" {
    start_cluster 3 --standby yes --keep 'kept:*' --maxmemory 32mb --pack no --threads 2
    survive full_nodes
}

# bats test_tags=extended
@test "full, busy nodes with several workers lose no job while a node joins, nor in a crash afterwards" {
    local options=(--standby yes --keep 'kept:*' --maxmemory 64mb --pack no --threads 4) story

    start_cluster 3 "${options[@]}"
    survive busy_join >"$BATS_TEST_TMPDIR/story" 3>&- &
    story=$!
    eventually grep -q busy "$BATS_TEST_TMPDIR/story"
    start_member 3 "${options[@]}"
    wait "$story"
}

flap()
{
    local isolated=(unshare --map-root-user --net --pid --mount-proc --kill-child)

    needs ip
    needs nsenter
    "${isolated[@]}" ip link add type veth || skip "this needs network namespaces"
    cd "$BATS_TEST_TMPDIR" || return
    "${isolated[@]}" "$BATS_TEST_DIRNAME/replicas/flapping.sh" "$@"
}

# bats test_tags=extended
@test "a node whose network flaps loses no kept key" {
    flap
}

# bats test_tags=extended
@test "a node whose network flaps loses no kept key with min-replicas-to-write" {
    flap --min-replicas-to-write 1
}
