#!/usr/bin/env bats
# A cluster of real nodes on loopback: how nodes join, fail, return and leave, and which ones may serve keys.

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

# knows I STATE N: node I knows N members in this state (alive, suspect, dead or left)
knows()
{
    is "$3" info_at "$1" "cluster_members_$2"
}

# above I FIELD N: the field of node I is greater than N
above()
{
    [ "$(info_at "$1" "$2")" -gt "$3" ]
}

memcache_nodes()
{
    memcache "config get cluster" | tr ' ' '\n' | grep -c '127.0.0.1|127.0.0.1|'
}

logged()
{
    grep -q "$2" "${LOGS[$1]}"
}

@test "three nodes find each other and agree on the slots" {
    same_slots()
    {
        slots=$(at 0 CLUSTER SLOTS)
        is "$slots" at 1 CLUSTER SLOTS && is "$slots" at 2 CLUSTER SLOTS
    }
    start_cluster 3
    eventually same_slots # the last slots may still be on their way to their owners
    for i in 0 1 2; do
        at "$i" CLUSTER INFO | grep -q '^cluster_state:ok'
        at "$i" CLUSTER INFO | grep -q '^cluster_size:3'
        nodes_at 0 | grep -q "^$(at "$i" CLUSTER MYID) 127.0.0.1:${CLIENT_PORTS[i]}@${CLUSTER_PORTS[i]} "
    done
    redis-cli --cluster check "127.0.0.1:${PORTS[1]}" | grep -q 'All 16384 slots covered'
    # memcached clients get the same list. Its version is the epoch.
    is 3 memcache_nodes
    eventually eval 'memcache "config get cluster" | grep -q -x "$(info_at 0 cluster_epoch)"'
    eventually eval 'memcache "stats cluster" | grep -q -x "STAT members_alive 3"' # a node that has frozen counts again a moment later
    corral ring greeting | grep -q '^greeting is in slot 12714, which'
    is 3 eval 'corral nodes | grep -c 127.0.0.1:'
    # Nodes that have only got their shares have not lost any slots.
    is 0 eval 'grep -c "event=placement .* slots_lost=0" "${LOGS[0]}" || true'
    eventually eval 'corral status | grep "^cluster   ok, 3 nodes"'
}

@test "a killed node disappears from the lists of the others, and has the same id when it returns" {
    start_cluster 3 --loglevel verbose
    id=$(at 2 CLUSTER MYID)
    epoch=$(info_at 0 cluster_epoch)
    kill -KILL "${PIDS[2]}"
    eventually together 2 0 1
    run nodes_at 0
    [[ "$output" != *"$id"* ]]
    [ "$(info_at 0 cluster_epoch)" -gt "$epoch" ]
    # Clients with auto-discovery take a list only if its version has risen. The version must fit into a signed number
    # of 32 bits.
    for port in "${MC_PORTS[@]:0:2}"; do
        version=$(MC_PORT=$port memcache "config get cluster" | sed -n 2p)
        [ "$version" -gt "$epoch" ]
        [ "$version" -lt $((1 << 31)) ]
    done
    is 1 info_at 0 cluster_members_dead
    cli INFO cluster | grep -q "^cluster_absent0:node=$id,addr=127.0.0.1:${CLUSTER_PORTS[2]},state=dead"
    logged 0 "event=member_failed node=$id"
    # The node that first notices the failure logs this cause. The other node may have received the result already.
    grep -q "event=placement .*cause=members node=$id members=2" "${LOGS[0]}" "${LOGS[1]}"
    is 2 memcache_nodes
    # The node finds the others without seeds, by its cluster-config-file, and does not vote for itself alone.
    SEEDS=
    start_member 2
    eventually is 3 info_at 2 cluster_seats
    use 0
    eventually together 3
    is "$id" at 2 CLUSTER MYID
    logged 0 "event=member_[a-z]* node=$id addr=127.0.0.1:${CLUSTER_PORTS[2]} state=alive"
}

@test "a node that fails twice in a minute gets no keys for a while, and corral nodes says why" {
    local tries

    start_cluster 3
    on_probation() { corral nodes | grep -q "^$(at 2 CLUSTER MYID) .* 0 .* on probation"; }
    # On a busy machine, two failures may take more than a minute, or another node may have been on probation at the
    # time. Then more of them are needed, and soon enough.
    for tries in {1..10}; do
        freeze "${PIDS[2]}"
        eventually knows 0 dead 1
        kill -CONT "${PIDS[2]}"
        eventually knows 0 alive 3
        [ "$tries" = 1 ] || ! PATIENCE_MS=5000 eventually on_probation || return 0
    done
    return 1
}

