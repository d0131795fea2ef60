#!/usr/bin/env bats
# Any node answers any request. If another node has the key, it forwards the request
# (cluster/DESIGN.md#requests-between-nodes).

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

# Starts three nodes with these options.
start_three()
{
    start_cluster 3 --cluster-drain-timeout 0 "$@"
}

figure_at()
{
    answer_from "${PORTS[$1]}" INFO all && info_field "$2"
}

# key_at NODE [PREFIX]: prints a key that this node has
key_at()
{
    local n

    for n in {1..200}; do
        capture holder_of "$2key$n"
        if [ "$CAPTURED" = "$1" ]; then
            echo "$2key$n"
            return 0
        fi
    done
    return 1
}

@test "every node answers for all keys, in all protocols" {
    start_three
    for k in {1..30}; do
        [ "$(at $((k % 3)) SET "k$k" "v$k")" = OK ]
    done
    for k in {1..30}; do
        [ "$(at $(((k + 1) % 3)) GET "k$k")" = "v$k" ]
    done
    [ "$(at 0 GET k7)$(at 1 GET k7)$(at 2 GET k7)" = v7v7v7 ]
    is $'VALUE k1 0 2\nv1\nEND' mc_at 0 'get k1'
    is $'VALUE k1 0 2\nv1\nEND' mc_at 1 'get k1'
    is $'VA 2\nv9\nEN\nMN' mc_at 2 'mg k9 v' 'mg absent v' mn
    for i in 0 1 2; do
        [ "$(figure_at "$i" cluster_call_sent)" -gt 0 ]
        [ "$(figure_at "$i" cluster_forward_served)" -gt 0 ]
    done
}

@test "a key in base64 is the same key" {
    start_three
    for k in {1..12}; do
        at 0 SET "text$k" "v$k"
        is $'VA 2\nv'"${k:0:1}" mc_at 1 "mg $(printf 'text%s' "$k" | base64) b v" || [ "$k" -ge 10 ]
        is $'HD' mc_at 2 "md $(printf 'text%s' "$k" | base64) b"
        is 0 at 0 EXISTS "text$k"
    done
}

@test "a pipeline is answered in order, wherever its keys are" {
    start_three
    # awk writes the requests, because a loop with resp() takes much longer.
    awk 'function bulk(word) { return "$" length(word) "\r\n" word "\r\n" }
        BEGIN {
            for (k = 1; k <= 400; k++)
                printf "*3\r\n%s*2\r\n%s*2\r\n%s*2\r\n%s", bulk("SET") bulk("p" k % 50) bulk(k), bulk("GET") bulk("p" k % 50),
                    bulk("INCR") bulk("n" k % 7), bulk("PING") bulk(k)
            printf "*1\r\n%s", bulk("QUIT")
        }' >"$BATS_TEST_TMPDIR/requests"
    seq 400 | awk '{ n = length($1); printf "+OK\n$%d\n%d\n:%d\n$%d\n%d\n", n, $1, ($1 + 6) / 7, n, $1 }' >"$BATS_TEST_TMPDIR/wanted"
    # n0 first appears when k is 7
    timeout 300 nc -w 60 127.0.0.1 "${PORTS[1]}" <"$BATS_TEST_TMPDIR/requests" | tr -d '\r' |
        sed '$d' >"$BATS_TEST_TMPDIR/got"
    diff "$BATS_TEST_TMPDIR/wanted" "$BATS_TEST_TMPDIR/got"
}

has_sent_to_nodes() { [ "$(figure_at 0 cluster_link_output_bytes)" -gt "$1" ]; }

