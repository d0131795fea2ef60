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

# ---- blocking commands ----

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# wait_at I COMMAND...: sends a blocking command over a connection of its own, and adds this to WAITING.
wait_at()
{
    local fd

    exec {fd}<>"/dev/tcp/127.0.0.1/${PORTS[$1]}"
    resp "${@:2}" >&"$fd"
    WAITING+=("$fd")
}

# If a timeout of 4 s began again after 3 s, the reply would come after 7 s.
# times_out_after_move COMMAND...: runs the command, which moves the keys, and checks when the replies arrive.
times_out_after_move()
{
    local began fd

    began=$(now_ms)
    pause_ms 3000
    "$@" >"$OUT"
    for fd in "${WAITING[@]}"; do
        [[ $(lines "$fd" 1) == '*'* ]] || return 1
        [ $(($(now_ms) - began)) -gt 3500 ] || return 1
    done
    echo "the last reply came after $(($(now_ms) - began)) ms"
    [ $(($(now_ms) - began)) -lt 6500 ]
}

wait_in_all_ways() # I KEY
{
    at "$1" XGROUP CREATE "{$2}stream" block '$' MKSTREAM >"$OUT"
    at "$1" GETLEASE "{$2}lease" >"$OUT"
    wait_at "$1" BLPOP "{$2}list" 4
    wait_at "$1" BLMOVE "{$2}list" "{$2}other" LEFT LEFT 4.0
    wait_at "$1" BZMPOP 4 1 "{$2}sorted" MIN
    wait_at "$1" XREAD BLOCK 4000 STREAMS "{$2}stream" '$'
    wait_at "$1" XREADGROUP GROUP block block BLOCK 4000 STREAMS "{$2}stream" '>'
    wait_at "$1" GETLEASE "{$2}lease" WAIT 4000
}

@test "timeouts go on when a script moves the keys for which clients wait" {
    start_pair --lease-min-ms 600000 --lease-max-ms 600000
    wait_in_all_ways "$JOINT" "$KEY"
    wait_in_all_ways "$AWAY" "$KEY"
    times_out_after_move to_joint_node "{$KEY}"{list,other,sorted,stream,lease}
}

@test "timeouts go on when the node of the keys stops, and BLPOP without a timeout goes on waiting" {
    local stays forever

    ANSWER_MS=2000 # less than the clients wait before their keys move
    start_pair --lease-min-ms 600000 --lease-max-ms 600000 --cluster-drain-timeout 60
    stays=$JOINT
    exec {forever}<>"/dev/tcp/127.0.0.1/${PORTS[stays]}"
    resp BLPOP "{$KEY}jobs" 0 >&"$forever"
    wait_in_all_ways "$stays" "$KEY"
    times_out_after_move kill "${PIDS[AWAY]}"
    is 1 at "$stays" RPUSH "{$KEY}jobs" job
    is '*2' lines "$forever" 1
}

@test "GETLEASE with WAIT 0 waits for a moving key only for cluster-forward-timeout" {
    local tag=1

    start_cluster 1 --cluster-drain-timeout 0
    printf "SET %s $(printf '%04000d' 0)\n" \{{1..20}\}{1..40} | redis-cli -p "$PORT" >"$OUT"
    start_member 1 --cluster-handover-rate 64kb --cluster-drain-timeout 0
    eventually has_grown 1 cluster_handover_taken 0
    while [ "$(holder_of "$tag")" != 1 ]; do tag=$((tag % 20 + 1)); done
    is OK at 1 CONFIG SET cluster-forward-timeout 10
    freeze "${PIDS[0]}"
    wait_at 1 GETLEASE "{$tag}new" WAIT 0
    resp INFO cluster >&"${WAITING[0]}"
    is '*8' lines "${WAITING[0]}" 1
    # Without a limit, the request would end only when the frozen node counts as dead, which ends the handover.
    [[ $(timeout 60 grep -m 1 ^cluster_granules_pulling: <&"${WAITING[0]}") == *:[1-9]* ]]
}

@test "XREAD gets the entry of the script that has moved its stream" {
    start_pair
    wait_at "$AWAY" XREAD BLOCK 0 STREAMS "$KEY" '$'
    eventually is 1 info_at "$AWAY" total_blocking_keys
    # After its first write, the script runs on without a break. So XREAD cannot follow its stream before XADD.
    is 1-1 at "$JOINT" EVAL "redis.call('SET', KEYS[1], 1) return redis.call('XADD', ARGV[1], '1-1', 'a', 'b')" \
        1 '{06S}' "$KEY"
    read -r -t 10 -u "${WAITING[0]}" line
    [ "$line" = $'*1\r' ]
}
