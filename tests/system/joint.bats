#!/usr/bin/env bats
# Requests whose keys are on several nodes are executed as on one redis.

setup() { load helper; wait_for_nodes; load ../clients/clients; OUT=$BATS_TEST_TMPDIR/out; }
teardown() { stop_all; }

# keys_apart: sets K[0], K[1] and K[2] to keys of nodes 0, 1 and 2.
keys_apart()
{
    local i n=0

    K=()
    while [ "${#K[@]}" -lt 3 ]; do
        n=$((n + 1))
        i=$(holder_of "key$n")
        [ -n "${K[i]:-}" ] || K[i]=key$n
    done
}

@test "RENAME, SMOVE and scripts with keys of several nodes" {
    local i

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        is OK at "$i" SET "${K[i]}" "value$i"
        is OK at "$i" RENAME "${K[i]}" "${K[(i + 1) % 3]}"
        is "value$i" at "$i" GET "${K[(i + 1) % 3]}"
        is "" at "$i" GET "${K[i]}"
        is 1 at "$i" DEL "${K[(i + 1) % 3]}"
    done
    for i in 0 1 2; do
        is "$((i + 1))" at "$i" EVAL "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])
            return redis.call('INCR', KEYS[3])" 3 "${K[@]}"
    done
    for i in 0 1 2; do
        is 3 at "$i" GET "${K[0]}"
        is 3 at "$i" GET "${K[1]}"
        is 3 at "$i" GET "${K[2]}"
    done
}

in_db() # DATABASE I COMMAND...
{
    redis-cli -p "${PORTS[$2]}" -n "$1" "${@:3}"
}

@test "COPY and MOVE find their target in any database, also if it is at the joint node" {
    local i from to script="return redis.call('MOVE', KEYS[1], 1)"

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        from=${K[i]} to=${K[(i + 1) % 3]}
        is OK at "$i" SET "$from" "value$i"
        is 1 at "$i" COPY "$from" "$to" DB 0 REPLACE
        is "value$i" at "$i" GET "$to"
        is 1 at "$i" COPY "$from" "$to" DB 2
        is 0 at "$i" COPY "$from" "$to" DB 2
        is "value$i" in_db 2 "$i" GET "$to"
    done
    for i in 0 1 2; do
        # Only the targets are at the joint node.
        from="{${K[i]}}moved"
        is OK at "$i" SET "$from" new
        is 1 in_db 1 "$i" EVAL "redis.call('SET', KEYS[1], 'old') return 1" 4 "$from" "${K[@]}"
        is 0 at "$i" MOVE "$from" 1
        is 0 at "$i" EVAL "$script" 1 "$from"
        is 1 in_db 1 "$i" DEL "$from"
        use "$i"
        is $'+OK\n+QUEUED\n*1\n:1\n+OK' inline MULTI "MOVE $from 1" EXEC
        is new in_db 1 "$(((i + 1) % 3))" GET "$from"
        is 0 at "$i" EXISTS "$from"
    done
}

@test "clients that wait for lists of several nodes get each element once" {
    local i k clients=()

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        at "$i" BRPOP "${K[@]}" 60 >"$OUT.$i" &
        clients+=($!)
    done
    for i in 0 1 2; do
        is 1 at "$i" LPUSH "${K[i]}" "element$i"
    done
    wait "${clients[@]}"
    sort "$OUT".? >"$OUT"
    is 3 grep -c '^element' "$OUT"
    is 3 grep -c '^key' "$OUT"
    for k in "${K[@]}"; do
        is 0 at 0 EXISTS "$k"
    done
}

# joint_node: prints the number of the node that executes requests with keys of several nodes.
joint_node()
{
    local i

    at 0 EVAL "return 1" 2 "{${K[0]}}" "{${K[1]}}" >"$OUT"
    for i in 0 1 2; do
        [ "$(info_at "$i" cluster_joint_requests)" = 0 ] || echo "$i"
    done
}

# The joint node has the second list only as a guest. FLUSHDB at that list's node takes it back.
@test "BLMOVE finds its second list again after this has returned to its node" {
    local joint i

    serve_cluster
    keys_apart
    joint=$(joint_node)
    i=$(((joint + 1) % 3))
    at "$joint" BLMOVE "${K[joint]}" "${K[i]}" RIGHT LEFT 0 >"$OUT" 3>&- &
    eventually is 1 info_at "$joint" total_blocking_keys
    eventually is 1 info_at "$joint" cluster_joined_guests # the keys of joint_node have returned
    is OK redis-cli -p "${CLIENT_PORTS[i]}" FLUSHDB
    is 1 at "$i" LPUSH "${K[joint]}" job
    wait "$!"
    is job cat "$OUT"
    is job at "$i" LRANGE "${K[i]}" 0 -1
}

