#!/usr/bin/env bats
# The tool and the status page speak for the whole cluster, and call each node by its address for redis clients.

setup()
{
    load helper
    wait_for_nodes
}
teardown() { stop_all; }

status_has() { corral status "${@:2}" | grep -E -- "$1"; }
# json_has EXPRESSION [OPTION...]: s is the output of corral status --json.
json_has() { corral status --json "${@:2}" | python3 -c "import json, sys; s = json.load(sys.stdin); assert $1, s"; }
herd() { "$CORRAL_BIN/corral-load" herd --port "$PORT" --clients 10 --keys 1 --reads 1 --key-prefix page:; }
PATIENT=(--herd-protect 'page:* park 30000 lease 30000' --lease-max-ms 30000)

# Prints the number of avoided queries, as the clients have counted them.
avoided_by_herd() { herd | sed -n '1s/^10 clients read 1 key: [12] database quer[a-z]*, \([0-9]\) avoided\. p99 latency .*/\1/p'; }

start_with_sessions()
{
    local options=(--keep 'session:*' --standby kept "${PATIENT[@]}")

    start_cluster 2 "${options[@]}"
    start_member 2 "${options[@]}" "$@"
    eventually together 3
    seq -f 'SET session:%.0f value' 300 | cli --pipe | grep 'errors: 0'
}

@test "corral status has the same totals at each node, and does not count replicas as keys" {
    start_with_sessions
    for i in 0 1 2; do
        use "$i"
        eventually status_has '^kept .*, 300 keys and 300 replicas$'
        eventually status_has '^keys +300, 0 of them'
        eventually status_has '^memory .* of 3.0 GiB .* policy allkeys-adaptive$'
        eventually status_has "^This node only \(127.0.0.1:$PORT\)$"
        eventually status_has "^share .* of the slots, $(info db0 | sed 's/keys=\([0-9]*\),.*/\1/') keys" --verbose
    done
}

@test "a healthy corral status leaves out the lines that need no action, unless --verbose is set" {
    titles() { corral status "$@" | cut -d' ' -f1 | xargs; }

    start_cluster 3
    eventually is 'cluster Totals memory keys hits gone clients requests This node' titles
    eventually is 'cluster promised voters Totals memory keys hits queries gone clients requests This node ports share served' \
        titles --verbose
    kill -KILL "${PIDS[2]}"
    eventually status_has '^voters +2 of 3 answer'
}

@test "corral status counts the avoided queries of a single node" {
    start_node "${PATIENT[@]}"
    avoided=$(avoided_by_herd)
    status_has "^queries +$avoided avoided by stampede protection, $((1 + $(info herd_reloads))) let through$"
}

# bats test_tags=extended
@test "the status page has the totals, and says when the policies differ or a node is down" {
    needs_web
    needs chromium
    start_with_sessions --http-port "$HTTP_PORT"
    herd
    browser 'Totals of 3 nodes' '300 kept keys and 300 replicas' 'policy allkeys-adaptive' \
        "$((1 + $(info_at 0 herd_reloads) + $(info_at 1 herd_reloads) + $(info_at 2 herd_reloads))) let through"
    is OK only_at 0 CONFIG SET maxmemory-policy allkeys-arc
    kill -KILL "${PIDS[1]}"
    browser "DEGRADED: 127.0.0.1:${PORTS[1]} is down" 'The eviction policies differ'
    kill -KILL "${PIDS[0]}"
    browser 'DOWN: no keys are served' DEGRADED
}

@test "corral status warns of different policies, and corral config set --all ends this" {
    start_cluster 3
    is OK only_at 0 CONFIG SET maxmemory-policy arc
    run -0 corral config set maxmemory 48mb
    [[ $output == *'only this node has changed'*--all* ]]
    eventually status_has '^warning +the eviction policies differ'
    eventually status_has "127.0.0.1:${PORTS[2]} has allkeys-adaptive$"
    run -1 corral config set --all maxmemory-policy nonsense
    is 'maxmemory-policy is now LFU at 3 of 3 nodes' corral config set --all maxmemory-policy LFU
    for i in 0 1 2; do
        is allkeys-lfu info_at "$i" maxmemory_policy
    done
    not status_has differ
}

@test "corral config set --all fails if a node refuses, and still changes the others" {
    start_cluster 3
    is OK only_at 1 ACL SETUSER default -config
    run -1 corral config set hz 11 --all
    [[ $output == *"127.0.0.1:${PORTS[1]}: NOPERM"* && $output == *'at 2 of 3 nodes'* ]]
    is $'hz\n11' at 2 CONFIG GET hz
}

