#!/usr/bin/env bats
# What redis clients, cluster clients and memcached clients get from a cluster of three nodes.

setup() { load helper; wait_for_nodes; load ../clients/clients; OUT=$BATS_TEST_TMPDIR/out; }
teardown()
{
    kill -CONT "${PIDS[@]}" 2>/dev/null || true
    stop_all
}

said()
{
    grep -q -e "$1" "$OUT" || {
        echo "nothing said: $1" >&2
        head -n 40 "$OUT" >&2
        return 1
    }
}

# node I COMMAND... sends a command to port of node I, and slots I COMMAND... to its cluster-client-port. The first
# node is 0.
node()
{
    redis-cli -p "${PORTS[$1]}" "${@:2}"
}

slots()
{
    redis-cli -p "${CLIENT_PORTS[$1]}" "${@:2}"
}

memcache_of()
{
    MC_PORT=${MC_PORTS[$1]} memcache "${@:2}"
}

# keys PREFIX N: names that are spread over all three nodes
keys()
{
    seq -f "${1}%g" 1 "$2"
}

# ---- cluster clients ----

@test "redis-cli -c finds every key, and redis-cli --cluster check, info and call find every node" {
    needs redis-cli
    serve_cluster
    keys k 60 | sed 's/.*/SET & v&/' | redis-cli -c -p "$CLUSTER_PORT" >"$OUT"
    is 60 grep -c '^OK' "$OUT"
    keys k 60 | sed 's/.*/GET &/' | redis-cli -c -p "${CLIENT_PORTS[1]}" | grep '^vk' | cmp - <(keys vk 60)
    redis-cli --cluster check "127.0.0.1:$CLUSTER_PORT" >"$OUT"
    said 'All 16384 slots covered'
    said 'All nodes agree about slots configuration'
    redis-cli --cluster info "127.0.0.1:$CLUSTER_PORT" >"$OUT"
    said '60 keys in 3 masters'
    redis-cli --cluster call "127.0.0.1:$CLUSTER_PORT" DBSIZE >"$OUT"
    is 60 total "$OUT"
}

# Prints the sum of the numbers that the nodes have returned.
total()
{
    sed -n 's/^127.0.0.1:[0-9]*: \(([a-z]*) \)\{0,1\}//p' "$1" | awk '{ n += $1 } END { print n }'
}

# bats test_tags=extended
@test "clients get host names instead of addresses with cluster-preferred-endpoint-type hostname" {
    start_cluster 2 --announce-host cache.example --cluster-preferred-endpoint-type hostname
    is cache.example eval 'slots 0 CLUSTER SLOTS | sed -n 3p'
    key=$(keys k 50 | while read -r key; do slots 0 GET "$key" | grep -q MOVED && echo "$key" && break; done)
    [[ $(slots 0 GET "$key") == "MOVED "*" cache.example:${CLIENT_PORTS[1]}" ]]
    is OK node 0 CONFIG SET cluster-preferred-endpoint-type ip
    [[ $(slots 0 GET "$key") == "MOVED "*" 127.0.0.1:${CLIENT_PORTS[1]}" ]]
    is 127.0.0.1 eval 'slots 0 CLUSTER SLOTS | sed -n 3p'
}

@test "redis-benchmark --cluster runs without errors" {
    needs redis-benchmark
    serve_cluster
    redis-benchmark --cluster -h 127.0.0.1 -p "$CLUSTER_PORT" -t set,get,incr -n 20000 -r 1000 -P 8 -q 2>&1 |
        tr '\r' '\n' >"$OUT"
    said 'Cluster has 3 master nodes'
    is 3 grep -c 'requests per second' "$OUT"
    ! grep -i 'error' "$OUT"
}

# last_line PORT REQUEST...: sends the requests over one connection, and prints the last line of the last reply
last_line()
{
    told "$@" | tail -n 2 | head -n 1
}

