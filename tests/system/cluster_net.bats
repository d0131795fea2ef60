#!/usr/bin/env bats
# Real nodes in network namespaces, whose network fails.

setup()
{
    load helper
    wait_for_nodes
    load cluster/net
    net_needed
}

teardown()
{
    # End the clients that wait for this pipe, even if the test has failed.
    [ ! -p "$BATS_TEST_TMPDIR/open" ] || timeout 5 bash -c ': >"$1"' - "$BATS_TEST_TMPDIR/open" || true
    stop_all
    net_down
}

# start N [OPTION...]: starts N nodes with these options
start()
{
    local k

    net_up "$1"
    for k in $(seq "$1"); do
        net_node "$k" "${@:2}"
    done
    eventually net_agree "$1" $(seq "$1")
}

probed() # K AT_LEAST: node K has sent at least this many probes
{
    capture net_info "$1" cluster_probes
    [ "$CAPTURED" -ge "$2" ]
}

# probe_on N K...: waits until each of these nodes has sent N more probes. This measures time independently of how
# busy the machine is.
probe_on()
{
    local k

    for k in "${@:2}"; do
        eventually probed "$k" $(($(net_info "$k" cluster_probes) + $1)) || return 1
    done
}

failed_seen() # K: prints how many failures of other nodes this node has logged
{
    grep -c event=member_failed "$BATS_TEST_TMPDIR/log.$1" || true
}

# nobody_is_dead TEST K...: runs TEST, and checks that none of these nodes has declared another one dead. On a busy
# machine a node may freeze and be declared dead rightly. Then all of this is repeated, at most twice.
nobody_is_dead()
{
    local k seen tries

    for tries in 1 2 3; do
        "$1" || return 1
        seen=0
        for k in "${@:2}"; do
            seen=$((seen + $(failed_seen "$k")))
        done
        [ "$seen" != 0 ] || return 0
        [ "$tries" -lt 3 ] || return 1 # fail, so that the logs are shown
        kill -KILL "${NET_PIDS[@]}" 2>/dev/null || true # on SIGTERM, the nodes would hand over their keys, which takes long if packets are lost
        stop_all
        STARTED=()
        net_down
        rm "$BATS_TEST_TMPDIR"/log.*
    done
}

@test "five machines find each other, and each can read the keys of all others" {
    start 5
    for k in 1 2 3 4 5; do
        net_cli "$k" SET "from:$k" "$k"
    done
    for k in 1 2 3 4 5; do
        is "$(printf '1\n2\n3\n4\n5')" net_cli "$k" MGET from:1 from:2 from:3 from:4 from:5
    done
}

# bats test_tags=long
@test "a fifth of all packets is lost, and still no node is declared dead and all requests are answered" {
    losing()
    {
        start 3 || return 1
        for k in 1 2 3; do
            lose "$k" 20 || return 1
        done
        for k in 1 2 3; do # TCP sends lost packets again
            is OK net_cli "$k" SET "k:$k" v || return 1
            is v net_cli $((k % 3 + 1)) GET "k:$k" || return 1
        done
        probe_on 20 1 2 3
    }
    nobody_is_dead losing 1 2 3
    for k in 1 2 3; do
        heal "$k"
    done
    eventually net_agree 3 1 2 3
}

@test "after a machine dies, its keys are misses that can be stored again, and it returns without old values" {
    start 3
    for i in $(seq 60); do
        net_cli 1 SET "k:$i" "$i"
    done >/dev/null
    unplug 3
    eventually net_agree 2 1 2
    hits=0
    for i in $(seq 60); do
        net_ask 2 GET "k:$i"
        if [ -n "$SAID" ]; then
            [ "$SAID" = "$i" ]
            hits=$((hits + 1))
        fi
        is OK net_cli 1 SET "k:$i" "new:$i"
    done
    [ "$hits" -ge 20 ]
    [ "$hits" -lt 60 ]
    plug 3
    eventually net_agree 3 1 2 3
    # The machine had older values of these keys. It must not return them.
    for i in $(seq 60); do
        net_ask 3 GET "k:$i"
        [ -z "$SAID" ] || [ "$SAID" = "new:$i" ]
    done
}

# told N: at least N clients have a reply. Some may not have created their file yet.
told()
{
    [ "$(find "$BATS_TEST_TMPDIR" -name 'told.*' -size +0 | wc -l)" -ge "$1" ]
}

# bats test_tags=long
@test "a machine dies, and only one client at a time gets the lease for each of its keys" {
    # On a slow machine, it takes long until the others declare it dead.
    start 3 --herd-protect "* park 600000 lease 600000"
    unplug 3
    # The clients stay connected, because a client that disconnects passes its lease on.
    mkfifo "$BATS_TEST_TMPDIR/open"
    for key in $(seq 12); do
        for client in 1 2 3 4; do
            k=$((client % 2 + 1))
            { printf 'GET cold:%s\r\n' "$key"; cat "$BATS_TEST_TMPDIR/open"; } 3>&- |
                at "$k" nc -w 600 "$NET.$k" 6379 >"$BATS_TEST_TMPDIR/told.$key.$client" 2>&1 3>&- &
            STARTED+=("$!")
        done
    done
    eventually told 12
    eventually net_agree 2 1 2
    is 12 eval 'cat "$BATS_TEST_TMPDIR"/told.* | grep -c -F -e "\$-1"'
    for key in $(seq 12); do
        is OK net_cli 1 SET "cold:$key" "v$key"
    done
    eventually told 48
    for key in $(seq 12); do
        eventually is 3 eval 'cat "$BATS_TEST_TMPDIR"/told.$key.* | tr -d "\r" | grep -c -x "v$key"'
    done
    : >"$BATS_TEST_TMPDIR/open" # ends the clients
}

