#!/usr/bin/env bats
# Tests with a million keys, because a step that is quick with a thousand keys may delay clients then. `make
# test-size` runs them, which takes some minutes.
#
#   SIZE       number of keys, and of members of a collection (1000000)
#   MOMENT_MS  duration of a cut or a pause (1000). After about 1500, a node that is cut off refuses requests

SIZE=${SIZE:-1000000}
MOMENT_MS=${MOMENT_MS:-1000}
LIGHT=2000 # number of keys of the client that runs in the meantime
CLIENT=()  # a command that runs this client, for example in a namespace
WAIT_S=600 # a busy machine moves a million keys slowly

setup()
{
    PATIENCE_MS=$((WAIT_S * 1000))
    load ../system/helper
    wait_for_nodes
}

# A restarted node is not a child of the test, so its pid comes from INFO.
teardown()
{
    local i

    for i in "${!PORTS[@]}"; do
        STARTED+=($(pid_of "$i"))
    done
    for i in "${!NET_PIDS[@]}"; do
        STARTED+=($(net_info "$i" process_id))
    done
    stop_all
    [ -z "${TAG:-}" ] || net_down
}

pid_of()
{
    info_at "$1" process_id 2>/dev/null || true
}

fill_keys()
{
    load_with --preload --seconds 0 --keys "$SIZE" --value-size 20
}

# add COMMAND KEY [awk's text of one member]: adds a million members, 500 in each request.
add()
{
    seq "$SIZE" | awk -v begin="$1 $2" -v pair="${3:-0}" '
        NR % 500 == 1 { printf "%s%s", (NR > 1 ? "\r\n" : ""), begin }
        pair { printf " %s", $1 }
        { printf " m%s", $1 }
        END { printf "\r\n" }' | redis-cli -p "$PORT" --pipe | grep -q 'errors: 0'
}

COUNTS=(ZCARD HLEN SCARD LLEN)

fill_collections()
{
    local number

    for number in $(seq "${1:-1}"); do
        add ZADD "ZCARD:$number" 1
        add HSET "HLEN:$number" 1
        add SADD "SCARD:$number"
        add RPUSH "LLEN:$number"
    done
}

collections_are_there()
{
    local number count

    for number in $(seq "${1:-1}"); do
        for count in "${COUNTS[@]}"; do
            is "$SIZE" cli "$count" "$count:$number" || return 1
        done
    done
}

# start_light_load HOST:PORT...: starts a client that reads and changes its own keys at these nodes until
# end_light_load.
start_light_load()
{
    "${CLIENT[@]}" python3 "$BATS_TEST_DIRNAME/reader.py" "$BATS_TEST_TMPDIR/stop" "$BATS_TEST_TMPDIR/ready" "$LIGHT" "$@" \
        >"$BATS_TEST_TMPDIR/figures" 2>&1 3>&- &
    LOOP=$!
    STARTED+=("$LOOP")
    eventually [ -e "$BATS_TEST_TMPDIR/ready" ]
}

end_light_load()
{
    touch "$BATS_TEST_TMPDIR/stop"
    wait "$LOOP"
    sed 's/^/# /' "$BATS_TEST_TMPDIR/figures" >&3
    grep -q 'misses=0 errors=0' "$BATS_TEST_TMPDIR/figures"
}

# All nodes serve a share of the keys, and have received all their items.
settled()
{
    local i

    together "$1" || return 1
    for i in $(seq 0 $(($1 - 1))); do
        [ "$(info_at "$i" cluster_granules_pulling)" = 0 ] || return 1
    done
}

# drain_and_start I: stops node I and starts it again, as when an operator replaces a machine.
drain_and_start()
{
    local pid

    pid=$(pid_of "$1")
    at "$1" CLUSTER DRAIN
    eventually gone "$pid"
    start_member "$1" --maxmemory 2gb
    use 0
}

@test "no key is lost and no client gets an error while nodes of a cluster are restarted and drained, ten times" {
    local turn node

    start_cluster 3 --maxmemory 2gb
    fill_keys
    start_light_load "${PORTS[@]/#/127.0.0.1:}"
    for turn in 0 1 2 3 4 5 6 7 8 9; do
        node=$((turn % 3))
        if [ $((turn % 2)) = 0 ]; then
            "$CORRAL_BIN/corral" -p "${PORTS[(node + 1) % 3]}" restart "127.0.0.1:${PORTS[node]}" --timeout "$WAIT_S"
        else
            drain_and_start "$node"
        fi
        eventually settled 3
        echo "turn $turn: $(cli DBSIZE) keys"
        is $((SIZE + LIGHT)) cli DBSIZE
    done
    end_light_load
}

# All three nodes serve their shares, and every voter confirms the keys of each node. Then one node may stop.
may_stop_one()
{
    local k

    net_agree 3 1 2 3 || return 1
    for k in 1 2 3; do
        net_ask "$k" INFO cluster
        [ "$(info_field cluster_granules_pulling)" = 0 ] && [ "$(info_field cluster_seats_vouching)" = 3 ] || return 1
    done
}

