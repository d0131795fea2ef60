#!/usr/bin/env bats
# Voters remember their votes after a crash. Bad disks and exact times are in tests/sim_nodes/scenarios/votes_*.py.

KEEP=(--keep 'kept:*' --standby kept)

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

# begin N: starts N nodes, and stores 1000 kept keys.
begin()
{
    local i

    start_cluster "$1" "${KEEP[@]}"
    seq 1000 | sed 's/.*/SET kept:& value/' | cli --pipe | grep -q 'errors: 0'
    for ((i = 0; i < $1; i++)); do
        eventually is yes info_at "$i" kept_protected
    done
}

crash()
{
    kill -KILL "${PIDS[$1]}"
    ended "${PIDS[$1]}" || true
}

# Two nodes are left, and each has the replica of the other one.
two_are_left()
{
    eventually together 2 1 2
    eventually is 1000 info_at 2 kept_keys
    sleep 3
}

count_keys() { at 2 EXISTS kept:{1..1000}; }

# bats test_tags=extended
@test "a crash during the planned restart of another node loses no kept key" {
    begin 3
    kill -TERM "${PIDS[0]}"
    ended "${PIDS[0]}"
    two_are_left
    crash 1
    start_member 0 "${KEEP[@]}"
    start_member 1 "${KEEP[@]}"
    eventually together 3
    eventually is 1000 count_keys
}

@test "one of three nodes is dead, and a crash of a second one loses no kept key" {
    begin 3
    crash 0
    two_are_left
    crash 1
    start_member 1 "${KEEP[@]}"
    eventually together 2 1 2
    eventually is 1000 count_keys
}

# bats test_tags=extended
@test "a crash of two voters loses no kept key that has a replica elsewhere" {
    local i heirs=() pair

    begin 4
    for i in 0 1 2; do
        heirs[i]=$(info_at "$i" kept_heir)
    done
    # The heirs form a ring of four nodes, so two of the three voters are no neighbours in it.
    for pair in 01 02 12; do
        [[ ${heirs[${pair:0:1}]} == *:"${PORTS[${pair:1}]}" || ${heirs[${pair:1}]} == *:"${PORTS[${pair:0:1}]}" ]] || break
    done
    crash "${pair:0:1}"
    crash "${pair:1}"
    start_member "${pair:0:1}" "${KEEP[@]}"
    start_member "${pair:1}" "${KEEP[@]}"
    eventually together 4
    eventually is 1000 count_keys
}

# ---- which files count ----

# restores N [COMMAND...]: a node with the files of format 1, changed by the command, remembers N granules.
restores()
{
    local count=$1

    shift
    cp "$BATS_TEST_DIRNAME/vote_file/1.state" "$BATS_TEST_TMPDIR/state.0"
    cp "$BATS_TEST_DIRNAME/vote_file/1.state.votes" "$BATS_TEST_TMPDIR/state.0.votes"
    (cd "$BATS_TEST_TMPDIR" && "$@")
    LEASE_MS=2000 start_member 0 "${KEEP[@]}"
    eventually is 1 info_at 0 cluster_seats
    is "$count" info_at 0 cluster_votes_restored
    crash 0
}

@test "a vote file of format 1 is read" {
    restores 1024
}

@test "a damaged or short vote file costs only the sectors that are affected" {
    restores 1012 dd if=/dev/zero of=state.0.votes bs=100 seek=6 count=1 conv=notrunc
    restores 24 truncate -s 1100 state.0.votes
    restores 0 rm state.0.votes
}

@test "a vote file is void after a run of an older version, or if a later start has written another one" {
    restores 0 sed -i '/^votes /d' state.0
    restores 0 sed -i 's/^votes .*/&0/' state.0
}