@test "the pipeline of a user with limits leaves for another node at once, as far as the user has the rights" {
    local key value before client n

    start_three --cluster-forward-timeout 60000
    key=$(key_at 1)
    printf -v value %0500d 0 # if several clients are ready, the node reads only 8 KB from each
    eventually is OK at 0 ACL SETUSER web on nopass "~a:*" +@all
    eventually is OK at 0 SET "a:{$key}" first
    is OK only_at 1 CLIENT PAUSE 600000 WRITE
    before=$(figure_at 0 cluster_link_output_bytes)
    {
        resp AUTH web any
        for n in {1..10}; do resp SET "a:{$key}$n" "$value"; done
        resp SET "b:{$key}" forbidden
        resp GET "a:{$key}"
        resp QUIT
    } >"$BATS_TEST_TMPDIR/requests"
    exec {client}<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    cat "$BATS_TEST_TMPDIR/requests" >&"$client"
    eventually has_sent_to_nodes $((before + 4500))
    is OK only_at 1 CLIENT UNPAUSE
    is $'11 +OK\n1 -NOPERM No permissions to access a key\n1 $5\n1 first\n1 +OK' \
        sed 's/^ *//' <(tr -d '\r' <&"$client" | uniq -c)
    is 0 at 1 EXISTS "b:{$key}"
}

@test "an invalidation does not overtake the replies that wait for another node" {
    local mine id line lines=()

    start_three
    mine=$(key_at 0)
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}" 8<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    printf 'HELLO 3\r\nCLIENT ID\r\nECHO end\r\n' >&7
    while read -r -t 60 -u 7 line && [ "$line" != $'end\r' ]; do
        [[ $line != :* ]] || id=${line//[:$'\r']/}
    done
    printf 'CLIENT TRACKING ON REDIRECT %s\r\nGET %s\r\n' "$id" "$mine" >&8
    read -r -t 60 -u 8 line
    read -r -t 60 -u 8 line
    { resp PING && resp SET "$mine" 1 && resp GET "$(key_at 1)"; } >"$BATS_TEST_TMPDIR/asked"
    cat "$BATS_TEST_TMPDIR/asked" >&7
    while read -r -t 60 -u 7 line && [ "$line" != $'invalidate\r' ]; do
        lines+=("$line")
    done
    [ "${lines[0]}/$line" = $'+PONG\r/invalidate\r' ]
}

@test "the requests behind BLPOP wait for it, wherever their keys are" {
    local list key i j

    start_three
    for i in 0 1; do
        for j in 0 1 2; do
            list=$(key_at "$i" "list$j") key=$(key_at "$j" "behind$i")
            { resp GET "$(key_at 2)" && resp BLPOP "$list" 0 && resp SET "$key" done && resp QUIT; } >"$BATS_TEST_TMPDIR/requests"
            exec {CLIENT}<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
            cat "$BATS_TEST_TMPDIR/requests" >&"$CLIENT"
            eventually is 1 figure_at 0 blocked_clients
            is 0 at 0 EXISTS "$key"
            at 0 LPUSH "$list" job
            timeout 60 cat <&"$CLIENT" | grep -q job
            exec {CLIENT}<&-
            is done at 0 GET "$key"
        done
    done
}

# reaches NUMBER NODE FIELD: returns true if the node's figure is at least this number
reaches()
{
    [ "$(figure_at "$2" "$3")" -ge "$1" ]
}

# A write has to wait until no other node has a copy of its key. The requests behind it must not overtake it.
@test "a pipeline is answered in order while other nodes read its key all the time" {
    local readers=() node home

    start_three
    at 0 SET hot 0
    home=$(holder_of hot)
    for node in 0 1 2; do
        [ "$node" = "$home" ] && continue
        redis-benchmark -p "${PORTS[$node]}" -c 4 -P 4 -n 100000000 GET hot >/dev/null 2>&1 3>&- &
        readers+=($!)
        STARTED+=($!)
    done
    eventually reaches 1 "$home" cluster_near_lent
    seq 2000 | awk 'function bulk(word) { return "$" length(word) "\r\n" word "\r\n" }
        { printf "*2\r\n%s*3\r\n%s*2\r\n%s", bulk("GET") bulk("hot"), bulk("SET") bulk("hot") bulk($1),
            bulk("GET") bulk("hot") }
        END { printf "*1\r\n%s", bulk("QUIT") }' >"$BATS_TEST_TMPDIR/requests"
    seq 2000 | awk '{ printf "%d\nOK\n%d\n", $1 - 1, $1 }' >"$BATS_TEST_TMPDIR/wanted"
    for node in 0 1 2; do
        at "$node" SET hot 0
        timeout 300 nc -w 60 127.0.0.1 "${PORTS[$node]}" <"$BATS_TEST_TMPDIR/requests" | tr -d '\r' | sed 's/^+//; /^\$/d; $d' \
            >"$BATS_TEST_TMPDIR/got"
        diff "$BATS_TEST_TMPDIR/wanted" "$BATS_TEST_TMPDIR/got"
    done
    called_in() { at "$home" SET hot 0 && reaches 1 "$home" cluster_near_called_in; } # unless each copy had just expired
    eventually called_in
    kill "${readers[@]}"
}

