#!/usr/bin/env bats
# How a node tells clients and operators whether its kept keys would survive a crash: server/client/protection.h.
# The scenarios wait_* and min_replicas_* of the simulator test what depends on time.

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