@test "port looks like a single redis, and cluster-client-port like a redis cluster" {
    serve_cluster
    is $'mode\nstandalone' eval 'node 1 HELLO 2 | grep -A 1 "^mode$"'
    is $'mode\ncluster' eval 'slots 1 HELLO 2 | grep -A 1 "^mode$"'
    is standalone info_at 1 redis_mode
    is cluster eval 'slots 1 INFO | tr -d "\r" | sed -n "s/^redis_mode://p"'
    # These libraries become cluster clients if they find a cluster, though nobody has asked them to.
    local refused="-ERR This instance has cluster support disabled on this port: cluster clients connect to port ${CLIENT_PORTS[1]}"
    for name in rueidis valkey SE.Redis SE.Redis-MSCache; do
        for what in SLOTS SHARDS NODES INFO; do
            is "$refused" last_line "${PORTS[1]}" "CLIENT SETINFO LIB-NAME $name" "CLUSTER $what"
        done
    done
    is "$refused" last_line "${PORTS[1]}" 'HELLO 2' 'CLUSTER SLOTS'
    told "${PORTS[1]}" 'CLIENT SETINFO LIB-NAME rueidis' 'INFO cluster' | grep -q '^cluster_enabled:0$'
    [[ $(last_line "${CLIENT_PORTS[1]}" 'CLIENT SETINFO LIB-NAME rueidis' 'CLUSTER NODES') != -* ]]
    # A cluster client that knows only port finds the other one. tests/clients/python.bats plays this, too.
    is 1 info_at 0 cluster_enabled
    is "${CLIENT_PORTS[0]} ${CLIENT_PORTS[1]} ${CLIENT_PORTS[2]}" \
        eval "node 0 CLUSTER NODES | sed 's/.*127.0.0.1:\([0-9]*\)@.*/\1/' | sort -n | xargs"
    [[ $(last_line "$PORT" 'CLIENT SETINFO LIB-NAME redis-py' 'CLUSTER SLOTS') != -* ]]
    [[ $(last_line "$PORT" 'HELLO 3' 'CLUSTER SLOTS') != -* ]]
}

@test "tools that detect a cluster stay at port" {
    serve_cluster
    local hello
    for hello in 'SELECT 1' 'CLIENT SETNAME redis-commander' 'CLIENT SETNAME redisinsight-common-1'; do
        told "$PORT" "$hello" INFO | grep '^cluster_enabled:0$'
        [[ $(last_line "$PORT" "$hello" 'CLUSTER INFO') == -ERR* ]]
        [[ $(last_line "$PORT" "$hello" 'CLUSTER SLOTS') != -* ]]
    done
    told "$PORT" 'CLIENT SETINFO LIB-NAME redis-py' 'INFO cluster' | grep '^cluster_enabled:0$'
    told "$PORT" 'CLIENT SETINFO LIB-NAME redis-py' INFO | grep '^cluster_enabled:1$'

    is OK node 0 CONFIG SET cluster-discovery no
    is 0 info_at 0 cluster_enabled
    [[ $(last_line "${PORTS[0]}" 'CLUSTER INFO') == -ERR* ]]
    [[ $(last_line "${PORTS[0]}" 'CLUSTER SLOTS') == -ERR* ]]
    slots 0 INFO cluster | grep '^cluster_enabled:1'
    corral -p "${PORTS[0]}" status | grep '^This node only'
}

@test "cluster-client-port refuses what a redis cluster refuses" {
    serve_cluster
    is "ERR SELECT is not allowed in cluster mode" slots 0 SELECT 1
    is OK slots 0 SELECT 0
    is "CROSSSLOT Keys in request don't hash to the same slot" slots 0 MGET foo bar
    is "ERR SWAPDB is not allowed in cluster mode" slots 0 SWAPDB 0 1
    is OK slots 0 READONLY
    is OK slots 0 READWRITE
    is OK slots 0 ASKING
    local at other
    at=$(holder_of foo)
    other=$(((at + 1) % 3))
    is OK slots "$at" MSET '{foo}1' 1 '{foo}2' 2
    is $'1\n2' slots "$at" MGET '{foo}1' '{foo}2'
    is "MOVED 12182 127.0.0.1:${CLIENT_PORTS[$at]}" slots "$other" MGET '{foo}1' '{foo}2'
    # This transaction has a key of another node, so EXEC fails.
    printf '%s\r\n' MULTI "SET foo 1" EXEC | nc -w 60 -q 1 127.0.0.1 "${CLIENT_PORTS[$other]}" | tr -d '\r' >"$OUT"
    is $'+OK\n-MOVED 12182 127.0.0.1:'"${CLIENT_PORTS[$at]}"$'\n-EXECABORT Transaction discarded because of previous errors.' \
        cat "$OUT"
    is "" node 0 GET foo
    is 2 slots "$at" DBSIZE
    is 0 slots "$other" DBSIZE
}