# A read may have to wait for a value that another client loads. In a pipeline, this must not happen before its turn.
# bats test_tags=extended
@test "clients that load missing keys in pipelines get the right values from all nodes" {
    local clients=() i

    start_three
    for i in 0 1 2; do
        "$CORRAL_BIN/corral-load" --port "${PORTS[$i]}" --keys 2000 --pipeline 16 --connections 20 --ratio 3:1 \
            --requests 20000 --seconds 60 --seed "$i" --verify >"$BATS_TEST_TMPDIR/load$i" 2>&1 3>&- &
        clients+=($!)
    done
    wait "${clients[@]}" || true
    for i in 0 1 2; do
        is PONG at "$i" PING
        grep -q ' 0 wrong values' "$BATS_TEST_TMPDIR/load$i"
    done
}

@test "a pipeline of memcached with noreply and quiet commands is answered in order" {
    start_three
    {
        for k in {1..100}; do
            printf 'set q%d 7 0 3 noreply\r\nabc\r\nget q%d\r\nmg q%d q v\r\nmg none%d q v\r\nmg q%d f\r\n' "$k" "$k" \
                "$k" "$k" "$k"
            printf 'incr none%d 1\r\ndelete q%d noreply\r\nms q%d 2 q\r\nhi\r\nmn\r\n' "$k" "$k" "$k"
        done
        printf 'quit\r\n'
    } >"$BATS_TEST_TMPDIR/requests"
    for k in {1..100}; do
        printf 'VALUE q%d 7 3\nabc\nEND\nVA 3\nabc\nHD f7\nNOT_FOUND\nMN\n' "$k"
    done >"$BATS_TEST_TMPDIR/wanted"
    timeout 300 nc -w 60 127.0.0.1 "${MC_PORTS[2]}" <"$BATS_TEST_TMPDIR/requests" | tr -d '\r' \
        >"$BATS_TEST_TMPDIR/got"
    diff "$BATS_TEST_TMPDIR/wanted" "$BATS_TEST_TMPDIR/got"
}

@test "mg of a large value is executed once, also behind a request for another node" {
    start_three
    {
        for k in {1..12}; do
            printf 'ms big%d 200000 q\r\n%0200000d\r\n' "$k" 0
        done
        printf 'mn\r\nquit\r\n'
    } | timeout 300 nc -w 60 127.0.0.1 "${MC_PORTS[2]}" | grep -q '^MN'
    # T-1 deletes the item after it was read.
    { printf 'mg big%d v T-1\r\n' {1..12} && printf 'quit\r\n'; } |
        timeout 300 nc -w 60 127.0.0.1 "${MC_PORTS[2]}" >"$BATS_TEST_TMPDIR/got"
    is 12 grep -c '^VA 200000' "$BATS_TEST_TMPDIR/got"
}

# packet OPCODE KEY OPAQUE: prints a request of the binary protocol without extras and value.
packet()
{
    printf "\\x80\\x$1\\x00\\x$(printf %02x ${#2})\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x$(printf %02x ${#2})"
    printf "\\x00\\x00\\x00\\x$(printf %02x "$3")\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00%s" "$2"
}

