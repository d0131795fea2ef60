#!/usr/bin/env bats
# The voters of a cluster change: they stop, are lost, or have full disks. Clusters that grow, shrink and get other
# machines are in tests/sim_nodes/scenarios/voters_*.py.

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

# settled N I...: these nodes agree, have received all items of their slots, and know the same N voters.
settled()
{
    local voters=$1 i

    shift
    together $# "$@" || return 1
    for i in "$@"; do
        answer_from "${PORTS[i]}" INFO cluster
        [[ $SAID == *$'\n'"cluster_granules_pulling:0"$'\r'* && $SAID == *$'\n'"cluster_seats:$voters"$'\r'* &&
            $SAID == *$'\n'"cluster_seats_vouching:$voters"$'\r'* ]] || return 1
    done
}

# join I OTHER: starts node I, which knows only the address of the other one.
join()
{
    SEEDS=127.0.0.1:${CLUSTER_PORTS[$2]} start_member "$1"
}

leave()
{
    kill -TERM "${PIDS[$1]}"
    ended "${PIDS[$1]}"
}

@test "the only voter of two nodes stops as planned, and no key is lost" {
    start_cluster 2
    seq 1000 | sed 's/.*/SET key& value/' | cli --pipe >/dev/null
    is 1000 cli DBSIZE
    leave 0
    use 1
    is 1000 cli DBSIZE
    grep -q 'event=cluster_voters .*complete=1' "$LOG"
}

# bats test_tags=long
@test "if two of three voters are lost for good, corral status says what to do, and it helps" {
    start_cluster 3
    is "ERR a majority of the voters answers, so the cluster needs no new ones" cli CLUSTER VOTERS LOST
    kill -KILL "${PIDS[1]}" "${PIDS[2]}"
    advised() { corral status | grep -q "type 'corral voters --lost'"; }
    eventually advised
    corral voters --lost
    eventually settled 1 0
    is OK cli SET key value
    corral nodes | grep -q "^$(at 0 CLUSTER MYID) .* voter$"
    # The lost nodes come back after all.
    start_member 1
    start_member 2
    eventually settled 3 0 1 2
    is value at 2 GET key
}

# bats test_tags=long
@test "a new cluster waits for all its first seeds, unless an operator runs the command that corral status names" {
    local i

    SEEDS=
    for i in 0 1 2; do
        choose_port "CLUSTER_PORTS[$i]"
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    start_member 0
    start_member 1
    eventually grep -q "all first seeds answer: start the node at .*'corral voters --lost'" "$LOG"
    status_says "all first seeds answer.*'corral voters --lost'"
    is 0 info_at 1 cluster_granules_held
    corral voters --lost
    eventually settled 1 0 1
    is OK cli SET key value
    start_member 2
    eventually settled 3 0 1 2
    is value at 2 GET key
}

# bats test_tags=extended
@test "nodes whose only seed is one name for all of them choose three voters" {
    local i port

    unshare --mount true || skip "only root can replace /etc/hosts"
    printf '127.0.1.%d cache.test\n' 1 2 3 >"$BATS_TEST_TMPDIR/hosts"
    # shellcheck disable=SC2016 # the inner shell expands the words
    INSIDE=(unshare --mount sh -c 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"' "$BATS_TEST_TMPDIR/hosts")
    port=$(free_port)
    SEEDS=cache.test
    for i in 0 1 2; do
        CLUSTER_PORTS[i]=$port
        start_member "$i" --bind "127.0.1.$((i + 1)) 127.0.0.1" --cluster-announce-ip "127.0.1.$((i + 1))"
        ((i != 1)) || eventually status_says 'cluster-seeds do not say which nodes are voters'
    done
    eventually settled 3 0 1 2
    is strict info_at 0 cluster_consistency
}

# ---- disks ----

fill_keys()
{
    seq 1000 | sed 's/.*/SET key& value/' | cli --pipe | grep -q 'errors: 0'
}

# break_disk I: node I can write neither a new state file, nor its spare one.
break_disk()
{
    local state=$BATS_TEST_TMPDIR/state.$1

    eventually test -s "$state.spare"
    eventually mkdir "$state.new"
    rm "$state.spare"
}

status_says()
{
    corral status | grep -q "$1"
}

# bats test_tags=extended
@test "a voter whose disk is full hands over its vote, and corral status names the disk" {
    local disk=$BATS_TEST_TMPDIR/disk

    unshare --mount true || skip "only root can mount a small disk"
    mkdir "$disk"
    # shellcheck disable=SC2016 # the inner shell expands the words
    INSIDE=(unshare --mount sh -c 'mount -t tmpfs -o size=64k none "$0" && exec "$@"' "$disk")
    start_member 0 --cluster-config-file "$disk/state"
    INSIDE=()
    disk=/proc/$PID/root$disk
    eventually test -s "$disk/state.spare"
    eventually is OK cli SET key1 value
    fill_keys
    # A write that is under way frees a block afterwards, so the disk is filled again until the node notices it.
    fill_disk()
    {
        head -c 100000 /dev/zero >>"$disk/filler" || true
        status_says '^disk .*this node (.*/disk/state: No space left on device)'
    }
    fill_disk || true
    join 1 0
    use 0
    eventually fill_disk
    eventually settled 1 0 1
    use 1
    eventually status_says "^disk .*the node at 127.0.0.1:${PORTS[0]} is full"
    leave 0
    is 1000 cli DBSIZE
    is 0 info_at 1 cluster_disks_failing
}

@test "a voter that cannot write its state file stays while the cluster needs it" {
    start_cluster 2
    fill_keys
    break_disk 0
    kill -TERM "${PIDS[0]}"
    eventually grep -q 'event=cluster_stop_delayed .*state.0' "${LOGS[0]}"
    use 1
    eventually status_says "^disk .*the node at 127.0.0.1:${PORTS[0]} .*cannot write"
    run corral drain "127.0.0.1:${CLUSTER_PORTS[0]}"
    [ "$status" = 1 ]
    [[ $output == *"cannot hand over its vote"*"is not stopped"* ]]
    rmdir "$BATS_TEST_TMPDIR/state.0.new"
    ended "${PIDS[0]}"
    is 1000 cli DBSIZE
}

@test "a stop that leaves the other nodes without a majority does not end with 0" {
    local code=0

    start_cluster 2 --cluster-config-file ""
    eventually is 1 info_at 0 cluster_vote_needed
    is 0 info_at 1 cluster_vote_needed
    run corral drain "127.0.0.1:${CLUSTER_PORTS[0]}"
    [ "$status" = 1 ]
    [[ $output == *"the other nodes serve nothing without it"* ]]
    ended "${PIDS[0]}" || code=$?
    [ "$code" = 1 ]
    grep -q 'warning event=cluster_majority_lost' "${LOGS[0]}"
    leave 1
}