@test "a cluster client gets one MOVED, then replies, and after a second another MOVED" {
    serve_cluster
    local at other
    at=$(holder_of foo)
    other=$(((at + 1) % 3))
    exec 5<>"/dev/tcp/127.0.0.1/${CLIENT_PORTS[$other]}"
    for _ in {1..30}; do
        began=$(date +%s%3N)
        printf 'SET foo 1\r\nSET foo 2\r\nGET foo\r\nMGET {foo}1 foo\r\nPING\r\n' >&5
        told=$(up_to_pong)
        took=$(($(date +%s%3N) - began))
        sleep 1.1
        [ "$took" -ge 1000 ] || break # otherwise the second had passed before the last reply
    done
    is "-MOVED 12182 127.0.0.1:${CLIENT_PORTS[$at]}"$'\n+OK\n$1\n2\n*2\n$-1\n$1\n2' echo "$told"
    printf 'GET foo\r\n' >&5
    is "-MOVED 12182 127.0.0.1:${CLIENT_PORTS[$at]}" one_line
    exec 5>&-
}

one_line()
{
    local line

    IFS= read -r -t 60 line <&5 && printf '%s\n' "${line%$'\r'}"
}

up_to_pong()
{
    local line

    while line=$(one_line) && [ "$line" != +PONG ]; do
        echo "$line"
    done
}

# ---- ordinary clients ----

@test "any node answers requests for keys of several nodes, in the order of the keys" {
    serve_cluster
    local i
    node 0 MSET $(for i in $(keys k 90); do echo "$i v$i"; done) >"$OUT"
    is OK cat "$OUT"
    for i in 0 1 2; do
        node "$i" MGET $(keys k 90) | cmp - <(keys vk 90)
        is 90 node "$i" EXISTS $(keys k 90) nowhere
        is 90 node "$i" TOUCH $(keys k 90)
        is 90 node "$i" DBSIZE
        [ "$(slots "$i" DBSIZE)" -lt 90 ]
        memcache_of "$i" "get $(keys k 90 | tr '\n' ' ')nowhere" | sed -n 's/^VALUE \(k[0-9]*\) .*/\1/p' |
            cmp - <(keys k 90)
    done
    is $'vk3\n\nvk1\nvk3' node 1 MGET k3 nowhere k1 k3
    is 45 node 1 DEL $(keys k 45)
    is 45 node 2 UNLINK $(keys k 90)
    is 0 node 0 DBSIZE
    is "ERR wrong number of arguments for 'mset' command" node 0 MSET a 1 b
}

@test "the slowlog shows a request for keys of several nodes as the client has sent it" {
    serve_cluster --slowlog-log-slower-than 0
    memcache_of 1 "get $(keys k 20 | tr '\n' ' ')nowhere"
    node 1 SLOWLOG GET -1 >"$OUT"
    # The request may be there twice, because it has waited for the other nodes.
    sed -n '/^get$/,/^nowhere$/p' "$OUT" | sort -u | cmp - <((echo get; keys k 20; echo nowhere) | sort)
}

@test "MGET returns large values of several nodes completely" {
    serve_cluster
    local i
    head -c 300000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/large"
    for i in $(keys l 9); do
        node 0 -x SET "$i" <"$BATS_TEST_TMPDIR/large" >/dev/null
    done
    for i in 0 1 2; do
        is 2700009 count_bytes "$i"
        is 9 lines_of_memcache "$i"
    done
}

count_bytes()
{
    node "$1" MGET $(keys l 9) | wc -c
}

lines_of_memcache()
{
    memcache_of "$1" "get $(keys l 9 | tr '\n' ' ')" | awk '/^x/ && length == 300000' | grep -c ''
}

sorted_scan() # NODE: prints the cursor and all keys of the first call, sorted
{
    node "$1" SCAN 0 | sort
}

count_keys() # NODE: prints how many keys KEYS returns
{
    node "$1" KEYS '*' | sort -u | grep -c '^k'
}

