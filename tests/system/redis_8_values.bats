#!/usr/bin/env bats
# Values in the configuration files of redis 8 and Valkey 9.

setup() { load helper; }
teardown() { stop_all; }

value_of() { cli CONFIG GET "$1" | tail -n 1; }

@test "a policy or class of events that Corral lacks is replaced, and the log says so" {
    start_node --maxmemory-policy volatile-lrm --notify-keyspace-events KEhocSTIV
    is volatile-lru value_of maxmemory-policy
    is hKE value_of notify-keyspace-events
    grep -q 'event=options_fitted options=maxmemory-policy,notify-keyspace-events' "$LOG"
}

@test "with loglevel nothing, not even warnings are logged" {
    start_node --requirepass secret
    REDISCLI_AUTH=secret cli CONFIG SET loglevel nothing
    [[ $(cli AUTH wrong) == WRONGPASS* ]]
    not grep -q auth_failed "$LOG"
}

@test "rules of users may name commands and categories that only redis 8 or Valkey 9 has" {
    start_node
    is OK cli ACL SETUSER app on nopass '~*' +@all -@array -commandlog '-cluster|slot-stats' -json.set -@bloom
    is OK cli ACL DRYRUN app GET key
    [[ $(cli ACL DRYRUN app BF.ADD key item) == *"no permissions"* ]]
    [[ $(cli ACL LIST) == *'+@all -@array -commandlog -cluster|slot-stats -json.set -@bloom'* ]]
    [[ $(cli ACL SETUSER app +@arrays) == *"Unknown command or category"* ]]
}

@test "with cluster-databases, cluster clients can use other databases" {
    local key

    start_cluster 2 --cluster-databases 16
    for key in a b c d e f g h; do
        is OK redis-cli -c -p "${CLIENT_PORTS[0]}" -n 1 SET "$key" one
        is one at 1 -n 1 GET "$key"
    done
    is 0 at 1 DBSIZE
    [[ $(redis-cli -p "${CLIENT_PORTS[0]}" MOVE a 1) == *"not allowed in cluster mode"* ]]
}