# disturb TURN K: cuts node K off from the other two for a moment, but not from the clients, or freezes it, or does
# nothing.
disturb()
{
    local others="{ $NET.$(($2 % 3 + 1)), $NET.$((($2 + 1) % 3 + 1)) }" pid

    case $(($1 % 3)) in
    0)
        at "$2" nft "add table inet test
            add chain inet test in { type filter hook input priority 0; }
            add chain inet test out { type filter hook output priority 0; }
            add rule inet test in ip saddr $others drop
            add rule inet test out ip daddr $others drop"
        pause_ms "$MOMENT_MS"
        heal "$2"
        ;;
    1)
        pid=$(net_info "$2" process_id)
        kill -STOP "$pid"
        pause_ms "$MOMENT_MS"
        kill -CONT "$pid"
        ;;
    esac
}

# Stops a node as a service manager does, with a stop hook and then SIGTERM, and starts it again.
stop_and_start()
{
    local pid

    pid=$(net_info "$1" process_id)
    net_cli "$1" SHUTDOWN || true
    kill -TERM "$pid" 2>/dev/null || true
    eventually gone "$pid"
    net_node "$1" --maxmemory 2gb --keep 'light:*'
}

@test "no key is lost and no client gets an error while nodes are restarted after short cuts and pauses, ten times" {
    local turn node

    load ../system/cluster/net
    net_needed
    net_up 4 # the clients run on the fourth machine
    for node in 1 2 3; do
        net_node "$node" --maxmemory 2gb --keep 'light:*'
    done
    eventually may_stop_one
    at 4 "$CORRAL_BIN/corral-load" --host "$NET.1" --preload --seconds 0 --keys "$SIZE" --value-size 20
    CLIENT=(ip netns exec "$TAG-4")
    start_light_load "$NET.1:6379" "$NET.2:6379" "$NET.3:6379"
    for turn in 0 1 2 3 4 5 6 7 8 9; do
        disturb "$turn" $((turn % 3 + 1))
        node=$(((turn / 2) % 3 + 1))
        if [ $((turn % 2)) = 0 ]; then
            at "$node" "$CORRAL_BIN/corral" -h "$NET.$node" restart "$NET.$node:6379" --timeout "$WAIT_S"
        else
            eventually may_stop_one
            stop_and_start "$node"
        fi
        eventually may_stop_one
        echo "turn $turn: $(net_cli 1 DBSIZE) keys"
        is $((SIZE + LIGHT)) net_cli 1 DBSIZE
    done
    end_light_load
}

@test "KEYS of a cluster is not given up while the nodes are working on it" {
    local i

    start_cluster 3 --maxmemory 2gb
    fill_keys
    for i in 0 1 2; do
        is OK at "$i" CONFIG SET cluster-forward-timeout 50 cluster-busy-timeout 50
    done
    for i in 1 2 3; do
        is "$SIZE" eval 'cli KEYS "*" | wc -l'
    done
}

@test "a new node gets its share of the keys, and none is lost" {
    start_cluster 2 --maxmemory 2gb
    fill_keys
    start_member 2 --maxmemory 2gb
    use 0
    eventually settled 3
    is "$SIZE" cli DBSIZE
    [ "$(info_at 2 cluster_handover_taken)" -gt $((SIZE / 5)) ]
    is 0 info_at 2 cluster_handover_lost
}

@test "collections of a million members move to a new node, and back when it is drained" {
    local pid

    start_cluster 2 --maxmemory 4gb
    fill_collections 3
    start_member 2 --maxmemory 4gb
    pid=$PID
    use 0
    eventually settled 3
    collections_are_there 3
    at 2 CLUSTER DRAIN
    eventually gone "$pid"
    eventually settled 2
    collections_are_there 3
}

@test "with a save-file, a node has its keys and collections again after a restart" {
    start_node --maxmemory 4gb --save-file "$BATS_TEST_TMPDIR/saved"
    fill_keys
    fill_collections
    stop_node
    start_node --maxmemory 4gb --save-file "$BATS_TEST_TMPDIR/saved"
    is $((SIZE + 4)) cli DBSIZE
    collections_are_there
}

# steps SUBJECT...: takes each subject through a compaction, backups, restarts, a planned stop, a join and a failover.
steps()
{
    local subject

    for subject; do
        echo "# $subject" >&3
        python3 "$BATS_TEST_DIRNAME/steps.py" "$subject" | sed 's/^/#   /' >&3
        [ "${PIPESTATUS[0]}" = 0 ]
    done
}

@test "steps: a busy queue of a quarter of maxmemory needs no second copy, and evicts no more of the cache" {
    steps queue queue-in-full-cache
}

@test "steps: so do the other collections" {
    steps hash timed-hash set sorted-set stream
}

@test "steps: the longest key, the longest values and the largest filters" {
    steps longest-key default-value largest-value bloom-filter quotient-filter
}

@test "steps: collections of 1000 MB" {
    steps largest-queue largest-hash
}