@test "DBSIZE, KEYS, SCAN, RANDOMKEY and FLUSHALL concern all nodes" {
    serve_cluster
    local i cursor found
    keys k 500 | sed 's/.*/SET & v/' | node 0 >"$OUT"
    for i in 0 1 2; do
        is 500 node "$i" DBSIZE
        node "$i" KEYS 'k*' | sort | cmp - <(keys k 500 | sort)
        node "$i" --scan | sort -u | cmp - <(keys k 500 | sort)
        [[ $(node "$i" RANDOMKEY) == k* ]]
        is "ERR invalid cursor" node "$i" SCAN x
        is "ERR syntax error" node "$i" SCAN 0 COUNT
    done
    is OK node 1 -n 5 MSET a 1 b 2 c 3 d 4
    is 4 node 2 -n 5 DBSIZE
    is OK node 0 -n 5 FLUSHDB
    is 0 node 2 -n 5 DBSIZE
    is 500 node 2 DBSIZE
    is OK node 2 FLUSHALL
    # With so many keys, the nodes search in several steps and execute other requests in between.
    keys k 60000 | sed 's/$/ v/' | xargs -n 4000 echo MSET | node 0 >"$OUT"
    for i in 0 1 2; do
        is 60000 count_keys "$i"
    done
    is OK node 2 FLUSHALL
    for i in 0 1 2; do
        is 0 node "$i" DBSIZE
        is 0 slots "$i" DBSIZE
        is "" node "$i" KEYS '*'
        is "" node "$i" RANDOMKEY
    done
    # One SCAN lists a small database.
    is OK node 0 MSET a 1 b 2 c 3 d 4 e 5
    for i in 0 1 2; do
        is $'0\na\nb\nc\nd\ne' sorted_scan "$i"
        is $'0\nc' node "$i" SCAN 0 MATCH c
    done
    is OK node 2 FLUSHALL
    keys k 50 | sed 's/.*/SET & v/' | node 0 >"$OUT"
    is OK memcache_of 1 flush_all
    is 0 node 0 DBSIZE
    keys k 50 | sed 's/.*/SET & v/' | node 0 >"$OUT"
    is OK memcache_of 1 "flush_all 15"
    is 50 node 2 DBSIZE
    PORT=${PORTS[2]} eventually is_empty
    # At cluster-client-port, FLUSHALL concerns only this node.
    keys k 60 | sed 's/.*/SET & v/' | node 0 >"$OUT"
    is OK slots 0 FLUSHALL
    [ "$(node 1 DBSIZE)" -gt 0 ]
}

# bats test_tags=extended
@test "SCAN continues when a node dies, and lists all keys of the other nodes" {
    serve_cluster
    local cursor=0 before n=0 i
    keys k 3000 | sed 's/.*/SET & v/' | node 0 --pipe >"$OUT"
    for i in 0 1; do
        slots "$i" KEYS '*' | sort >"$BATS_TEST_TMPDIR/before.$i"
    done
    : >"$BATS_TEST_TMPDIR/listed"
    while :; do
        before=$cursor
        node 0 SCAN "$before" COUNT 50 >"$OUT"
        cursor=$(head -n 1 "$OUT")
        [ "$((n += 1))" != 5 ] || kill -KILL "${PIDS[2]}"
        if [[ $cursor == CLUSTERDOWN* ]]; then # the cursor points to the node that has just died
            cursor=$before
            continue
        fi
        tail -n +2 "$OUT" >>"$BATS_TEST_TMPDIR/listed"
        [ "$cursor" != 0 ] || break
    done
    # Without the third node, some slots move between the other two. SCAN may have passed the place to which they
    # move, so only the keys that stayed are compared.
    eventually together 2 0 1
    for i in 0 1; do
        slots "$i" KEYS '*' | sort | comm -12 - "$BATS_TEST_TMPDIR/before.$i"
    done | sort >"$BATS_TEST_TMPDIR/stay"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/stay")" -gt 1000 ]
    sort -u "$BATS_TEST_TMPDIR/listed" | comm -13 - "$BATS_TEST_TMPDIR/stay" | cmp - /dev/null
}