@test "the binary protocol: quiet misses get no reply, and the opaque numbers return in order" {
    start_three
    for k in {1..20}; do
        at 0 SET "b$k" "v$k"
    done
    {
        for k in {1..20}; do
            packet 0d "b$k" "$k"     # GETKQ
            packet 0d "none$k" "$k"
            packet 00 "none$k" $((k + 100))
        done
        packet 0a '' 99 # NOOP
        packet 07 '' 98 # QUIT
    } >"$BATS_TEST_TMPDIR/requests"
    timeout 300 nc -w 60 127.0.0.1 "${MC_PORTS[1]}" <"$BATS_TEST_TMPDIR/requests" >"$BATS_TEST_TMPDIR/got"
    # magic, opcode and opaque number of each reply
    got=$(od -An -v -tu1 -w1 "$BATS_TEST_TMPDIR/got" | tr -d ' ' | awk '
        { b[n++] = ($1 + 0) }
        END { for (i = 0; i < n; i += 24 + b[i + 10] * 256 + b[i + 11]) printf "%d:%d ", b[i + 1], b[i + 15] }')
    wanted=$(for k in {1..20}; do printf '13:%d 0:%d ' "$k" $((k + 100)); done; printf '10:99 7:98 ')
    [ "$got" = "$wanted" ]
}

@test "large values can be forwarded" {
    start_three
    head -c 3000000 /dev/urandom >"$BATS_TEST_TMPDIR/value"
    for i in 0 1 2; do
        k=$(key_at "$i" big)
        at $(((i + 1) % 3)) -x SET "$k" <"$BATS_TEST_TMPDIR/value"
        at $(((i + 2) % 3)) GET "$k" | head -c 3000000 | cmp - "$BATS_TEST_TMPDIR/value"
        is 3000000 at "$i" STRLEN "$k"
    done
}

@test "a client that waits for a lease waits at the node that has the key" {
    start_three --lease-default-ms 600000 --lease-max-ms 600000
    k=$(key_at 0 lease)
    at 1 GETLEASE "$k" | grep -q -x granted
    other=$(key_at 0 other)
    timeout 300 redis-cli -p "${PORTS[2]}" GETLEASE "$k" WAIT 600000 >"$BATS_TEST_TMPDIR/waiter" 3>&- &
    waiter=$!
    eventually is 1 figure_at 0 cluster_forward_guests
    # other clients that use the same connection between the nodes do not have to wait
    is OK at 2 SET "$other" 1
    is OK at 1 SET "$k" filled
    wait "$waiter"
    grep -q filled "$BATS_TEST_TMPDIR/waiter"
}

@test "if a client disconnects while its request waits at another node, the request ends there" {
    start_three --lease-default-ms 600000 --lease-max-ms 600000
    k=$(key_at 0 lease)
    at 1 GETLEASE "$k"
    timeout 300 redis-cli -p "${PORTS[2]}" GETLEASE "$k" WAIT 600000 >/dev/null 3>&- &
    waiter=$!
    eventually is 1 figure_at 0 blocked_clients
    kill "$waiter"
    eventually is 0 figure_at 0 blocked_clients
}

@test "if clients of all nodes miss the same key, only one of them gets the lease" {
    start_three --herd-protect '* park 600000 lease 600000' --lease-max-ms 600000
    k=$(key_at 0 cold)
    for c in {1..60}; do # they stay connected, because a client that disconnects returns its lease
        exec {client}<>"/dev/tcp/127.0.0.1/${PORTS[c % 3]}"
        resp GET "$k" >&"$client"
        clients+=("$client")
    done
    eventually is 59 figure_at 0 blocked_clients
    at 1 SET "$k" warm
    for client in "${clients[@]}"; do
        read -r -t 60 -u "$client" line
        if [ "$line" = $'$4\r' ]; then
            read -r -t 60 -u "$client" line
            is $'warm\r' echo "$line"
        else
            is $'$-1\r' echo "$line"
            fetches=$((fetches + 1))
        fi
        exec {client}>&-
    done
    is 1 echo "$fetches"
}

# bats test_tags=extended
@test "if a node is only busy, requests for its keys wait and are not misses" {
    start_three
    busy=$(holder_of busy)
    a=$(((busy + 1) % 3)) b=$(((busy + 2) % 3))
    at "$a" MSET {busy}name Ann {busy}count 1
    at "$a" SADD {busy}set $(seq 20000)
    # The timeout must be well above the 40 ms for which TCP may delay the ACK that shows that the node is busy.
    is OK at "$a" CONFIG SET cluster-forward-timeout 100
    is OK at "$b" CONFIG SET cluster-forward-timeout 100
    # Sends one long command, and short ones behind it.
    ask()
    {
        is OK at "$busy" SET {busy}count 1
        long=$(figure_at "$a" cluster_call_busy)
        at "$a" SINTERCARD 400 $(yes {busy}set | head -400) >"$BATS_TEST_TMPDIR/members" 3>&- &
        client=$!
        eventually eval '[ "$(figure_at "$a" cluster_call_busy)" -gt "$long" ] || gone "$client"'
        is Ann at "$b" GET {busy}name && is 2 at "$b" INCR {busy}count && is Ann at "$b" MGET {busy}name &&
            wait "$client" && is 20000 cat "$BATS_TEST_TMPDIR/members"
    }
    while is 0 figure_at "$b" cluster_call_busy; do
        doubts=$(cat "${LOGS[@]}" | grep -c event=member_suspected || true)
        # On a very busy machine, the 100 ms may pass before the request is sent, and nodes may declare each other
        # dead.
        ask || grep -q 'nothing was done' "$BATS_TEST_TMPDIR/members" ||
            [ "$(cat "${LOGS[@]}" | grep -c event=member_suspected)" -gt "$doubts" ]
    done
    # After cluster-busy-timeout, the client gets an error and not a miss.
    at "$a" CONFIG SET cluster-busy-timeout 0
    is_too_busy() { [[ $(at "$a" SINTERCARD 400 $(yes {busy}set | head -400)) == *"CLUSTERDOWN"*"busy"* ]]; }
    eventually is_too_busy
    [ "$(figure_at "$a" cluster_call_too_busy)" -gt 0 ]
}

# Each worker of each node has its own connection, so clients of all workers must get the values.
@test "a node with more than cluster-links-max connections from other nodes serves them all" {
    local i j node

    start_three --threads 2 --cluster-links-max 1
    fill
    for i in 0 1 2; do
        for j in {1..8}; do
            { exec {node}<>"/dev/tcp/127.0.0.1/${PORTS[i]}"; } 2>/dev/null
            resp MGET "key$j" "key1$j" "key2$j" "key3$j" >&"$node"
            is $'*4\n$1\nv\n$1\nv\n$1\nv\n$1\nv' lines "$node" 9
        done
    done
    is 0 figure_at 0 cluster_link_rejected
    is 1 grep -c event=many_links "${LOGS[0]}"
}

fill()
{
    local i

    for i in {1..40}; do
        is OK at 0 SET "key$i" v
    done
}

@test "a connection to cluster-link-port that cannot prove its membership gets no reply" {
    start_cluster 1
    link=${LINK_PORTS[0]}
    printf 'GET / HTTP/1.0\r\n\r\n%100s' | timeout 60 nc -w 60 127.0.0.1 "$link" >"$BATS_TEST_TMPDIR/got"
    [ ! -s "$BATS_TEST_TMPDIR/got" ]
    eventually is 1 figure_at 0 cluster_link_handshakes_failed
    timeout 60 nc 127.0.0.1 "$link" </dev/zero >/dev/null || true
    eventually is 2 figure_at 0 cluster_link_handshakes_failed
    # a connection that sends nothing is closed after a while
    exec {silent}<>"/dev/tcp/127.0.0.1/$link"
    timeout 60 cat <&"$silent" >"$BATS_TEST_TMPDIR/got"
    [ ! -s "$BATS_TEST_TMPDIR/got" ]
    exec {silent}>&-
    eventually is 3 figure_at 0 cluster_link_handshakes_failed
    grep -q event=link_refused "${LOGS[0]}"
}

@test "a client that closes its sending half still gets its replies from other nodes" {
    start_three
    for i in 0 1 2; do
        k=$(key_at "$i" half)
        is $'+OK\n$1\n1' bash -c "{ printf 'SET $k 1\r\nGET $k\r\n'; } | timeout 60 nc -N 127.0.0.1 ${PORTS[0]} | tr -d '\r'"
    done
    # the same with keys of all nodes
    k="$(key_at 0 half) $(key_at 1 half) $(key_at 2 half)"
    printf 'MGET %s\r\n' "$k" | timeout 60 nc -N 127.0.0.1 "${PORTS[0]}" >"$BATS_TEST_TMPDIR/got"
    is $'*3\n$1\n1\n$1\n1\n$1\n1' tr -d '\r' <"$BATS_TEST_TMPDIR/got"
    # A request that waits there gets no reply, as in redis. It leaves nothing behind.
    for i in 0 1 2; do
        k=$(key_at "$i" half)
        printf 'GET %s\r\nBLPOP {%s}none 0\r\n' "$k" "$k" | timeout 60 nc -N 127.0.0.1 "${PORTS[0]}" >"$BATS_TEST_TMPDIR/got"
        is $'$1\n1' tr -d '\r' <"$BATS_TEST_TMPDIR/got"
        eventually is 0 info_at "$i" total_blocking_keys
    done
}

@test "a memcached set that is too long deletes the old value, also at another node" {
    start_three --max-item-size 1mb
    head -c 1500000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/value"
    for i in 0 1 2; do
        k=$(key_at "$i" long)
        at 1 SET "$k" old
        { printf 'set %s 0 0 1500000\r\n' "$k"; cat "$BATS_TEST_TMPDIR/value"; printf '\r\nquit\r\n'; } |
            timeout 60 nc -w 60 127.0.0.1 "${MC_PORTS[0]}" | grep -q 'SERVER_ERROR object too large'
        gone_there() { is 0 at 2 EXISTS "$k"; }
        eventually gone_there
    done
}

@test "CLIENT REPLY, CLIENT NO-TOUCH, MONITOR and CLIENT PAUSE also work for keys of other nodes" {
    start_three
    k=$(key_at 1 modes)
    {
        resp CLIENT REPLY OFF
        resp SET "$k" 5
        resp INCR "$k"
        resp CLIENT REPLY ON
        resp CLIENT REPLY SKIP
        resp INCR "$k"
        resp CLIENT NO-TOUCH ON
        resp GET "$k"
        resp QUIT
    } >"$BATS_TEST_TMPDIR/requests"
    is $'+OK\n+OK\n$1\n7\n+OK' bash -c \
        "timeout 60 nc -w 60 127.0.0.1 ${PORTS[0]} <$BATS_TEST_TMPDIR/requests | tr -d '\r'"
    at 0 MONITOR >"$BATS_TEST_TMPDIR/seen" 3>&- &
    STARTED+=("$!")
    eventually grep -q OK "$BATS_TEST_TMPDIR/seen"
    at 0 GET "$k"
    eventually grep -q "\"GET\" \"$k\"" "$BATS_TEST_TMPDIR/seen"
    [ "$(grep -c "\"GET\" \"$k\"" "$BATS_TEST_TMPDIR/seen")" = 1 ]
    # MONITOR shows a request that waits at the other node once, when the wait begins
    at 0 BLPOP "{$k}.list" 0 >"$BATS_TEST_TMPDIR/popped" 3>&- &
    STARTED+=("$!")
    eventually grep -q "\"BLPOP\" \"{$k}.list\"" "$BATS_TEST_TMPDIR/seen"
    at 2 RPUSH "{$k}.list" a
    eventually grep -qx a "$BATS_TEST_TMPDIR/popped"
    at 0 GET "{$k}.end"
    eventually grep -q "\"GET\" \"{$k}.end\"" "$BATS_TEST_TMPDIR/seen"
    [ "$(grep -c "\"BLPOP\"" "$BATS_TEST_TMPDIR/seen")" = 1 ]
    started=$(date +%s%N)
    only_at 1 CLIENT PAUSE 800
    is 7 at 0 GET "$k"
    [ $((($(date +%s%N) - started) / 1000000)) -ge 800 ]
}

@test "if a node dies while it sends long replies, clients get each reply completely or not at all" {
    start_three
    head -c 2000000 /dev/zero | tr '\0' v >"$BATS_TEST_TMPDIR/value"
    k=$(key_at 2 mid)
    at 0 -x SET "$k" <"$BATS_TEST_TMPDIR/value"
    clients=()
    for c in 0 1; do
        timeout 300 redis-cli -p "${PORTS[c]}" -r 60 GET "$k" >"$BATS_TEST_TMPDIR/got.$c" 3>&- &
        clients+=("$!")
    done
    eventually test -s "$BATS_TEST_TMPDIR/got.0"
    kill -9 "${PIDS[2]}"
    wait "${clients[@]}" || true
    for c in 0 1; do # 2000000 bytes, or nothing
        is '' awk 'length != 0 && length != 2000000' "$BATS_TEST_TMPDIR/got.$c"
        [ "$(wc -l <"$BATS_TEST_TMPDIR/got.$c")" = 60 ]
    done
}

@test "values of 20 MB and databases other than 0 work at all nodes" {
    start_three --cluster-link-buffer 64kb
    head -c 20000000 /dev/zero | tr '\0' v >"$BATS_TEST_TMPDIR/value"
    for i in 0 1 2; do
        k=$(key_at "$i" db)
        is OK at 0 -n 3 -x SET "$k" <"$BATS_TEST_TMPDIR/value"
        is 20000000 at 1 -n 3 STRLEN "$k"
        is '' at 2 GET "$k"
    done
    refused --cluster-enabled yes --bind 127.0.0.1 --databases 256 --port "$(free_port)" --memcache-port 0 \
        --cluster-port "$(free_port)"
    [ "$status" != 0 ]
    [[ $output == *"255 at most"* ]]
}

@test "if a reply is longer than the client may receive, the request has run once, and the connection is closed" {
    start_three --client-output-buffer-limit 1mb
    key=$(key_at 2)
    head -c 1500000 /dev/zero | tr '\0' x | redis-cli -p "${PORTS[2]}" -x SET "$key"
    for i in 0 2; do # at the node that has the key, and at another one
        run at "$i" SET "$key" short GET
        [[ $output == *"closed the connection"* ]]
        is short at 1 GET "$key"
        head -c 1500000 /dev/zero | tr '\0' x | redis-cli -p "${PORTS[2]}" -x SET "$key"
    done
    run at 0 MGET "$key" other
    [[ $output == *"closed the connection"* ]]
}

# Two clients of node 0 wait for elements of node 1: connection 7 for one key, and connection 8 for two. Both have
# logged in.
two_wait()
{
    queue=$(key_at 1)
    is OK at 0 ACL SETUSER bob on nopass '~*' +@all
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}" 8<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    printf 'AUTH bob x\r\nBLPOP %s 0\r\n' "$queue" >&7
    printf 'AUTH bob x\r\nBLPOP {%s}a {%s}b 0\r\n' "$queue" "$queue" >&8
    is +OK lines 7 1
    is +OK lines 8 1
    eventually is 3 info_at 1 total_blocking_keys
}

