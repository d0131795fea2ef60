#!/usr/bin/env bats
# BLPOP and similar commands: which client gets an element, and when a client must not wait.

setup()
{
    load helper
    wait_for_nodes
    needs python3 redis-server
}
teardown()
{
    [ -z "${REDIS_PID:-}" ] || kill "$REDIS_PID" || true
    stop_all
}

# Compares the replies of the nodes at these ports with those of redis-server.
plays()
{
    local port
    needs_known_redis
    port=$(free_port)
    redis-server --port "$port" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" >/dev/null 3>&- &
    REDIS_PID=$!
    eventually redis-cli -p "$port" PING
    python3 -B "$BATS_TEST_DIRNAME/blocking/play.py" "$BATS_TEST_DIRNAME/blocking/stories.txt" "$port" "$@"
}

@test "waiting clients get their elements as in redis-server" {
    start_node --threads 1
    plays "$PORT"
}

@test "with several workers, waiting clients get their elements as in redis-server" {
    start_node --threads 4
    plays "$PORT"
}

@test "at any node of a cluster, waiting clients get their elements as in redis-server" {
    start_cluster 3
    plays "${PORTS[@]}"
}

# Processes a queue through these ports while a node joins.
jobs_are_done_at()
{
    local jobs=$BATS_TEST_TMPDIR/jobs played

    python3 -B "$BATS_TEST_DIRNAME/blocking/queues.py" 6000 "$@" >"$jobs" 2>&1 3>&- &
    played=$!
    eventually grep half "$jobs"
    start_member 3 --threads 2
    eventually together 4
    wait "$played" || { cat "$jobs"; false; }
}

# bats test_tags=extended
@test "each job of a queue is done exactly once while a node joins" {
    start_cluster 3 --threads 2
    jobs_are_done_at "${PORTS[1]}" "${PORTS[2]}"
}

# bats test_tags=extended
@test "cluster clients do each job of a queue exactly once while a node joins" {
    start_cluster 3 --threads 2
    jobs_are_done_at "${CLIENT_PORTS[1]}" "${CLIENT_PORTS[2]}"
}

# An element that a client gets is no longer in its list, so the reply must not wait for anything else. Here, the
# pause must not delay it.
@test "BLPOP gets its reply even if CLIENT PAUSE begins in the same transaction" {
    start_node
    cli BLPOP jobs 0 >"$BATS_TEST_TMPDIR/taken" 3>&- &
    eventually is 1 info total_blocking_keys
    printf 'MULTI\nRPUSH jobs one\nCLIENT PAUSE 3600000 ALL\nEXEC\n' | cli
    eventually is "$(printf 'jobs\none')" cat "$BATS_TEST_TMPDIR/taken"
}

times_failed()
{
    cat "${LOGS[@]}" | grep -c event=member_failed || true
}

# If a node freezes until the others declare it dead, its elements are lost. Then this starts again.
are_unblocked()
{
    local before

    until before=$(times_failed) && python3 -B "$BATS_TEST_DIRNAME/blocking/unblock.py" 400 "${PORTS[0]}" "${PORTS[1]}"; do
        [ "$(times_failed)" != "$before" ] || return 1
        eventually together 2
    done
}

@test "a client gets an element that arrives at the same moment as CLIENT UNBLOCK" {
    start_node
    python3 -B "$BATS_TEST_DIRNAME/blocking/unblock.py" 200 "$PORT" "$PORT"
    start_cluster 2
    are_unblocked
}

# Lets clients of node 0 wait for the lists ${queues[@]}. Their requests wait at node 2, but node 0 has sent them to node 1,
# which had these lists before.
wait_at_third_node()
{
    local queue had=()

    start_cluster 2
    for queue in {1..80}; do
        [ "$(holder_of "$queue")" != 1 ] || had+=("$queue")
    done
    for queue in "${had[@]}"; do
        at 0 BLPOP "$queue" 0 >"$BATS_TEST_TMPDIR/$queue" 3>&- &
        clients+=($!)
    done
    eventually is "${#had[@]}" info_at 1 total_blocking_keys
    start_member 2
    eventually together 3
    for queue in "${had[@]}"; do
        [ "$(holder_of "$queue")" != 2 ] || queues+=("$queue")
    done
    eventually is "${#queues[@]}" info_at 2 total_blocking_keys
}

# bats test_tags=extended
@test "BLPOP goes on waiting at a third node after the node in between has stopped" {
    local queue queues=() clients=()

    wait_at_third_node
    kill "${PIDS[1]}"
    eventually gone "${PIDS[1]}"
    [ "$(grep -c clients_cut_off "${LOGS[1]}")" = 0 ]
    for queue in "${queues[@]}"; do
        is 1 at 2 RPUSH "$queue" job
        eventually is "$queue"$'\n'job cat "$BATS_TEST_TMPDIR/$queue"
    done
}

@test "a client that closes its sending half gets the replies to all requests in front of BLPOP" {
    start_node --herd-protect 'page:* park 600000 lease 600000'
    head -c 3000000 /dev/zero | cli -x SET big
    { yes $'GET big\r' | head -n 20; printf 'BLPOP none 0\r\n'; } | nc -N -w 60 127.0.0.1 "$PORT" | wc -c >"$BATS_TEST_TMPDIR/got"
    is $((20 * (3000000 + 12))) cat "$BATS_TEST_TMPDIR/got"
    # The first request waits as well, until another client has loaded its value.
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET page:1\r\n' >&7
    IFS= read -r -t 60 -u 7 _
    nc -N -w 60 127.0.0.1 "$PORT" <<<$'GET page:1\r\nBLPOP none 0\r' >"$BATS_TEST_TMPDIR/got" 3>&- &
    eventually is 1 info hung_up_clients
    printf 'SET page:1 x\r\n' >&7
    wait "$!"
    is $'$1\nx' tr -d '\r' <"$BATS_TEST_TMPDIR/got"
    exec 7>&-
}

