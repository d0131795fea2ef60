#!/usr/bin/env bats
# With the option standby, the keys of a killed node stay available, and no client reads an old value: server/standby.

setup()
{
    load helper
    load cluster/loop
    wait_for_nodes
    needs python3
}

teardown() { stop_all; }

KEYS=3000

# fill FIRST VALUE [STEP]: sets the keys k:FIRST, k:FIRST+STEP and so on
fill()
{
    seq -f "SET k:%.0f $2" "$1" "${3:-1}" "$KEYS" | redis-cli -p "${PORTS[0]}" --pipe | grep -q 'errors: 0'
}

# count VALUE: prints how many of the keys have this value, according to the node 0
count()
{
    seq -f 'GET k:%.0f' 1 "$KEYS" | redis-cli -p "${PORTS[0]}" | grep -c "^$1\$" || true
}

copied()
{
    local i

    for i in "$@"; do
        [ "$(info_at "$i" cluster_standby_percent)" -ge 99 ] || return 1
    done
}

# sum_of FIELD: adds this field of INFO of all three nodes
sum_of()
{
    echo $(($(info_at 0 "$1") + $(info_at 1 "$1") + $(info_at 2 "$1")))
}

has_reached() # FIELD NUMBER
{
    [ "$(sum_of "$1")" -ge "$2" ]
}

all_vouch() # I
{
    is "$(info_at "$1" cluster_seats)" info_at "$1" cluster_seats_vouching
}

# start_voting N [options]: like start_cluster. A voter that has started late is silent for the time of a lease. If a
# node died meanwhile, no majority would know that its copies are current.
start_voting()
{
    local i

    start_cluster "$@"
    for ((i = 0; i < $1; i++)); do
        eventually all_vouch "$i"
    done
}

# kill_node I: as in a crash, without a word to the others
kill_node()
{
    kill -KILL "${PIDS[$1]}"
    eventually is ok info_at 0 cluster_state
}

@test "when a node is killed, another one serves its keys" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    kill_node 1
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
    # The copies become ordinary items, which are copied again.
    eventually is 0 info_at 0 cluster_granules_pulling
    eventually copied 0 2
    [ $(($(info_at 0 cluster_standby_inherited) + $(info_at 2 cluster_standby_inherited))) -gt 0 ] # one is the heir
}

all_protected()
{
    is yes info_at 0 kept_protected && is yes info_at 1 kept_protected && is yes info_at 2 kept_protected
}

# jobs_and_sessions COMMAND...: sends these commands for 1,000 sessions, and for as many queues in database 1
jobs_and_sessions()
{
    { seq -f "$1" 1000 && echo 'SELECT 1' && seq -f "$2" 1000; } | redis-cli -p "${PORTS[0]}" >"$OUT"
}

# bats test_tags=extended
@test "with standby kept, sessions and jobs survive a crash while the cache is full" {
    OUT=$BATS_TEST_TMPDIR/out
    start_voting 3 --standby kept --keep 'db:1 session:*' --maxmemory 64mb --pack no
    jobs_and_sessions 'SET session:%.0f user EX 2000' 'LPUSH queue:%.0f job'
    eventually all_protected
    "$CORRAL_BIN/corral-load" --port "$PORT" --keys 300000 --value-size 1000 --ratio 0:1 --requests 300000 \
        --distribution sequential --pipeline 64 >/dev/null
    eventually has_reached evicted_keys 50000
    eventually all_protected # again, if a node has answered too late
    jobs_and_sessions 'EXPIRE session:%.0f 3600' 'LPUSH queue:%.0f last'
    kill_node 1
    jobs_and_sessions 'TTL session:%.0f' 'LRANGE queue:%.0f 0 -1'
    is 1000 grep -c '^3[0-9][0-9][0-9]$' "$OUT"
    is 1000 grep -c '^job$' "$OUT"
    is 1000 grep -c '^last$' "$OUT"
}

# holder_of_slot_0: prints the index of the joint node
holder_of_slot_0()
{
    local port i

    port=$(redis-cli -p "${PORTS[0]}" --json CLUSTER SLOTS | python3 -c \
        'import json, sys; print(next(node[1] for first, _, node, *_ in json.load(sys.stdin) if first == 0))')
    for i in 0 1 2; do
        [ "$(redis-cli -p "$port" CLUSTER MYID)" != "$(redis-cli -p "${PORTS[$i]}" CLUSTER MYID)" ] || echo "$i"
    done
}

all_jobs() # PORT
{
    printf 'LRANGE jobs:%s 0 -1\n' {0..15} '{06S}' | redis-cli -p "$1" | sort -n
}

# bats test_tags=extended
@test "with standby kept, a queue that is in use at the joint node survives the crash of that node" {
    local joint port

    start_voting 3 --standby kept --keep 'jobs:*' --threads 2
    joint=$(holder_of_slot_0)
    port=${PORTS[(joint + 1) % 3]}
    eventually all_protected
    # {06S} is in slot 0, and the 16 queues are in other slots.
    seq 800 | awk '{ print "RPUSH jobs:" $1 % 16, $1 } $1 > 400 { print "LMOVE jobs:" $1 % 16, "jobs:{06S} LEFT RIGHT" }' |
        redis-cli -p "$port" >/dev/null
    [ "$(info_at "$joint" cluster_joint_requests)" -gt 0 ]
    kill -KILL "${PIDS[$joint]}"
    eventually is 400 redis-cli -p "$port" LLEN 'jobs:{06S}'
    eventually is "$(seq 800)" all_jobs "$port"
}

# bats test_tags=extended
@test "a node that is killed and starts again at once gets its keys back" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    kill -KILL "${PIDS[1]}"
    start_member 1 --standby yes
    eventually together 3
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
    [ "$("$CORRAL_BIN/corral" -p "${PORTS[0]}" status | grep -c 'have a second copy')" = 1 ]
}

# bats test_tags=extended
@test "clients that read and write meanwhile see no old value when nodes are killed" {
    start_voting 3 --standby yes --threads 2
    begin_loop --keys 4000 --lossy "${PORTS[0]}" "m${MC_PORTS[0]}"
    for node in 1 2; do
        eventually copied 0 1 2
        kill_node $node
        start_member $node --standby yes --threads 2
        eventually together 3
    done
    end_loop
    grep -q ' stale=0' "$BATS_TEST_TMPDIR/figures"
}