# The elements are no longer in their lists, so the clients must get them.
@test "a client gets the reply of another node even if its own node would refuse the request by now" {
    start_three --threads 2 --busy-reply-threshold 100
    two_wait
    at 0 EVAL "while true do end" 0 >/dev/null 2>&1 3>&- &
    is_busy() { [[ $(at 0 GET other) == BUSY* ]]; }
    eventually is_busy
    is 1 at 1 RPUSH "$queue" one
    is 1 at 1 RPUSH "{$queue}b" two
    is "$(printf '*2\n$%d\n%s\n$3\none' ${#queue} "$queue")" lines 7 5
    is "$(printf '*2\n$%d\n{%s}b\n$3\ntwo' $((${#queue} + 3)) "$queue")" lines 8 5
    is OK at 0 SCRIPT KILL
}

@test "if a user loses the right to BLPOP while its client waits at another node, the wait ends there" {
    start_three
    two_wait
    is OK at 0 ACL SETUSER bob -blpop
    [[ $(lines 7 1) == "-NOPERM "* ]]
    [[ $(lines 8 1) == "-NOPERM "* ]]
    eventually is 0 info_at 1 total_blocking_keys
    is 1 at 1 RPUSH "{$queue}b" two
    # This request must not get the reply to the one before.
    printf 'EXISTS {%s}a {%s}b\r\n' "$queue" "$queue" >&8
    is :1 lines 8 1
}