@test "nodes with another cluster-name or another secret cannot join, and are counted" {
    "$CORRAL_BIN/corral" keygen >"$BATS_TEST_TMPDIR/secret"
    "$CORRAL_BIN/corral" keygen >"$BATS_TEST_TMPDIR/other"
    start_cluster 2 --cluster-name ours --cluster-secret-file "$BATS_TEST_TMPDIR/secret"
    # These two name the others as seeds, but cannot read their packets.
    start_member 2 --consistency available --cluster-name theirs --cluster-secret-file "$BATS_TEST_TMPDIR/secret"
    start_member 3 --consistency available --cluster-name ours --cluster-secret-file "$BATS_TEST_TMPDIR/other"
    use 0
    eventually above 0 cluster_refused_forged 0
    eventually above 0 cluster_refused_unknown_key 0
    # By now, both have tried to join. The first cluster has not accepted them, and each of them serves keys alone.
    for i in 0 1; do
        eventually is 2 info_at "$i" cluster_members_alive # fewer while a node is suspected
    done
    for i in 2 3; do
        is 1 info_at "$i" cluster_members_alive
        eventually is ok info_at "$i" cluster_state
    done
    run grep -h member_joined "${LOGS[2]}" "${LOGS[3]}"
    is "" echo "$output"
}

@test "CLUSTER MEET connects nodes without seeds, and CLUSTER FORGET accepts only nodes that have gone" {
    SEEDS=
    start_member 0
    start_member 1
    is 1 info_at 0 cluster_members_alive
    is OK at 0 CLUSTER MEET 127.0.0.1 "${PORTS[1]}" "${CLUSTER_PORTS[1]}"
    eventually together 2
    id=$(at 1 CLUSTER MYID)
    at 0 CLUSTER FORGET "$id" | grep -q "is there"
    at 0 CLUSTER FORGET "$(at 0 CLUSTER MYID)" | grep -q "can't forget myself"
    at 0 CLUSTER FORGET 0123456789012345678901234567890123456789 | grep -q "Unknown node"
    at 0 CLUSTER FORGET nonsense | grep -q "Unknown node"
    at 0 CLUSTER MEET 127.0.0.1 70000 | grep -q "Invalid base port"
    at 0 CLUSTER MEET 127.0.0.1 1 0 | grep -q "Invalid bus port"
    at 0 CLUSTER MEET "" 1 1 | grep -q "Invalid node address"
    kill -KILL "${PIDS[1]}"
    eventually knows 0 dead 1
    use 0
    is "forgotten by 1 of 1 nodes" corral forget "$id"
    eventually knows 0 dead 0
    logged 0 "event=member_removed node=$id"
    # A forgotten node may return. This time, corral join finds it by its host name.
    start_member 1
    use 0
    corral join "localhost:${CLUSTER_PORTS[1]}"
    eventually together 2
}

@test "a node that stops as planned is not declared dead" {
    # With strict, the last node could not serve alone.
    start_cluster 3 --cluster-drain-timeout 60 --consistency available
    kill -TERM "${PIDS[1]}"
    ended "${PIDS[1]}"
    eventually together 2 0 2
    is 0 info_at 0 cluster_members_dead
    is 1 info_at 0 cluster_members_left
    logged 1 event=cluster_draining
    # corral drain does the same over the network.
    run corral drain "127.0.0.1:${CLIENT_PORTS[2]}"
    [ "$status" -eq 0 ]
    ended "${PIDS[2]}"
    eventually knows 0 left 2
    eventually is 1024 info_at 0 cluster_granules_held
    at 0 CLUSTER DRAIN | grep -q "there is no other node"
    # The last node has nobody to whom it could hand its keys, so it stops at once.
    use 0
    stop_node
}

# Prints how much processor time node I has used, in hundredths of a second.
ticks()
{
    awk '{ print $14 + $15 }' "/proc/${PIDS[$1]}/stat"
}

@test "while no node serves a key, only its own client waits, and the node uses no processor time" {
    SEEDS=
    start_member 0 --weight 0 --cluster-forward-timeout 1500
    # If the virtual machine is paused while the node runs, the pause may count as processor time. But a node that does
    # not sleep uses so much each time.
    for _ in {1..5}; do
        before=$(ticks 0)
        exec {asker}<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
        printf 'GET key\r\n' >&"$asker"
        is PONG timeout 60 redis-cli -p "${PORTS[0]}" PING
        read -r -t 60 -u "$asker" line
        is $'$-1\r' echo "$line"
        exec {asker}>&-
        used=$(($(ticks 0) - before))
        [ "$used" -ge 50 ] || break
    done
    [ "$used" -lt 50 ]
}