@test "a client that leaves in its second wait gets no element, even if one comes in the same turn" {
    start_node --threads 1
    exec 7<>"/dev/tcp/127.0.0.1/$PORT" 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'BLPOP jobs 0.01\r\n' >&7
    is $'*-1\r' head -n 1 <&7
    printf 'BLPOP jobs 0\r\n' >&7
    eventually is 1 info blocked_clients
    kill -STOP "$PID"
    eventually grep -q '^State:.T' "/proc/$PID/status"
    exec 7>&-
    printf 'RPUSH jobs one\r\n' >&8
    kill -CONT "$PID"
    is $':1\r' head -n 1 <&8
    is 1 cli LLEN jobs
    exec 8>&-
}

# The reader of a consumer group learns that the stream is gone, like after DEL. stories.txt plays this for PEXPIRE.
@test "XREADGROUP ends with an error if the stream is evicted, or dropped with its group of keys" {
    local reader
    start_node --maxmemory 32mb --maxmemory-policy allkeys-fifo
    wait_for_entries() {
        is OK cli XGROUP CREATE stream group '$' MKSTREAM
        cli XREADGROUP GROUP group bob BLOCK 0 STREAMS stream '>' >"$BATS_TEST_TMPDIR/read" 3>&- &
        reader=$!
        eventually is 1 info total_blocking_keys
    }
    wait_for_entries
    { head -c 36000000 /dev/urandom | base64 -w 4000 | awk '{ printf "SET filler:%d %s\r\n", NR, $0 }'; printf 'QUIT\r\n'; } |
        nc -w 60 127.0.0.1 "$PORT" >/dev/null
    wait "$reader"
    grep -q "^NOGROUP No such key 'stream'" "$BATS_TEST_TMPDIR/read"
    wait_for_entries
    cli INVALIDATE PREFIX str
    wait "$reader"
    grep -q "^NOGROUP No such key 'stream'" "$BATS_TEST_TMPDIR/read"
}

@test "CLIENT UNBLOCK ends a wait even if another command wakes the client at that moment" {
    local id

    start_node
    for _ in {1..20}; do
        exec 7<>"/dev/tcp/127.0.0.1/$PORT"
        printf 'CLIENT ID\r\nBLPOP none 0\r\n' >&7
        IFS=$':\r' read -r -t 60 -u 7 _ id _
        eventually is 1 info total_blocking_keys
        printf 'MULTI\nCLIENT UNBLOCK %d\nSWAPDB 3 4\nEXEC\n' "$id" | cli
        IFS=$'\r' read -r -t 60 -u 7 said _
        is '*-1' echo "$said"
        exec 7>&-
    done
}

@test "blocked-keys-limit limits the keys for which clients wait" {
    start_node --blocked-keys-limit 3
    cli BLPOP a b 0 >"$BATS_TEST_TMPDIR/first" 3>&- &
    eventually is 2 info total_blocking_keys
    is "ERR too many clients wait for keys (blocked-keys-limit)" cli BLPOP c d 0
    is 1 info blocked_keys_refused
    is 1 cli RPUSH b x
    eventually is "$(printf 'b\nx')" cat "$BATS_TEST_TMPDIR/first"
    is 0 info total_blocking_keys
}

@test "an error for a waiting client counts as a failed call" {
    start_node
    is OK cli XGROUP CREATE jobs workers 0 MKSTREAM
    cli XREADGROUP GROUP workers ann BLOCK 0 STREAMS jobs ">" >"$BATS_TEST_TMPDIR/refused" 3>&- &
    eventually is 1 info total_blocking_keys
    is 1 cli DEL jobs
    eventually grep -q NOGROUP "$BATS_TEST_TMPDIR/refused"
    [[ $(cli INFO commandstats) =~ cmdstat_xreadgroup:calls=1,[^:]*,failed_calls=1 ]]
}

# claims PORT: a consumer waits at this port while the only entry becomes idle, and again while it is released.
claims()
{
    local waiter

    redis-cli -p "$1" XGROUP CREATE "jobs$1" g 0 MKSTREAM
    redis-cli -p "$1" XADD "jobs$1" 1-1 n 1
    redis-cli -p "$1" XREADGROUP GROUP g one STREAMS "jobs$1" '>'
    run timeout 20 redis-cli -p "$1" XREADGROUP GROUP g two BLOCK 0 CLAIM 200 STREAMS "jobs$1" '>'
    [ "${lines[1]} ${lines[5]}" = "1-1 1" ]
    [ "${lines[4]}" -ge 200 ]

    timeout 20 redis-cli -p "$1" XREADGROUP GROUP g three BLOCK 0 CLAIM 3600000 STREAMS "jobs$1" '>' \
        >"$BATS_TEST_TMPDIR/claimed" 3>&- &
    waiter=$!
    eventually sh -c "redis-cli -p $1 XINFO CONSUMERS jobs$1 g | grep -qx three"
    redis-cli -p "$1" XNACK "jobs$1" g FAIL IDS 1 1-1
    wait "$waiter"
    grep -qx 1-1 "$BATS_TEST_TMPDIR/claimed"
}

@test "a waiting XREADGROUP with CLAIM gets an entry when it becomes idle or is released" {
    start_cluster 2
    claims "${PORTS[0]}"
    claims "${PORTS[1]}"
}

@test "XACK and an XREADGROUP without new entries do not try the requests of waiting consumers" {
    python3 -B "$BATS_TEST_DIRNAME/blocking/many_waiters.py"
}