@test "consistency available: both sides of a partition serve all keys, and later become one cluster again" {
    start 5 --consistency available
    for a in 1 2; do
        for b in 3 4 5; do
            at "$a" nft add table inet test \; add chain inet test in "{ type filter hook input priority 0; }" \; \
                add rule inet test in ip saddr "$NET.$b" drop
            at "$b" nft add table inet test \; add chain inet test in "{ type filter hook input priority 0; }" \; \
                add rule inet test in ip saddr "$NET.$a" drop
        done
    done
    eventually net_agree 2 1 2
    eventually net_agree 3 3 4 5
    is OK net_cli 1 SET here 1
    is OK net_cli 3 SET there 3
    for k in 1 2 3 4 5; do
        heal "$k"
    done
    eventually net_agree 5 1 2 3 4 5
    is OK net_cli 4 SET k v
    is v net_cli 1 GET k
}

# bats test_tags=long
@test "if only one node does not hear another, the other is not declared dead" {
    half_deaf() { start 4 && deaf 1 2 && probe_on 25 1; }
    nobody_is_dead half_deaf 1 3 4
    heal 1
    eventually net_agree 4 1 2 3 4
}

@test "a killed process is declared dead at once, because its machine refuses packets" {
    start 3
    kill -KILL "${NET_PIDS[2]}"
    eventually net_agree 2 1 3
    is OK net_cli 1 SET k v
    is v net_cli 3 GET k
    net_node 2
    eventually net_agree 3 1 2 3
    is v net_cli 2 GET k
}

# keys_at K N: prints the names of N keys that node K has
keys_at()
{
    local n slot range ranges left=$2

    net_ask "$1" CLUSTER NODES
    [[ $SAID =~ myself[^$'\n']*connected\ ([^$'\n']*) ]]
    read -r -a ranges <<<"${BASH_REMATCH[1]}"
    for n in {1..999}; do
        net_ask "$1" CLUSTER KEYSLOT "key:$n"
        slot=$SAID
        for range in "${ranges[@]}"; do
            [ "$slot" -lt "${range%-*}" ] || [ "$slot" -gt "${range#*-}" ] || {
                echo "key:$n"
                left=$((left - 1))
            }
        done
        [ "$left" -gt 0 ] || return 0
    done
}

# The client of node 1 misses $late, because node 3 does not answer.
miss_in_vain()
{
    net_cli 1 CONFIG SET cluster-forward-timeout 300
    freeze "${NET_PIDS[3]}"
    echo "GET $late" >&"${CLIENT[1]}"
    is '' lines "${CLIENT[0]}" 1
    kill -CONT "${NET_PIDS[3]}"
    net_cli 1 CONFIG SET cluster-forward-timeout 12000
    eventually net_agree 3 1 2 3
}

@test "if two nodes lose their direct connection, a third one forwards their requests" {
    start 3 --herd-protect '*' --cluster-forward-timeout 12000 # the other way is tried after a quarter of this time
    read -r -d '' a b c late < <(keys_at 3 4 && printf '\0') || true
    coproc CLIENT { at 1 redis-cli -h "$NET.1" 3>&-; }
    STARTED+=("$CLIENT_PID")
    miss_in_vain # so the next value that this client stores under that name is a late fill
    is OK net_cli 1 MSET "$a" 1 "$b" 2 # not before, because node 3 may lose its keys if it is frozen for too long
    deaf 1 3
    deaf 3 1
    is 1 net_cli 1 GET "$a" # this request notices that the connection is broken
    is OK net_cli 1 SET "$a" 5
    is 6 net_cli 1 INCR "$a"
    is 6 net_cli 2 GET "$a"
    is "$(printf '6\n2')" net_cli 1 MGET "$a" "$b"
    is OK net_cli 1 MSET "$b" 3 "$c" 4
    is 2 net_cli 1 DEL "$b" "$c"
    is 1 net_cli 1 COPY "$a" "{$a}copy" # a request with several keys of one node
    is 0 net_info 1 cluster_members_dead
    echo "SET $late old" >&"${CLIENT[1]}"
    is '' lines "${CLIENT[0]}" 1
    is '' net_cli 2 GET "$late"
    heal 1
    heal 3
    straight()
    {
        local before

        before=$(net_info 2 cluster_forward_passed_on)
        is 6 net_cli 1 GET "$a" || return 1
        is "$before" net_info 2 cluster_forward_passed_on
    }
    eventually straight
}

