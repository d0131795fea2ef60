#!/usr/bin/env bats
# Requests between two nodes are refused, lost or delayed. No client may get an old value, or see its requests in
# another order. links/faulty.py sits between the nodes.

setup()
{
    load helper
    needs python3
    wait_for_nodes
    printf -v LARGE %5000s ''
    LARGE=${LARGE// /x} # a request with this value is too long for a bundle
}

teardown() { stop_all; }

# start_pair [options]: starts two nodes whose links go through the process $RELAY. K[i] is a key of node i.
start_pair()
{
    local i n=0 relays=() opens

    SEEDS=
    for i in 0 1; do
        choose_port "CLUSTER_PORTS[$i]"
        choose_port "LINK_PORTS[$i]"
        choose_port "relays[$i]"
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    python3 "$BATS_TEST_DIRNAME/links/faulty.py" "${relays[0]}:${LINK_PORTS[0]}" "${relays[1]}:${LINK_PORTS[1]}" \
        >"$BATS_TEST_TMPDIR/relay" 2>&1 3>&- &
    RELAY=$!
    STARTED+=("$RELAY")
    eventually grep -qx ready "$BATS_TEST_TMPDIR/relay"
    opens=$((EPOCHSECONDS + 2))
    for i in 0 1; do
        start_member "$i" --cluster-opens "$opens" --cluster-announce-link-port "${relays[i]}" "$@"
    done
    use 0
    eventually settled
    K=()
    while [ "${#K[@]}" -lt 2 ]; do
        n=$((n + 1))
        i=$(holder_of "key$n")
        K[i]=${K[i]:-key$n}
    done
    is OK at 0 SET "${K[1]}" before # from this answer, node 0 learns what node 1 understands
}

settled()
{
    together 2 && is 0 info_at 0 cluster_granules_pulling && is 0 info_at 1 cluster_granules_pulling
}

# Sends the lines in one packet, so that they are one batch. Prints the replies in one line.
pipeline() # PORT LINE...
{
    local node replies line words

    for line in "${@:2}" quit; do
        read -r -a words <<<"$line"
        if [ "$1" = "$PORT" ]; then resp "${words[@]}"; else printf '%s\r\n' "$line"; fi
    done >"$BATS_TEST_TMPDIR/requests"
    exec {node}<>"/dev/tcp/127.0.0.1/$1"
    dd if="$BATS_TEST_TMPDIR/requests" bs=64k status=none >&"$node"
    replies=$(tr -d '\r' <&"$node")
    exec {node}>&-
    echo "${replies//$'\n'/ }"
}

@test "a request that the other node has refused is not overtaken by the next ones for its key" {
    start_pair
    is "+OK +OK :5001 \$1 2 +OK" pipeline "$PORT" "SET ${K[1]} 1$LARGE!late1" "SET ${K[1]} 2$LARGE" "STRLEN ${K[1]}" \
        "GETRANGE ${K[1]} 0 0"
    is 2 at 1 GETRANGE "${K[1]}" 0 0
    is "STORED STORED" pipeline "$MC_PORT" "set ${K[1]} 0 0 5006" "$LARGE!late2" "set ${K[1]} 0 0 1" 3
    is 3 at 1 GET "${K[1]}"
    is 2 info_at 1 cluster_forward_late
}

@test "a script that the other node does not know yet is not overtaken by the next requests for its key" {
    local script="return redis.call('SET', KEYS[1], 'script')" sha

    start_pair
    is OK at 0 EVAL "$script" 1 "${K[0]}"
    sha=$(printf %s "$script" | sha1sum)
    is "+OK \$6 script +OK +OK" pipeline "$PORT" "EVALSHA ${sha%% *} 1 ${K[1]}" "GET ${K[1]}" "SET ${K[1]} last"
    is last at 1 GET "${K[1]}"
}

@test "requests of a pipeline for one key do not wait for each other's replies" {
    local before replies append

    start_pair
    # Scripts are not bundled. Large values are not either, but the node might not read all of them at once.
    append="EVAL return(redis.call('APPEND',KEYS[1],'x')) 1 ${K[1]}"
    before=$(info_at 0 cluster_call_sent)
    freeze "$RELAY"
    pipeline "$PORT" "$append" "$append" "$append" "STRLEN ${K[1]}" >"$BATS_TEST_TMPDIR/replies" 3>&- &
    replies=$!
    all_are_sent() { [ "$(info_at 0 cluster_call_sent)" -ge $((before + 4)) ]; }
    eventually all_are_sent
    kill -CONT "$RELAY"
    wait "$replies"
    is ":7 :8 :9 :9 +OK" cat "$BATS_TEST_TMPDIR/replies"
}

@test "a read whose reply is lost does not see the write behind it" {
    local unknown="-CLUSTERDOWN the node that has the data has not answered, so the outcome is unknown"

    start_pair
    is OK at 0 SET "{${K[1]}}other" stays
    is "\$-1 \$5 stays $unknown +OK" pipeline "$PORT" "GET ${K[1]}" "GET {${K[1]}}other" "SET ${K[1]} !cut1"
    is '!cut1' at 0 GET "${K[1]}"
    # A script is not bundled.
    is "\$-1 $unknown +OK" pipeline "$PORT" "GET ${K[1]}" "EVAL return(redis.call('SET',KEYS[1],'!cut2')) 1 ${K[1]}"
    is '!cut2' at 0 GET "${K[1]}"
}

@test "a part of MSET whose reply is lost is not executed twice" {
    local before

    start_pair --keep '*' # a failed write of a cache key would be followed by a delete
    before=$(info_at 1 cluster_forward_served)
    run at 0 MSET "${K[0]}" value "${K[1]}" '!cut'
    [[ $output == CLUSTERDOWN* ]]
    is '!cut' at 1 GET "${K[1]}"
    is $((before + 1)) info_at 1 cluster_forward_served
}

@test "the last node does not take keys for missing that are still at the joint node" {
    local joint last client

    start_pair
    joint=$(holder_of '{06S}') # this is slot 0
    last=$((1 - joint))
    # A large value stays at the joint node for minutes.
    is 1 at "$last" HSET "{${K[last]}}hash" count 100
    printf -v LARGE %1000000s ''
    printf %s "$LARGE" >"$BATS_TEST_TMPDIR/large"
    is 1 redis-cli -p "${PORTS[last]}" -x HSET "{${K[last]}}hash" ballast <"$BATS_TEST_TMPDIR/large"
    is 101 at "$last" EVAL "return redis.call('HINCRBY', KEYS[1], 'count', 1)" 2 "{${K[last]}}hash" "${K[joint]}"
    is 1 info_at "$last" cluster_joined_away

    freeze "$RELAY"
    kill -TERM "${PIDS[joint]}"
    eventually is 1024 info_at "$last" cluster_granules_held
    exec {client}<>"/dev/tcp/127.0.0.1/${PORTS[last]}"
    printf 'HINCRBY %s count 1\r\n' "{${K[last]}}hash" >&"$client"
    is PONG at "$last" PING # so the node has read the request
    kill -CONT "$RELAY"
    is :102 lines "$client" 1
    eventually is 0 info_at "$last" cluster_joined_away
    is 103 at "$last" HINCRBY "{${K[last]}}hash" count 1
}