@test "commands with two keys work if the keys are on different nodes" {
    serve_cluster
    local i
    for i in 0 1 2; do
        is OK node "$i" SET '{u}a' "$i"
        is OK node "$i" RENAME '{u}a' '{u}b'
        is 1 node "$i" COPY '{u}b' '{u}c'
        is "$i"$'\n'"$i" node "$i" MGET '{u}b' '{u}c'
        is 0 node "$i" MSETNX '{u}b' 1 '{u}d' 2
        is 1 node "$i" LCS '{u}b' '{u}c' LEN
        is 1 node "$i" BITOP AND '{u}e' '{u}b' '{u}c'
        is 3 node "$i" DEL '{u}b' '{u}c' '{u}e'
    done
    node 0 MSET $(for i in $(keys k 20); do echo "$i v$i"; done) >"$OUT"
    for i in $(keys k 20); do
        is OK node 0 RENAME k1 "$i"
        is OK node 0 SET k1 v
    done
    eventually is 20 node 1 DBSIZE # a key that is on its way to another node may be counted twice, or not at all
    is "ERR no such key" node 1 RENAME nothing x
    for i in 0 1 2; do
        node "$i" CONFIG SET joined-keys-max 0 >"$OUT"
    done
    for i in 0 1 2; do
        eventually is 0 info_at "$i" cluster_joined_guests
    done
    for i in $(keys k 20); do
        node 0 RENAME k1 "$i" 2>&1
        node 0 SET k1 v >/dev/null
    done >"$OUT"
    said 'CROSSSLOT the keys of the request are on several nodes; .*braces'
}

# told PORT REQUEST...: sends the requests and prints the replies
told()
{
    { printf '%s\r\n' "${@:2}"; printf 'QUIT\r\n'; } | nc -w 60 127.0.0.1 "$1" | tr -d '\r'
}

@test "a transaction with keys of all nodes returns the same as on a single node" {
    start_node
    local alone=$PORT i letters requests
    PORT='' MC_PORT=''
    serve_cluster
    letters=$(keys k 12 | tr '\n' ' ')
    requests=(MULTI "MSET $(keys k 12 | sed 's/$/ 1/' | tr '\n' ' ')" "MGET none $letters" PING)
    for i in $letters; do
        requests+=("INCR $i" "SADD $i member" "HSET h$i field $i" "EXPIRE $i 100000")
    done
    requests+=("EXISTS $letters none" "DEL none k1 k2 k3 k4 k5 k6" "MGET $letters" "HGETALL hk7" "GET hk8" EXEC "GET k9")
    told "$alone" "${requests[@]}" >"$OUT.alone"
    for i in 0 1 2; do
        node "$i" FLUSHALL
        told "${PORTS[i]}" "${requests[@]}" >"$OUT"
        cmp "$OUT.alone" "$OUT"
    done
    # With CLIENT REPLY OFF, none of these replies arrives.
    told "$PORT" 'CLIENT REPLY OFF' MULTI 'INCR k7' 'INCR k8' 'INCR k9' 'INCR k10' EXEC 'CLIENT REPLY ON' 'GET k9' >"$OUT"
    is $'+OK\n$1\n3\n+OK' cat "$OUT"
}

@test "KEYS, SCAN, DBSIZE and RANDOMKEY in a transaction concern all nodes" {
    serve_cluster
    local i all
    all=$(keys k 30 | sort | xargs)
    for i in 0 1 2; do
        is OK node "$i" FLUSHALL
        told "${PORTS[i]}" MULTI 'KEYS *' DBSIZE RANDOMKEY 'SCAN 0' EXEC >"$OUT"
        is '+OK +QUEUED +QUEUED +QUEUED +QUEUED *4 *0 :0 $-1 *2 $1 0 *0 +OK' eval 'xargs <"$OUT"'
        keys k 30 | sed 's/.*/SET & v/' | node "$i" >/dev/null
        told "${PORTS[i]}" MULTI 'LRANGE none 0 -1' 'KEYS k*' EXEC >"$OUT"
        is "$all" eval 'grep "^k" "$OUT" | sort | xargs'
        # The transaction sees its own changes, wherever their keys are.
        told "${PORTS[i]}" 'WATCH k1' MULTI 'INCR new1' 'INCR new2' 'DEL k1 k2 k3' DBSIZE 'SCAN 0 MATCH new* COUNT 5' RANDOMKEY EXEC >"$OUT"
        is ':1 :1 :29 :3 new1 new2' eval 'grep "^:\|^new[12]$" "$OUT" | head -n 6 | LC_ALL=C sort | xargs'
    done
}