@test "if all nodes of a cluster are stopped at once, they do not wait for each other" {
    start_cluster 3
    stop_at_once "${PIDS[@]}"
}

# fill_slowly N: stores so much in N nodes that each of them needs about five seconds to hand over its keys.
fill_slowly()
{
    start_cluster "$1" --cluster-handover-rate 64kb
    all_set() { [ "$(seq 100 | sed "s/.*/SET key& $(printf '%010000d' 0)/" | cli | grep -c OK)" = 100 ]; }
    eventually all_set
}

# hurry I: node I takes the keys of other nodes as fast as it can.
hurry()
{
    is OK at "$1" CONFIG SET cluster-handover-rate 64mb
}

@test "a node does not hand over its keys after a second signal or SHUTDOWN NOSAVE" {
    fill_slowly 3
    at 2 SHUTDOWN NOSAVE || true
    ended "${PIDS[2]}"
    eventually knows 0 left 1
    kill -TERM "${PIDS[1]}"
    do_not_wait "${PIDS[1]}" "${LOGS[1]}"
    ended "${PIDS[1]}"
    logged 1 'warning event=cluster_drained complete=0'
    eventually knows 0 left 2
    is 0 info_at 0 cluster_members_dead
}

@test "SHUTDOWN returns when all keys are handed over, and a signal after it loses none" {
    fill_slowly 2
    at 1 SHUTDOWN 3>&- &
    client=$!
    eventually logged 1 event=cluster_draining
    kill -0 "$client"
    kill -TERM "${PIDS[1]}"
    hurry 0
    wait "$client"
    logged 1 'notice event=cluster_drained complete=1'
    is 100 cli DBSIZE
    ended "${PIDS[1]}"
}

@test "a node also works if its cluster-config-file is damaged or cannot be written" {
    SEEDS=
    echo nonsense >"$BATS_TEST_TMPDIR/state.0"
    start_member 0
    logged 0 'event=cluster_file_refused .*reason="line 1 is not understood"'
    is PONG cli PING
    is nonsense cat "$BATS_TEST_TMPDIR/state.0"
    start_member 1 --cluster-config-file "$BATS_TEST_TMPDIR/none/state"
    eventually logged 1 event=cluster_file_not_written
    is PONG cli PING
    # A valid file is read again, and counts the starts of the node.
    start_member 2
    id=$(at 2 CLUSTER MYID)
    eventually grep -q "^id $id" "$BATS_TEST_TMPDIR/state.2"
    boots=$(sed -n 's/^boots //p' "$BATS_TEST_TMPDIR/state.2")
    stop_node
    start_member 2
    is "$id" at 2 CLUSTER MYID
    eventually eval '[ "$(sed -n "s/^boots //p" "$BATS_TEST_TMPDIR/state.2")" -gt "$boots" ]'
}

@test "the secret can be changed while the nodes stay in contact" {
    old=$("$CORRAL_BIN/corral" keygen)
    new=$("$CORRAL_BIN/corral" keygen)
    secret=$BATS_TEST_TMPDIR/secret
    echo "$old" >"$secret"
    start_cluster 2 --cluster-secret-file "$secret"
    change()
    {
        local before i

        printf '%s\n' "$@" >"$secret"
        for i in 0 1; do
            before=$(grep -c event=cluster_secret_ "${LOGS[i]}" || true)
            kill -HUP "${PIDS[i]}"
            eventually eval "[ \$(grep -c event=cluster_secret_ '${LOGS[i]}') -gt $before ]"
        done
    }
    change "$old" "$new"
    change "$new" "$old"
    # Wait until the packets with the old key have been read.
    for i in 0 1; do
        heard=$(info_at "$i" cluster_transport_datagrams_in)
        eventually above "$i" cluster_transport_datagrams_in $((heard + 20))
    done
    change "$new"
    logged 0 "event=cluster_secret_read keys=1"
    change nonsense
    logged 0 'event=cluster_secret_refused .*line 1 is no key'
    # The nodes answer probes with the new key.
    acked=$(info_at 0 cluster_transport_datagrams_in)
    eventually above 0 cluster_transport_datagrams_in $((acked + 4))
    eventually together 2
    is 0 info_at 0 cluster_refused_unknown_key
}