# Prints how many requests of the whole cluster wait while other clients load missing keys.
waiting()
{
    local i

    for i in "${!PORTS[@]}"; do
        at "$i" INFO herd | tr -d '\r' | sed -n 's/^herd_parked_now://p'
    done | awk '{ sum += $1 } END { print sum }'
}

parked_are()
{
    is "$1" waiting
}

# If a key has moved since the miss, its value may be old. So Corral refuses it, and the next client loads the key.
@test "clients that wait for a key get its value, or load it themselves if the key has moved" {
    rules=(--herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000)
    start_cluster 2 "${rules[@]}"
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    printf 'GET page:%d\r\n' {1..20} >&7
    is "$(yes '$-1' | head -20)" lines 7 20
    for i in {1..20}; do
        at 1 GET "page:$i" >"$BATS_TEST_TMPDIR/page.$i" 3>&- &
        STARTED+=("$!")
    done
    eventually parked_are 20
    start_member 2 "${rules[@]}"
    eventually together 3
    is_told() { [ "$(cat "$BATS_TEST_TMPDIR"/page.* | grep -c "^$1\$")" = "$2" ]; }
    eventually eval 'is_told "" "$(($(ls "$BATS_TEST_TMPDIR"/page.* | wc -l) - $(waiting)))"'
    printf 'SET page:%d value\r\n' {1..20} >&7
    stored=$(lines 7 20 | grep -c OK)
    eventually parked_are 0
    eventually is_told '.*' 20
    reloads=$(($(info_at 0 herd_reloads) + $(info_at 1 herd_reloads) + $(info_at 2 herd_reloads)))
    is_told value $((stored - reloads))
    is_told '' $((20 - stored + reloads))
}

@test "a long reply is complete before the reply of another node to a later request follows" {
    local here there

    start_cluster 2
    for n in {1..200}; do
        capture redis-cli -p "${CLIENT_PORTS[0]}" EXISTS "key$n"
        if [[ $CAPTURED == MOVED* ]]; then there=key$n; else here=key$n; fi
    done
    is OK cli SET "$there" the-other-reply
    seq 100 | awk -v key="$here" '{ printf "RPUSH %s", key; for (i = 0; i < 500; i++) printf " element:%06d", $1 * 1000 + i; print "" }' |
        cli >/dev/null
    is 50000 cli LLEN "$here"
    for _ in 1 2 3; do
        exchange "$PORT" "LRANGE $here 0 -1" "GET $there" QUIT | tail -n 3 | tr -d '\r' >"$BATS_TEST_TMPDIR/end"
        is $'$15\nthe-other-reply\n+OK' cat "$BATS_TEST_TMPDIR/end"
    done
}