# Client libraries send the text of a script only once on each connection, and then call it by its SHA-1.
@test "after EVAL, a client can call the script by its SHA-1 for keys of all nodes, also in a transaction" {
    serve_cluster
    local i k sha script calls
    for i in 0 1 2; do
        script="return redis.call('incr',KEYS[1])..'$i'"
        sha=$(printf %s "$script" | sha1sum | cut -d ' ' -f 1)
        calls=()
        for k in {1..12}; do
            calls+=("EVALSHA $sha 1 s$i:$k")
        done
        told "${PORTS[i]}" "EVAL \"$script\" 1 s$i:0" "${calls[@]}" >"$OUT"
        is 13 grep -c "^1$i$" "$OUT"
        script+=' '
        told "${PORTS[i]}" "EVAL \"$script\" 1 s$i:0" MULTI "${calls[@]//$sha/$(printf %s "$script" | sha1sum | cut -d ' ' -f 1)}" EXEC >"$OUT"
        is 13 grep -c "^2$i$" "$OUT"
    done
}

@test "a transaction whose keys are on one node runs there, and others can be refused" {
    serve_cluster
    local i
    for i in 0 1 2; do
        printf '%s\r\n' MULTI "SET {t}a $i" "INCR {t}n" "GET {t}a" "PING" EXEC "GET {t}n" QUIT |
            nc -w 60 127.0.0.1 "${PORTS[$i]}" | tr -d '\r' >"$OUT"
        is $'+OK\n+QUEUED\n+QUEUED\n+QUEUED\n+QUEUED\n*4\n+OK\n:'$((i + 1))$'\n$1\n'"$i"$'\n+PONG\n$1\n'$((i + 1))$'\n+OK' \
            cat "$OUT"
    done
    node 0 CONFIG SET cluster-transactions refuse
    { echo MULTI; keys k 30 | sed 's/.*/SET & 1/'; printf '%s\n' EXEC DBSIZE QUIT; } |
        nc -w 60 127.0.0.1 "$PORT" | tr -d '\r' >"$OUT"
    said '^-CROSSSLOT the keys of the transaction are on several nodes'
    said '^:2$'
    printf '%s\r\n' MULTI DBSIZE EXEC QUIT | nc -w 60 127.0.0.1 "$PORT" | tr -d '\r' >"$OUT"
    said '^-ERR dbsize asks every node'
    said '^-EXECABORT'
}

@test "SWAPDB is refused, and the error says what to do" {
    serve_cluster
    node 0 SWAPDB 0 1 >"$OUT"
    said 'node that is alone'
}

@test "subscribers of all nodes get a published message, and PUBSUB counts them" {
    serve_cluster
    local i
    is 0 node 0 PUBSUB NUMPAT
    for i in 0 1 2; do
        redis-cli -p "${PORTS[$i]}" SUBSCRIBE news >"$OUT.$i" 2>&1 3>&- &
        STARTED+=("$!")
        redis-cli -p "${CLIENT_PORTS[$i]}" SUBSCRIBE news >"$OUT.c$i" 2>&1 3>&- &
        STARTED+=("$!")
    done
    for i in 0 1; do
        redis-cli -p "${PORTS[$i]}" PSUBSCRIBE 'old*' >/dev/null 2>&1 3>&- &
        STARTED+=("$!")
        redis-cli -p "${PORTS[$i]}" SSUBSCRIBE "shard$i" >/dev/null 2>&1 3>&- &
        STARTED+=("$!")
    done
    for i in 0 1 2; do
        eventually is $'news\n6\nnobody\n0' node "$i" PUBSUB NUMSUB news nobody
        eventually is $'news\n2' slots "$i" PUBSUB NUMSUB news # as in a redis cluster, this counts the subscribers of one node
        eventually is 'shard0 1 shard1 1' shown "$i" PUBSUB SHARDNUMSUB shard0 shard1
        is news node "$i" PUBSUB CHANNELS
        is news node "$i" PUBSUB CHANNELS 'n*'
        is '' node "$i" PUBSUB CHANNELS 'o*'
        is 'shard0 shard1' sorted "$i" PUBSUB SHARDCHANNELS
        eventually is 1 node "$i" PUBSUB NUMPAT
    done
    eventually is $'news\n6' node 1 EVAL "return redis.call('PUBSUB', 'NUMSUB', 'news')" 0
    is 6 node 1 PUBLISH news hello
    for i in 0 1 2 c0 c1 c2; do
        eventually grep -q hello "$OUT.$i" # messages of different nodes can arrive in any order, so wait for each of them
    done
    is 2 slots 2 PUBLISH news again
    for i in 0 1 2 c0 c1 c2; do
        eventually grep -q again "$OUT.$i"
        is $'hello\nagain' grep -x 'hello\|again' "$OUT.$i"
    done
}