@test "the node refuses to start with wrong cluster options, and says what to do" {
    refused --port 0 --memcache-port "$(free_port)" --cluster-enabled yes --bind 0.0.0.0 --cluster-announce-ip 192.0.2.1
    [[ "$output" == *"cluster-secret-file is needed"*"corral keygen"* ]]
    refused --cluster-enabled yes --cluster-seeds "10.0.0.1:x"
    [[ "$output" == *"cluster-seeds: 10.0.0.1:x is neither host nor host:port"* ]]
    refused --cluster-enabled yes --cluster-secret-file /nonexistent
    [[ "$output" == *"cluster-secret-file /nonexistent: No such file"* ]]
    refused --cluster-enabled yes --port 60000 --cluster-client-port 0
    [[ "$output" == *"cluster-client-port: port + 10000"* ]]
    refused --cluster-enabled yes --zone "a b"
    [[ "$output" == *"zone: at most 63"* ]]
    refused --cluster-enabled yes --cluster-name ""
    [[ "$output" == *"a cluster needs a name"* ]]
    SEEDS=
    start_member 0
    refused --cluster-enabled yes --cluster-port "${CLUSTER_PORTS[0]}" --port "$(free_port)"
    [[ "$output" == *"cluster-port 127.0.0.1:${CLUSTER_PORTS[0]} is taken"* ]]
    cli CONFIG SET cluster-announce-ip 10.0.0.1 | grep -q "restart the node"
}

@test "cluster-seeds may contain commas, and a node with seeds but without cluster-enabled logs a warning" {
    CLUSTER_PORTS=("$(free_port)" "$(free_port)")
    SEEDS="127.0.0.1:${CLUSTER_PORTS[0]},127.0.0.1:${CLUSTER_PORTS[1]}"
    start_member 0
    start_member 1
    eventually together 2
    PORT= MC_PORT=
    start_node --cluster-seeds "$SEEDS"
    grep -q "warning event=cluster_not_enabled seeds=\"$SEEDS\"" "$LOG"
}