@test "a frozen node is declared dead, and still answers a write that it has received when it continues" {
    answered()
    {
        local key seen client

        start 3 || return 1
        key=$(keys_at 3 1)
        seen=$(failed_seen 1)
        freeze "${NET_PIDS[3]}"
        net_cli 1 INCR "$key" >"$BATS_TEST_TMPDIR/answer" 3>&- &
        client=$!
        STARTED+=("$client")
        held_for_dead() { [ "$(failed_seen 1)" -gt "$seen" ]; }
        eventually held_for_dead
        kill -CONT "${NET_PIDS[3]}"
        eventually gone "$client"
        is 1 cat "$BATS_TEST_TMPDIR/answer"
    }
    # On a busy machine, the node may be frozen for longer than its lease, so try a second time.
    answered || { stop_all; net_down; answered; }
}

# ---- only one node serves a key ----

held_by() { capture net_info "$1" cluster_granules_held && test "$CAPTURED" "$2" 0; }

@test "a node that is cut off returns no old values and accepts no writes" {
    start 3
    for i in $(seq 30); do
        is OK net_cli 1 SET "k:$i" old
    done
    for k in 1 2; do
        deaf 3 "$k"
        deaf "$k" 3
    done
    eventually held_by 3 -eq
    eventually net_agree 2 1 2
    for i in $(seq 30); do
        is OK net_cli 2 SET "k:$i" new
        is "" net_cli 3 GET "k:$i"
        net_ask 3 SET "k:$i" lost || true
        [[ $SAID == *CLUSTERDOWN* ]]
    done
    for k in 1 2 3; do
        heal "$k"
    done
    eventually held_by 3 -gt
    eventually net_agree 3 1 2 3
    for i in $(seq 30); do
        net_ask $((i % 3 + 1)) GET "k:$i"
        [[ $SAID == new || -z $SAID ]]
    done
}

# The requests that wait in its sockets are executed before the node learns that others have its keys.
@test "a node that was frozen does not return values that others have changed meanwhile" {
    start 3
    for i in $(seq 30); do
        is OK net_cli 1 SET "k:$i" old
    done
    freeze "${NET_PIDS[3]}"
    { for i in $(seq 30); do echo "GET k:$i"; done; } | at 1 timeout 600 nc -q 600 "$NET.3" 6379 >"$BATS_TEST_TMPDIR/answers" 3>&- &
    STARTED+=("$!")
    eventually net_agree 2 1 2
    for i in $(seq 30); do
        is OK net_cli 2 SET "k:$i" new
    done
    kill -CONT "${NET_PIDS[3]}"
    eventually eval '[ "$(grep -c "^\\$" "$BATS_TEST_TMPDIR/answers")" = 30 ]'
    ! grep old "$BATS_TEST_TMPDIR/answers"
}

@test "if cluster-seeds are not the nodes' own addresses, the nodes find each other, but promise only available" {
    net_up 3
    for k in 1 2 3; do
        at "$k" ip addr add "$NET.10$k/24" dev eth0
        net_node "$k" --bind 0.0.0.0 --cluster-seeds "$NET.101 $NET.102 $NET.103"
    done
    eventually net_agree 3 1 2 3
    for k in 1 2 3; do
        is OK net_cli "$k" SET "k:$k" v
        eventually is available net_info "$k" cluster_consistency
    done
    eventually eval 'net_info 1 cluster_advice | grep -q "cluster-seeds do not say\|older version"'
}

# bats test_tags=long
@test "DEL requests that wait for keys to arrive are repeated if the connection between the nodes breaks" {
    net_up 2
    net_node 1 --cluster-handover-rate 64kb --cluster-forward-timeout 15000
    head -c 500000 /dev/zero >"$BATS_TEST_TMPDIR/value"
    for n in {1..60}; do # their transfer takes minutes
        at 1 redis-cli -h "$NET.1" -x SET "key:$n" <"$BATS_TEST_TMPDIR/value"
    done >/dev/null
    net_node 2 --cluster-handover-rate 64kb --cluster-forward-timeout 15000
    brings() { [ "$(net_info 2 cluster_granules_pulling)" -gt 400 ]; }
    eventually brings
    read -r -d '' -a keys < <(keys_at 2 10 && printf '\0') || true
    lost=$(net_info 2 cluster_link_lost)
    filter 1
    at 1 nft add rule inet test in tcp dport 7947 reject with tcp reset
    at 2 redis-cli -h "$NET.2" DEL "${keys[@]}" >"$BATS_TEST_TMPDIR/deleted" 3>&- &
    client=$!
    STARTED+=("$client")
    broken() { [ "$(net_info 2 cluster_link_lost)" -gt "$lost" ]; }
    eventually broken
    heal 1
    eventually gone "$client"
    if grep -q event=member_failed "$LOG"; then
        kill -KILL "${NET_PIDS[@]}"
        skip "the machine is so busy that node 1 was taken for dead"
    fi
    [ "$(cat "$BATS_TEST_TMPDIR/deleted")" -ge 8 ] # one or two replies may have been lost on their way
    is 0 net_cli 1 EXISTS "${keys[@]}"
    kill -KILL "${NET_PIDS[@]}" # on SIGTERM, the nodes would hand over all keys first
}