# The other guests are needed later than the lists, but only they return.
@test "the second list of BLMOVE stays at the joint node while clients wait" {
    local joint i n taken clients=()

    serve_cluster
    keys_apart
    joint=$(joint_node)
    i=$(((joint + 1) % 3))
    for n in {1..8}; do # so that each worker has some of these clients
        at "$joint" BLMOVE "${K[joint]}" "{${K[i]}}$n" RIGHT LEFT 0 >"$OUT.$n" 3>&- &
        clients+=($!)
    done
    eventually is 8 info_at "$joint" total_blocking_keys
    at "$joint" EVAL "return 1" 3 "${K[@]}" >"$OUT"
    eventually is 8 info_at "$joint" cluster_joined_guests
    taken=$(info_at "$joint" cluster_joined_keys_taken)
    is 8 at "$joint" LPUSH "${K[joint]}" {1..8}
    wait "${clients[@]}"
    is "$taken" info_at "$joint" cluster_joined_keys_taken
}

@test "a transaction with keys of several nodes is atomic" {
    local i sum clients=()

    serve_cluster
    keys_apart
    # Each transaction adds 5 to one counter and subtracts 5 from another.
    for i in 0 1 2; do
        for _ in {1..200}; do
            printf 'MULTI\r\nINCRBY %s 5\r\nDECRBY %s 5\r\nEXEC\r\n' "${K[i]}" "${K[(i + 1) % 3]}"
        done | redis-cli -p "${PORTS[i]}" >"$OUT.$i" &
        clients+=($!)
    done
    for _ in {1..50}; do
        sum=$(at 1 EVAL "local sum = 0 for _, key in ipairs(KEYS) do sum = sum + (redis.call('GET', key) or 0) end
            return sum" 3 "${K[@]}")
        [ "$sum" = 0 ]
    done
    wait "${clients[@]}"
    for i in 0 1 2; do
        is 0 at "$i" GET "${K[i]}"
    done
}

@test "scripts can use keys that they have not declared, before and after they write" {
    local i script

    serve_cluster
    keys_apart
    # The first request creates an id, and then a key with this id, as job queues do.
    script="local id = redis.call('INCR', KEYS[1]) redis.call('HSET', ARGV[1] .. id, 'id', id)
        return redis.call('HGET', ARGV[1] .. id, 'id')"
    for i in 0 1 2; do
        is "$((i + 1))" at "$i" EVAL "$script" 2 "${K[0]}" "${K[1]}" job:
        is "$((i + 1))" at 2 HGET "job:$((i + 1))" id
    done
    # A script with keys of one node, or without keys, starts again at the joint node.
    is OK at 0 SET "${K[2]}" text
    for i in 0 1 2; do
        is text at "$i" EVAL "return redis.call('GET', ARGV[1])" 1 "${K[i]}" "${K[2]}"
        is text at "$i" EVAL "return redis.call('GET', ARGV[1])" 0 "${K[2]}"
    done
}

# A node notes which scripts need undeclared keys of other nodes. From then on, it sends them to the joint node. A request
# that was already sent to the node of its declared key must stay there.
@test "a script runs once, even if it turns out meanwhile that it belongs on the joint node" {
    local script="return redis.call('INCR', ARGV[1])" i joint home asked node

    serve_cluster
    keys_apart
    at 0 EVAL "return 1" 2 "{${K[0]}}" "{${K[1]}}" >"$OUT" # keys of the same nodes
    for i in 0 1 2; do
        [ "$(info_at "$i" cluster_joint_requests)" = 0 ] || joint=$i
    done
    home=$(((joint + 1) % 3)) asked=$(((joint + 2) % 3))
    is OK only_at "$home" CLIENT PAUSE 600000 WRITE
    # With tracking, the node looks at each request again when its reply has arrived.
    exec {node}<>"/dev/tcp/127.0.0.1/${PORTS[asked]}"
    resp CLIENT TRACKING ON >&"$node"
    is +OK lines "$node" 1
    resp EVAL "$script" 1 "${K[home]}" "${K[home]}" >&"$node"
    waits() { at "$asked" CLIENT LIST | grep -q 'cmd=eval'; }
    eventually waits
    is 1 at "$asked" EVAL "$script" 1 "${K[asked]}" "${K[joint]}"
    is OK only_at "$home" CLIENT UNPAUSE
    is :1 lines "$node" 1
    is 1 at "$asked" GET "${K[home]}"
    resp PING >&"$node"
    is +PONG lines "$node" 1
    exec {node}>&-
}

# watched NODE KEY VALUE: prints the reply to EXEC after a WATCH of KEY. If VALUE is not empty, another client
# stores it in the meantime.
watched()
{
    local replies

    coproc { redis-cli -p "${PORTS[$1]}"; }
    exec {replies}<&"${COPROC[0]}" # bash closes its own descriptor as soon as the process has ended
    printf 'WATCH %s\n' "$2" >&"${COPROC[1]}"
    read -r -u "${COPROC[0]}"
    [ -z "$3" ] || at 1 SET "$2" "$3" >"$OUT"
    printf 'MULTI\nSET %s by-transaction\nSET %s by-transaction\nEXEC\n' "$2" "${K[1]}" >&"${COPROC[1]}"
    eval "exec ${COPROC[1]}>&-"
    cat <&"$replies"
    exec {replies}<&-
}

@test "WATCH sees changes of keys on all nodes" {
    local i

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        for k in "${K[@]}"; do
            is OK at 0 SET "$k" before
            watched "$i" "$k" "" >"$OUT.1"
            is by-transaction at 0 GET "$k"
            is OK at 0 SET "$k" before
            watched "$i" "$k" changed >"$OUT.2"
            is changed at 0 GET "$k"
        done
    done
}

# exec_after I KEY COMMAND...: watches KEY at node I, and sends these commands to another node. Then prints the first line of
# the reply to EXEC. The transaction also needs a key of node 1.
exec_after()
{
    local node change CAPTURED

    exec {node}<>"/dev/tcp/127.0.0.1/${PORTS[$1]}"
    printf 'WATCH %s\r\n' "$2" >&"$node"
    is +OK lines "$node" 1 || return
    for change in "${@:3}"; do
        at "$((($1 + 1) % 3))" $change >"$OUT.change"
    done
    printf 'MULTI\r\nSET {%s}other 1\r\nPERSIST %s\r\nEXEC\r\n' "$2" "${K[1]}" >&"$node"
    capture lines "$node" 4
    exec {node}>&-
    echo "${CAPTURED##*$'\n'}"
}

@test "EXEC notices each change of a watched key, also if the value is the same again" {
    local i k

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        for k in "${K[@]}"; do
            # a missing key
            at 0 DEL "$k" >"$OUT"
            is '*2' exec_after "$i" "$k" "GET $k"
            is '*-1' exec_after "$i" "$k" "SET $k a" "DEL $k"
            # a string
            is OK at 0 SET "$k" 5
            is '*2' exec_after "$i" "$k" "GET $k"
            is '*-1' exec_after "$i" "$k" "INCR $k" "DECR $k"
            is '*-1' exec_after "$i" "$k" "DEL $k" "SET $k 5"
            is '*-1' exec_after "$i" "$k" "EXPIRE $k 1000" "PERSIST $k"
            is '*-1' exec_after "$i" "$k" FLUSHALL "SET $k 5"
            # a list
            at 0 DEL "$k" >"$OUT"
            is 2 at 0 RPUSH "$k" a b
            is '*2' exec_after "$i" "$k" "LLEN $k"
            is '*-1' exec_after "$i" "$k" "RPUSH $k c" "RPOP $k"
        done
    done
}

# bats test_tags=extended
@test "KEYS, SCAN and DBSIZE in scripts concern all nodes" {
    local i long

    serve_cluster
    keys_apart
    seq -f 'SET key%g v' 1 100 | redis-cli -p "$PORT" >"$OUT"
    for i in 0 1 2; do
        is 100 at "$i" EVAL "return #redis.call('KEYS', 'key*')" 0
        is 100 at "$i" EVAL "return redis.call('DBSIZE')" 0
        is 10 at "$i" EVAL "return #redis.call('SCAN', '0', 'MATCH', 'key1?', 'COUNT', '100')[2]" 0
        is 1 at "$i" EVAL "local page = redis.call('SCAN', '0', 'COUNT', '5') return page[1] ~= '0' and #page[2] < 50" 0
    done
    # Some rate limiters delete all their keys in this way. The script begins again while keys of other nodes are on
    # their way to the joint node. Large values take longer.
    long=$(printf '%020000d' 1)
    for i in {0..29}; do
        seq -f "SET key%g $long" 1 100 | head -n "$((i == 0 ? 100 : 9))" | redis-cli -p "$PORT" >"$OUT"
        is "$((i == 0 ? 100 : 9))" at "$((i % 3))" \
            EVAL "return redis.call('DEL', unpack(redis.call('KEYS', ARGV[1])))" 0 'key*'
    done
    is 0 at 2 DBSIZE
}

@test "keys return to their own nodes when no request needs them together" {
    local i

    serve_cluster
    keys_apart
    is "" at 0 EVAL "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end" 3 "${K[@]}"
    for i in 0 1 2; do
        eventually is 1 slots "$i" DBSIZE
        is 1 at "$i" GET "${K[i]}"
    done
}

@test "a write that its home passes on is executed once, also above cluster-guests-max" {
    local joint home other client clients=()

    serve_cluster
    keys_apart
    joint=$(holder_of '{06S}') home=$(((joint + 1) % 3)) other=$(((joint + 2) % 3)) # this key has slot 0
    only_at "$home" CONFIG SET cluster-guests-max 1
    at "$other" EVAL "return redis.call('SET', KEYS[1], 0)" 2 "${K[home]}" "${K[joint]}"
    for _ in {1..8}; do
        exec {client}<>"/dev/tcp/127.0.0.1/${PORTS[other]}"
        clients+=("$client")
    done
    for client in "${clients[@]}"; do
        printf 'INCR %s\r\n' "${K[home]}" >&"$client"
    done
    for client in "${clients[@]}"; do
        read -r -t 60 -u "$client" _
    done
    is 8 at "$other" GET "${K[home]}"
}

# slots I COMMAND...: sends a command to the cluster-client-port of node I.
slots()
{
    redis-cli -p "${CLIENT_PORTS[$1]}" "${@:2}"
}

@test "FLUSHALL and cluster clients find keys that are at the joint node" {
    local i

    serve_cluster
    keys_apart
    for i in 0 1 2; do
        is 1 at 0 EVAL "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end return 1" 3 "${K[@]}"
        is 1 slots "$i" GET "${K[i]}"
        is 1 at 0 EVAL "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end return 1" 3 "${K[@]}"
        is OK at "$i" FLUSHALL
        is 0 at "$(((i + 1) % 3))" DBSIZE
    done
}

@test "a stopping node gets its keys back from the joint node, and the joint node returns those of others" {
    local i

    serve_cluster --cluster-drain-timeout 60
    keys_apart
    is 1 at 0 EVAL "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end return 1" 3 "${K[@]}"
    kill "${PIDS[0]}"
    eventually is 1 at 1 GET "${K[0]}"
    for i in 0 1 2; do
        is 1 at 1 GET "${K[i]}"
        is 1 at 2 GET "${K[i]}"
    done
}

# bats test_tags=long,extended
@test "while nodes join and stop, no job is processed twice, and no value is old" {
    local i clients=()

    serve_cluster --cluster-drain-timeout 60
    cd "$BATS_TEST_DIRNAME/joint"
    python3 -B jobs.py 10 "${PORTS[@]}" >"$OUT.1" 2>&1 3>&- &
    clients+=($!)
    python3 -B values.py 10 "${PORTS[@]}" >"$OUT.2" 2>&1 3>&- &
    clients+=($!)
    start_member 3 --threads 2 --cluster-drain-timeout 60
    eventually together 4
    for i in 0 1; do
        kill "${PIDS[i]}"
        eventually gone "${PIDS[i]}"
        start_member "$i" --threads 2 --cluster-drain-timeout 60
        use 3
        eventually together 4
    done
    for i in 0 1; do
        wait "${clients[i]}" || {
            cat "$OUT".[12]
            grep -h 'joined_keys_lost\|item_lost\|cluster_drained\|stall' "$BATS_TEST_TMPDIR"/log.* || true
            false
        }
    done
}

@test "a write that its home passes on is executed once, also if maxmemory-clients ends it there" {
    local joint home other client element

    start_cluster 3
    keys_apart
    joint=$(holder_of '{06S}') home=$(((joint + 1) % 3)) other=$(((joint + 2) % 3)) # this key has slot 0
    # A list stays at the joint node while a client waits for a list that it may be moved to.
    at "$joint" BLMOVE "${K[joint]}" "${K[home]}" LEFT LEFT 0 >/dev/null 3>&- &
    STARTED+=($!)
    eventually is 1 info_at "$home" cluster_joined_away
    is OK only_at "$joint" CLIENT PAUSE 60000 WRITE
    exec {client}<>"/dev/tcp/127.0.0.1/${PORTS[other]}"
    printf -v element %3000000s ''
    resp RPUSH "${K[home]}" "$element" >&"$client"
    eventually is 1 info_at "$home" cluster_forward_passed_on
    is OK only_at "$home" CONFIG SET maxmemory-clients 2mb
    eventually not is 0 info_at "$home" evicted_clients
    is OK only_at "$joint" CLIENT UNPAUSE
    is '-CLUSTERDOWN the node that has the data has not answered, so the outcome is unknown' lines "$client" 1
}

# bats test_tags=extended
@test "scripts that loop over a list get their undeclared keys in batches" {
    python3 -B "$BATS_TEST_DIRNAME/joint/read_ahead.py" 5000
}