# hears FILE PORT PATTERN: subscribes a client that writes its messages to this file
hears()
{
    redis-cli -p "$2" PSUBSCRIBE "$3" >"$1" 2>&1 3>&- &
    STARTED+=("$!")
    eventually grep -q '^psubscribe' "$1"
}

# expire PREFIX: stores 30 keys that expire at once
expire()
{
    keys "$1" 30 | sed 's/.*/SET & v PX 1/' | node 2 >/dev/null
}

# all_tell PREFIX FILE...: the clients that write these files get events of all 30 keys. The nodes learn of a new
# subscriber a moment later, and send it nothing before that.
all_tell()
{
    local prefix=$1 heard

    expire "$prefix"
    for heard in "${@:2}"; do
        [ "$(grep "^$prefix" "$heard" | sort -u | wc -l)" = 30 ] || return 1
    done
}

# If a node gets no processor for RECEIPTS_WAIT_MS, its events may be late, and then the subscribers are disconnected.
# bats test_tags=alone
@test "at port, clients get the keyspace events of all nodes, each once" {
    serve_cluster
    local i
    is OK node 1 CONFIG SET notify-keyspace-events Ex
    hears "$OUT" "$PORT" '__keyevent@0__:expired'
    hears "$OUT.all" "${PORTS[1]}" '*'
    hears "$OUT.slots" "${CLIENT_PORTS[1]}" '__keyevent@0__:expired'
    for i in 0 1 2; do
        eventually is $'notify-keyspace-events\nxE' node "$i" CONFIG GET notify-keyspace-events
        is 2 node "$i" PUBSUB NUMPAT # the nodes do not count as subscribers
    done
    eventually all_tell probe "$OUT" "$OUT.all"
    expire first
    for i in "$OUT" "$OUT.all"; do
        eventually is 30 grep -c '^first' "$i"
        is 30 eval 'grep "^first" "$i" | sort -u | grep -c ""'
    done
    # At cluster-client-port, each node sends only the events of its own keys.
    [ "$(grep -c '^first' "$OUT.slots")" -lt 30 ]
    # Nodes that join later take part, too.
    start_member 3 --threads 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    eventually together 4
    eventually is $'notify-keyspace-events\nxE' node 3 CONFIG GET notify-keyspace-events
    eventually all_tell again "$OUT"
    expire second
    eventually is 30 grep -c '^second' "$OUT"
    is OK node 3 CONFIG SET notify-keyspace-events ''
    eventually is $'notify-keyspace-events' eval 'node 0 CONFIG GET notify-keyspace-events | xargs'
}

@test "keyspace events only travel to nodes whose clients want them" {
    serve_cluster
    local at other before
    at=$(holder_of foo)
    other=$(((at + 1) % 3))
    is OK node "$at" CONFIG SET notify-keyspace-events KEA
    hears "$OUT" "${PORTS[other]}" '__keyevent@0__:expired'
    set_many() { seq 1000 | sed 's/.*/SET {foo}& v/' | node "$at" >/dev/null; }
    before=$(info_at "$at" cluster_call_sent)
    set_many
    [ $(($(info_at "$at" cluster_call_sent) - before)) -lt 100 ] # 2000 events, and what nodes always send
    hears "$OUT.set" "${PORTS[other]}" '__keyevent@0__:set'
    is_told() { is OK node "$at" SET '{foo}' v && grep -q '^{foo}$' "$OUT.set"; }
    eventually is_told # the other node hears of the new subscription a moment later
    set_many
    eventually is 1000 grep -c '^{foo}[0-9]' "$OUT.set"
    is 0 eval 'grep -c "^{foo}" "$OUT" || true'
}

shown()
{
    node "$@" | xargs
}

sorted()
{
    node "$@" | sort | xargs
}

@test "CLIENT REPLY OFF and SKIP also suppress the replies of other nodes" {
    serve_cluster
    local mget
    mget="MGET $(keys k 30 | tr '\n' ' ')"
    printf '%s\r\n' "CLIENT REPLY SKIP" "$mget" "ECHO one" "CLIENT REPLY OFF" "$mget" "DBSIZE" "FLUSHALL" "GET k1" "GET k2" \
        "GET k3" "CLIENT REPLY ON" "ECHO two" QUIT | nc -w 60 127.0.0.1 "$PORT" | tr -d '\r' >"$OUT"
    is $'$3\none\n+OK\n$3\ntwo\n+OK' cat "$OUT"
}

