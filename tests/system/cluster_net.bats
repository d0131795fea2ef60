#!/usr/bin/env bats
# Real nodes in network namespaces, whose network fails. tests/sim_nodes/scenarios/net_*.py have more kinds of failures.
# bats file_tags=extended

setup()
{
    load helper
    wait_for_nodes
    load cluster/net
    net_needed
}

teardown()
{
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

@test "five machines find each other, and each can read the keys of all others" {
    start 5
    for k in 1 2 3 4 5; do
        net_cli "$k" SET "from:$k" "$k"
    done
    for k in 1 2 3 4 5; do
        is "$(printf '1\n2\n3\n4\n5')" net_cli "$k" MGET from:1 from:2 from:3 from:4 from:5
    done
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

@test "if cluster-seeds are not the nodes' own addresses, the nodes serve only after an operator's command" {
    net_up 3
    for k in 1 2 3; do
        at "$k" ip addr add "$NET.10$k/24" dev eth0
        net_node "$k" --bind 0.0.0.0 --cluster-seeds "$NET.101 $NET.102 $NET.103"
    done
    eventually is 3 net_info 1 cluster_members_alive
    eventually grep -q 'cluster-announce-ip.*corral voters --lost' "$BATS_TEST_TMPDIR/log.1"
    is 0 net_info 1 cluster_granules_held
    is OK net_cli 1 CLUSTER VOTERS LOST
    eventually net_agree 3 1 2 3
    for k in 1 2 3; do
        is OK net_cli "$k" SET "k:$k" v
        is strict net_info "$k" cluster_consistency
    done
}