@test "corral up runs nodes that share their keys, and stops all of them" {
    port=$(free_port 3)
    export REDISCLI_AUTH='sesame "x" \'
    web=(--http-port "$(free_port 3)") # one HTTP port for each node
    "$CORRAL_BIN/corral" up 3 --requirepass="$REDISCLI_AUTH" --dir "$BATS_TEST_TMPDIR/up" --port "$port" --memcache-port "$(free_port 3)" \
        --cluster-port "$(free_port 6)" --cluster-client-port "$(free_port 3)" --maxmemory 32mb "${web[@]}" \
        --unixsocket "$BATS_TEST_TMPDIR/r.sock" >"$BATS_TEST_TMPDIR/out" 2>&1 3>&- &
    up=$!
    STARTED+=("$up")
    if ! PATIENCE_MS=150000 eventually grep -q 'Ctrl-C stops them all' "$BATS_TEST_TMPDIR/out"; then
        cat "$BATS_TEST_TMPDIR/out" "$BATS_TEST_TMPDIR"/up/*.log
        return 1
    fi
    PORTS=("$port" $((port + 1)) $((port + 2)))
    eventually together 3
    is 33554432 eval 'at 1 CONFIG GET maxmemory | tail -1'
    is backup.corral eval 'at 0 CONFIG GET dbfilename | tail -1'
    is "backup-${PORTS[2]}.corral" eval 'at 2 CONFIG GET dbfilename | tail -1'
    [ -S "$BATS_TEST_TMPDIR/r.sock" ]
    [ -S "$BATS_TEST_TMPDIR/r-${PORTS[1]}.sock" ]
    is "" find "$BATS_TEST_TMPDIR/up" '(' -name '*.conf' -o -name secret ')' -perm /077
    pids=$(cat "$BATS_TEST_TMPDIR"/up/node-*.pid)
    kill -INT "$up"
    ended "$up"
    for pid in $pids; do
        gone "$pid"
    done
    [ -s "$BATS_TEST_TMPDIR/up/node-3.log" ]
    [ ! -e "$BATS_TEST_TMPDIR/up/node-3.pid" ]
}

# promises WHAT I...: these nodes report this consistency
promises()
{
    local i

    for i in "${@:2}"; do
        is "$1" info_at "$i" cluster_consistency || return 1
    done
}

@test "voters can be named by host names" {
    SEEDS=
    for i in 0 1 2; do
        CLUSTER_PORTS[i]=$(free_port)
        SEEDS="$SEEDS localhost:${CLUSTER_PORTS[i]}"
    done
    for i in 0 1 2; do
        start_member "$i"
    done
    eventually together 3
    eventually promises strict 0 1 2
    eventually is 3 info_at 1 cluster_seats_answering
    eventually is "" info_at 1 cluster_advice
    answers() { at 2 INFO cluster | grep -q "^cluster_seat0:node=$(at 0 CLUSTER MYID),addr=127.0.0.1:${CLUSTER_PORTS[0]},state=answers"; }
    eventually answers
}

@test "a node that reaches too few voters says so, and what to do" {
    start_cluster 3 --cluster-lease-ms $((500 * SLOW))
    kill -KILL "${PIDS[1]}" "${PIDS[2]}"
    eventually is 0 info_at 0 cluster_granules_held
    use 0
    says() { corral status | grep -q "^promised  no outdated reads .*(consistency strict); 1 of 3 voters answers.*start the nodes at 127.0.0.1:${PORTS[1]} and .*check the network"; }
    eventually says
    corral nodes | grep -q "^$(at 0 CLUSTER MYID) .* voter$"
    is OK only_at 0 CONFIG SET cluster-forward-timeout 100
    for request in "SET k v" "MSET k v l w" "RENAME k l" "DEL k"; do
        at 0 $request | grep '^CLUSTERDOWN too few voters answer'
    done
    says_hints() { corral status "${@:2}" | grep -x "hints     failed deletes: $1, 0 dropped"; }
    eventually says_hints '0 repeated, 2 waiting' # for k and l, because a failed write outdates the old value, too
    run corral ring k
    [ "$status" = 1 ]
    [[ $output == "k is in slot 7629, which no node has at the moment"*"1 of 3 voters answers"* ]]
    eventually logged 0 'warning event=cluster_consistency promised=strict seats=3 answering=1 advice="1 of 3'
    start_member 1 --cluster-lease-ms $((500 * SLOW))
    eventually together 2 0 1
    use 0
    eventually says_hints '2 repeated, 0 waiting' --verbose
}

@test "if a node does not hear a voter that runs, the advice names the possible reasons" {
    start_cluster 3
    kill -TERM "${PIDS[2]}"
    ended "${PIDS[2]}"
    start_member 2 --cluster-name theirs
    for i in 0 2; do
        eventually eval 'info_at "$i" cluster_advice | grep "answer.*: start the nodes* at .* make cluster-name, secret and version the same"'
    done
}

# Writes what `corral status` says about a node that answers INFO with this file.
status_of() # FILE
{
    local port

    port=$(free_port)
    { printf '$%d\r\n' "$(wc -c <"$1")"; cat "$1"; printf '\r\n'; } >"$1.reply"
    nc -l 127.0.0.1 "$port" <"$1.reply" >/dev/null 3>&- &
    STARTED+=($!)
    says() { "$CORRAL_BIN/corral" -p "$port" status >"$BATS_TEST_TMPDIR/status"; }
    eventually says
}

@test "corral status says how to forget a node that has failed, but not one that is only suspected" {
    local id=07c37dfeb235213a872192d90877d0cd55635b91

    start_cluster 1
    for state in suspect:0 dead:1; do
        { at 0 INFO; echo "cluster_absent0:node=$id,addr=127.0.0.1:1,state=${state%:*}"; } >"$BATS_TEST_TMPDIR/info"
        status_of "$BATS_TEST_TMPDIR/info"
        grep -q 'does not answer.*Start it again$' "$BATS_TEST_TMPDIR/status"
        [ "$(grep -c "If it is gone for good, type 'corral forget $id'" "$BATS_TEST_TMPDIR/status")" = "${state#*:}" ]
    done
}

@test "corral status says that a cluster of more than 200 nodes is too large" {
    start_cluster 1
    for nodes in 200 201; do
        at 0 INFO | sed "s/^cluster_members_alive:1/cluster_members_alive:$nodes/" >"$BATS_TEST_TMPDIR/info"
        status_of "$BATS_TEST_TMPDIR/info"
        grep -q "^cluster   ok, $nodes nodes" "$BATS_TEST_TMPDIR/status"
        [ "$(grep -c 'With more than 200 nodes, some get no keys' "$BATS_TEST_TMPDIR/status")" = $((nodes - 200)) ]
    done
}

@test "a node without seeds serves at once, and a second node that names it as its seed is strict with it" {
    SEEDS=
    start_member 0
    eventually is ok info_at 0 cluster_state
    eventually promises strict 0
    is OK at 0 SET k v
    SEEDS="127.0.0.1:${CLUSTER_PORTS[0]}"
    start_member 1
    eventually together 2
    eventually promises strict 0 1
    is v at 1 GET k
}