# ---- slots that move ----

@test "when slots move, clients that track keys must drop all copies, and EXEC of watched keys fails" {
    start_cluster 1
    exec 5<>"/dev/tcp/127.0.0.1/${CLIENT_PORTS[0]}" 6<>"/dev/tcp/127.0.0.1/$PORT" 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf '%s\r\n' "HELLO 3" "CLIENT TRACKING ON" "GET k1" PING >&5
    printf '%s\r\n' "WATCH $(keys k 50 | tr '\n' ' ')" MULTI PING >&6
    printf '%s\r\n' "HELLO 3" "CLIENT TRACKING ON" PING >&7
    until_line +PONG <&5
    until_line +QUEUED <&6
    until_line +PONG <&7
    start_member 1
    eventually together 2
    until_line _ <&5 # the invalidation of all keys
    printf 'EXEC\r\n' >&6
    is '*-1' head_of <&6
    until_line _ <&7 # the same for an ordinary client
    exec 5>&- 6>&- 7>&-
}

# Reads lines until one matches.
until_line()
{
    local line

    while IFS= read -r -t 60 line; do
        line=${line%$'\r'}
        [[ $line =~ ^${1/+/\\+}$ ]] && return 0
    done
    return 1
}

head_of()
{
    local line

    IFS= read -r -t 60 line && printf '%s\n' "${line%$'\r'}"
}

# ---- herds and origins ----

@test "a request for several keys waits at any node until other clients have stored them" {
    serve_cluster --cluster-forward-timeout 5000 --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000
    local i
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    load_begins
    for i in $(keys page: 9); do
        printf 'GET %s\r\n' "$i" >&5
        is '$-1' one_line
    done
    redis-cli -p "${PORTS[1]}" MGET $(keys page: 9) x >"$OUT.1" 3>&- &
    STARTED+=("$!")
    for i in 1 4 7; do # so few keys that some node usually gets a request for a single one
        # In one write, because a quit that arrives later ends the wait.
        nc -w 600 127.0.0.1 "${MC_PORTS[2]}" <<<"get page:$i page:$((i + 1)) page:$((i + 2)) x"$'\r\nquit\r' >"$OUT.2.$i" 3>&- &
        STARTED+=("$!")
    done
    PORT=${PORTS[1]} eventually some_wait 1
    PORT=${PORTS[2]} eventually some_wait 3
    sleep 5.2 3>&- & # longer than cluster-forward-timeout
    outlast_burst
    wait $!
    for i in $(keys page: 9); do
        printf 'SET %s v%s\r\n' "$i" "$i" >&5
        is +OK one_line
    done
    eventually is "$(keys vpage: 9)" values_of "$OUT.1"
    eventually is "$(keys vpage: 9)" values_of "$OUT.2.1" "$OUT.2.4" "$OUT.2.7"
    exec 5>&-
}

some_wait()
{
    [ "$(info blocked_clients)" -ge "$1" ]
}

values_of()
{
    grep -h '^v' "$@" | tr -d '\r'
}

@test "MGET loads missing keys from the origin, and each key only once" {
    needs redis-server
    local origin i
    origin=$(free_port)
    redis-server --port "$origin" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" >"$BATS_TEST_TMPDIR/redis" 2>&1 \
        3>&- </dev/null &
    STARTED+=($!)
    eventually redis-cli -p "$origin" PING
    redis-cli -p "$origin" MSET $(for i in $(keys item: 30); do echo "$i v$i"; done) >"$OUT"
    serve_cluster --origin "item:* redis://127.0.0.1:$origin timeout 60000"
    for i in 0 1 2; do
        node "$i" MGET $(keys item: 30) | cmp - <(keys vitem: 30)
        memcache_of "$i" "get $(keys item: 30 | tr '\n' ' ')" | grep -c '^VALUE' | grep -qx 30
    done
    is 30 gets_of "$origin"
}

gets_of()
{
    redis-cli -p "$1" INFO commandstats | tr -d '\r' | sed -n 's/^cmdstat_get:calls=\([0-9]*\),.*/\1/p'
}
