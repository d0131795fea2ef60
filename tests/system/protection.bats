#!/usr/bin/env bats
# How a node tells clients and operators whether its kept keys would survive a crash: server/core/protection.h.
# The scenarios wait_* and standby_slows_writes of the simulator test what depends on time.

setup() { load helper; }
teardown() { stop_restarted; }

KEPT=(--standby kept --keep 'kept:*')
REFUSAL='NOREPLICAS Not enough good replicas to write.'

get() { curl -s --max-time 60 "http://127.0.0.1:$HTTP_PORT$1"; }
status_says() { "$CORRAL_BIN/corral" -h 127.0.0.1 -p "${PORTS[0]}" status | grep -q -- "$1"; }
memcached() { printf '%s\r\n' "$@" quit | nc 127.0.0.1 "$MC_PORT" | tr -d '\r'; }

@test "without standby, kept keys are unprotected, and min-replicas-to-write is refused" {
    start_node --keep 'kept:*'
    is no info kept_protected
    is standby-off info kept_unprotected_reason
    is 0 cli WAIT 1 10
    [[ $(cli CONFIG SET min-replicas-to-write 1) == *"with the option standby have a replica"* ]]
    is OK cli SET kept:1 value
    is OK cli CONFIG SET accept-redis-conf yes
    is OK cli CONFIG SET min-replicas-to-write 1
    is $'min-replicas-to-write\n0' cli CONFIG GET min-replicas-to-write
}

@test "with min-replicas-to-write, a node without an heir refuses only writes of kept keys" {
    needs nc
    start_cluster 1 "${KEPT[@]}"
    eventually is OK cli SET kept:1 old
    is OK cli CONFIG SET min-slaves-to-write 1
    eventually is "$REFUSAL" cli SET kept:1 old
    is "$REFUSAL" cli MSET page:1 new kept:1 new
    is "$REFUSAL" cli EVAL 'return redis.call("DEL", KEYS[1])' 1 kept:1
    cli <<<$'MULTI\nSET page:1 new\nDEL kept:1\nEXEC' | grep -q "^EXECABORT .* $REFUSAL"
    is "SERVER_ERROR ${REFUSAL#* }" memcached 'set kept:1 0 0 3' new
    is old cli EVAL_RO 'return redis.call("GET", KEYS[1])' 1 kept:1
    is 0 cli EXISTS page:1
    is OK cli SET page:1 new
    [[ $(cli CONFIG SET min-replicas-to-write 2) == *"at most one replica"* ]]
    is OK cli CONFIG SET min-replicas-to-write 0
    is OK cli SET kept:1 new
}

@test "a node without an heir says so everywhere, but is ready" {
    needs nc
    needs_web
    start_cluster 1 "${KEPT[@]}" --http-port "$HTTP_PORT"
    eventually is no-heir info kept_unprotected_reason
    eventually is ok get /readyz
    is 0 cli WAIT 1 10
    memcached 'stats cluster' | grep -qx 'STAT kept_unprotected_reason no-heir'
    get /metrics | grep -qx 'corral_kept_protected 0'
    get /metrics | grep -q '^corral_kept_unprotected_seconds{reason="no-heir"} '
    status_says '^replicas  a crash of .* would lose kept keys, because no other node can keep a replica'
    not status_says '^copies'
}

all_are_protected() { status_says '^replicas  the kept keys would survive the crash of any one node'; }

@test "corral status does not wait for a node that is paused" {
    start_cluster 2 "${KEPT[@]}"
    is OK only_at 1 CLIENT PAUSE 60000
    run -0 "$CORRAL_BIN/corral" -p "$PORT" status
    [[ $output == *"The others could not all be asked"*requests* ]]
    kill -KILL "${PIDS[@]}"
}

@test "corral restart ends only when all nodes are protected again" {
    local i

    start_cluster 3 "${KEPT[@]}" --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    eventually all_are_protected
    seq -f 'SET kept:%.0f value' 1000 | redis-cli -p "$PORT" --pipe | grep -q 'errors: 0'
    run -0 "$CORRAL_BIN/corral" -p "$PORT" restart "127.0.0.1:${PORTS[1]}"
    [[ $output != *crash* ]]
    for i in 0 1 2; do
        is yes info_at "$i" kept_protected
    done
}

@test "corral restart goes on, and says why, if the nodes cannot be protected" {
    start_cluster 2 "${KEPT[@]}" --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    fill() { seq -f 'SET kept:%.0f value' 100 | redis-cli -p "$PORT" --pipe | grep -q 'errors: 0'; }
    eventually fill
    run -0 "$CORRAL_BIN/corral" -p "$PORT" restart "127.0.0.1:${PORTS[1]}"
    is 1 grep -c 'would lose kept keys, because too few other voters' <<<"$output"
}

# bats test_tags=extended
@test "a node becomes ready only when it is protected, but then stays ready" {
    needs_web
    start_cluster 3 "${KEPT[@]}"
    stop_node "${PIDS[0]}" # it keeps its vote, as no other node can take it
    start_member 0 "${KEPT[@]}" --http-port "$HTTP_PORT"
    start_member 3 "${KEPT[@]}"
    eventually together 4
    eventually all_are_protected
    kill -KILL "${PIDS[1]}" # a voter
    eventually is voters info_at 0 kept_unprotected_reason
    eventually is "the kept keys of the node have no replica yet" get /readyz
    start_member 1 "${KEPT[@]}"
    eventually is ok get /readyz
    kill -KILL "${PIDS[1]}"
    eventually is voters info_at 0 kept_unprotected_reason
    is ok get /readyz
}
