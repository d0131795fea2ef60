#!/usr/bin/env bats
# Times go on while keys move between nodes: keys end when they would have, and so do the waits of blocking commands.

setup()
{
    load helper
    wait_for_nodes
    OUT=$BATS_TEST_TMPDIR/out
    END=$((${EPOCHREALTIME/[.,]/} / 1000 + 3600000))
}

teardown() { stop_all; }

# A node is frozen for STALL_MS. A key may end earlier by the latency of the fastest message, which is far less.
STALL_MS=700 EARLY_MS=350 ROUNDING_MS=10

# Starts two nodes. Sets JOINT and AWAY to their numbers, and KEY to a key of the node AWAY.
start_pair()
{
    local n=0

    start_cluster 2 --cluster-drain-timeout 0 "$@"
    JOINT=$(holder_of '{06S}') # this key has slot 0
    AWAY=$((1 - JOINT))
    until KEY=key$((n += 1)) && [ "$(holder_of "$KEY")" = "$AWAY" ]; do :; done
}

# to_joint_node KEY...: lets the joint node fetch these keys.
to_joint_node()
{
    at "$JOINT" EVAL 'return 1' $(($# + 1)) '{06S}' "$@"
}

# on_time: reads Unix times in milliseconds, one in each line, and checks that all of them are END.
on_time()
{
    awk -v end="$END" -v early="$EARLY_MS" -v late="$ROUNDING_MS" '
        $1 < end - early || $1 > end + late { print "a key ends " $1 - end " ms late"; wrong = 1; exit }
        END { exit wrong || NR == 0 }' >&2
}

has_grown() # I FIELD BEFORE
{
    [ "$(info_at "$1" "$2")" -gt "$3" ]
}

# stalled_move GIVER TAKER COMMAND...: the command makes the taker ask for keys. First the giver is frozen while the
# question waits for it, and then the taker while the answer waits.
stalled_move()
{
    local client

    freeze "${PIDS[$1]}"
    "${@:3}" >"$OUT" 3>&- &
    client=$!
    pause_ms "$STALL_MS"
    freeze "${PIDS[$2]}"
    kill -CONT "${PIDS[$1]}"
    pause_ms "$STALL_MS"
    kill -CONT "${PIDS[$2]}"
    wait "$client"
}

@test "keys end on time after a handover between busy nodes" {
    local keys=(\{{1..20}\}{1..40}) tag=1

    start_cluster 1
    printf "SET %s $(printf '%04000d' 0) PXAT $END\n" "${keys[@]}" | redis-cli -p "$PORT" >"$OUT"
    start_member 1 --cluster-handover-rate 64kb # so most keys move only when a request needs them
    eventually has_grown 1 cluster_handover_taken 0
    while [ "$(holder_of "$tag")" != 1 ]; do tag=$((tag % 20 + 1)); done
    stalled_move 0 1 at 1 EXISTS "{$tag}"{1..40}
    printf 'PEXPIRETIME %s\n' "${keys[@]}" | redis-cli -p "${PORTS[1]}" | on_time
}

@test "keys and fields end on time after a visit to a busy joint node" {
    start_pair
    is OK at "$JOINT" SET "$KEY" v PXAT "$END"
    is 1 at "$JOINT" HSET "{$KEY}hash" field v
    is 1 at "$JOINT" HPEXPIREAT "{$KEY}hash" "$END" FIELDS 1 field
    stalled_move "$AWAY" "$JOINT" to_joint_node "$KEY" "{$KEY}hash"
    at "$JOINT" PEXPIRETIME "$KEY" | on_time
    at "$JOINT" HPEXPIRETIME "{$KEY}hash" FIELDS 1 field | on_time
}

@test "a key ends on time after it has returned to its busy home" {
    start_pair
    is OK redis-cli -p "$PORT" -n 1 SET "$KEY" v PXAT "$END"
    is 1 redis-cli -p "${PORTS[JOINT]}" -n 1 EVAL 'return 1' 2 '{06S}' "$KEY"
    # Before the home empties database 0, it takes all its keys back.
    stalled_move "$JOINT" "$AWAY" redis-cli -p "${CLIENT_PORTS[AWAY]}" FLUSHDB
    redis-cli -p "$PORT" -n 1 PEXPIRETIME "$KEY" | on_time
}