@test "a node keeps its name when it dies, and the cluster is DEGRADED until it is back" {
    start_cluster 3
    id=$(at 2 CLUSTER MYID) name=127.0.0.1:${PORTS[2]}
    corral nodes | grep "^$id  $name "
    kill -KILL "${PIDS[2]}"
    eventually together 2
    eventually status_has "^cluster +DEGRADED: $name is down. 2 nodes are up, and all slots are served$"
    eventually status_has "start the node at $name;"
    eventually status_has 'If another voter fails, the cluster stops'
    run -0 corral status
    [[ $output != *":${CLUSTER_PORTS[2]}"* ]]
    corral nodes | grep "^$id  $name .* dead$"
    run -1 corral config set --all hz 11
    [[ $output == *"$name: it is down"* && $output == *'at 2 of 3 nodes'* ]]
    start_member 2
    eventually status_has '^cluster +ok, 3 nodes$'
}

@test "corral status goes from OK to DEGRADED and DOWN, also for monitors and in the log" {
    needs python3
    start_cluster 3
    is OK cli SET k v
    eventually is 'OK: all keys are served' corral status --check
    eventually not status_has '^unserved'
    eventually json_has 's["state"] == "ok" and s["totals"]["keys"] == 1 and len(s["cluster"]["nodes"]) == 3'
    kill -KILL "${PIDS[2]}"
    eventually together 2
    run -1 corral status --check
    [[ $output == DEGRADED:*"127.0.0.1:${PORTS[2]} is down" ]]
    not status_has DOWN
    run -0 corral status
    eventually grep "event=member_failed .* endpoint=127.0.0.1:${PORTS[2]}$" "${LOGS[0]}"
    eventually eval 'corral voters | grep -E " 127.0.0.1:${PORTS[2]} +absent$"'

    kill -KILL "${PIDS[1]}"
    eventually status_has '^cluster +DOWN: '
    not status_has DEGRADED
    eventually status_has '^unserved +16384 slots wait for a majority of the voters, for as long as it takes$'
    run -1 corral status
    [[ ${lines[0]} == 'cluster   DOWN: '* ]]
    run -1 corral status --json
    run -2 corral status --check
    eventually json_has 's["state"] == s["cluster"]["nodes"][0]["state"] == "down" and s["cluster"]["nodes"][0]["slots"] == 0'
    eventually grep 'warning event=placement .* slots_here=0 ' "${LOGS[0]}"
}

# bats test_tags=extended
@test "corral status shows what the other nodes wait for" {
    LEASE_MS=30000 start_cluster 3
    kill -KILL "${PIDS[2]}"
    eventually status_has "^unserved +at 127.0.0.1:${PORTS[1]}, [0-9]+ slots wait for the previous lease "
}

@test "corral status --check and --json give a verdict if the node refuses or is gone" {
    needs python3
    start_node --requirepass secret
    run -0 corral status --check -a secret
    json_has 's["state"] == "ok" and s["cluster"] is None' -a secret
    run -3 corral status --check
    stop_node
    run -2 corral status --check --json
    run -1 corral status --json
    json_has 's["state"] == "down" and "ä" + chr(34) + chr(92) in s["reason"]' -s "$BATS_TEST_TMPDIR/"$'ä"\\\e\xff\n'
}

@test "corral config set warns of a size that seems to lack its unit" {
    start_node
    is 'maxmemory is now 67108864' eval 'corral config set maxmemory 67108864 2>&1'
    run -0 corral config set maxmemory 64
    [[ $output == *'means 64 bytes. For megabytes, write 64mb'* ]]
}

@test "a node that was drained on purpose makes the cluster DEGRADED only if its vote is missing" {
    start_cluster 4
    corral drain "127.0.0.1:${PORTS[3]}" | grep "^127.0.0.1:${PORTS[3]} has stopped$"
    eventually status_has '^cluster +ok, 3 nodes$'
    stop_node "${PIDS[2]}"
    eventually is 2 info cluster_members_alive
    status_has "^cluster +DEGRADED: 127.0.0.1:${PORTS[2]} is down"
}

@test "corral takes its options after the command, too, but leaves a key alone that looks like one" {
    start_node --requirepass secret
    is PONG "$CORRAL_BIN/corral" ping -p "$PORT" -a secret
    is PONG "$CORRAL_BIN/corral" ping "-p$PORT" --password=secret
    is 'hz 10' "$CORRAL_BIN/corral" config -a secret get hz --port "$PORT"
    corral -a secret why -p | grep 'never stored'
    is "$(corral up --help)" corral help up
    is 'requirepass has changed' corral -a secret config set requirepass -p1234
}

@test "corral recognises a port for memcached clients" {
    start_node
    run -1 "$CORRAL_BIN/corral" -p "$MC_PORT" status
    [[ $output == *'port for memcached clients'* && $output != *--tls* ]]
}
