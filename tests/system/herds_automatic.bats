#!/usr/bin/env bats
# Herd protection of ordinary clients, by nodes without options.

setup() { load helper; }
teardown() { stop_all; }

scene()
{
    python3 "$CORRAL_ROOT/tests/system/herds/ordinary.py" "$@"
}

@test "three of many readers of a missing key query the database, whatever connection they use" {
    start_node
    scene one_query "$PORT"
    scene one_query_for_memcached "$PORT" "$MC_PORT"
}

@test "with a rule, most memcached clients wait longer than the hasty ones" {
    start_node --herd-protect 'page:* reload off lease 9000'
    scene late_for_memcached "$PORT" "$MC_PORT"
}

@test "no value is lost, even if it looks like a copy that a delete has overtaken" {
    start_node
    scene nothing_is_lost "$PORT" "$MC_PORT"
}

@test "the node says for which keys it stores values that may be old, and how to change this" {
    HTTP=$(free_port)
    start_node --http-port "$HTTP"
    scene nothing_is_lost "$PORT" "$MC_PORT"
    cli INFO herd | grep -q "^herd_advice0:values of job:\* that were .*: [1-9][0-9]*\. If these are copies: corral protect 'job:\*'"
    corral status | grep -q "^herds .*: corral protect 'job:\*'$"
    curl -s "http://127.0.0.1:$HTTP/metrics" | grep -q '^corral_herd_old_values_total [1-9]'
    eventually grep -q "event=herd_advice .*corral protect 'job:\*'" "$LOG"
    corral protect 'job:*'
    not eval 'cli INFO herd | grep herd_advice'
}

@test "a rule for one database does not hide the advice for another one" {
    start_node --herd-protect 'db:1 job:*'
    scene nothing_is_lost "$PORT" "$MC_PORT"
    corral status | grep "^herds .*: corral protect 'db:0 job:\*'$"
    corral protect 'db:0 job:*'
    not eval 'cli INFO herd | grep herd_advice'
}

@test "the node says why a herd has reached the database" {
    HTTP=$(free_port)
    start_node --http-port "$HTTP"
    scene herd_behind_a_proxy "$PORT" "$MC_PORT"
    corral status | grep -q "^herds  *readers of page:\* cannot wait, .* corral protect 'page:\*'$"
    curl -s "http://127.0.0.1:$HTTP/nodes" | grep -q '^! some keys need a rule of herd-protect'
    curl -s "http://127.0.0.1:$HTTP/keys" | grep -q '"herds":."herd_advice0:readers of page:\* cannot wait'
    is OK cli CONFIG SET herd-protect 'page:*'
    not eval 'cli INFO herd | grep herd_advice'
}

@test "pages that need no password show nothing that the node has learned from keys or values" {
    HTTP=$(free_port)
    start_node --http-port "$HTTP"
    load() { cli GET "$1" && "${@:2}" && cli SET "$1" 1 && cli DEL "$1"; }
    advised() {
        load "$1" true >/dev/null # so the node learns that clients load this key
        load "$1" cli DEL "$1" >/dev/null
        cli INFO herd | grep -qF ":values of $2 "
    }
    eventually advised secretname secretname
    eventually advised profile:secret@example.org 'profile:secret@example.*'
    eventually advised SECRET:1 'SECRET:*'
    cli SET token SECRET
    cli EVAL "return {err = redis.call('GET', KEYS[1]) .. ' is in use'}" 1 token | grep '^SECRET is in use'
    cli GET
    curl -s "http://127.0.0.1:$HTTP/"{,metrics,nodes,history} >"$BATS_TEST_TMPDIR/pages"
    not grep -i -e secretname -e secret@ -e '["= ]SECRET[:"]' "$BATS_TEST_TMPDIR/pages"
    is 2 grep -c '^! some keys need a rule' "$BATS_TEST_TMPDIR/pages"
    grep -x 'corral_errors_total{code="other"} 1' "$BATS_TEST_TMPDIR/pages"
    grep -x 'corral_errors_total{code="ERR"} 1' "$BATS_TEST_TMPDIR/pages"
    not grep secretname <(cli NODES)
    cli NODES | grep -F 'values of profile:secret@example.* '
}

@test "a value is refused if its key, prefix or tag was invalidated while a client was loading it" {
    start_node
    scene dropped_while_loaded "$PORT"
}

values_around_drops() # REDIS-PORT MEMCACHED-PORT
{
    local name

    for name in old_value_comes_last old_value_of_shared_connection stored_twice_after_drop; do
        scene "$name" "$@"
    done
}

@test "a value that was loaded after a drop stays, and an older one does not" {
    start_node
    values_around_drops "$PORT" "$MC_PORT"
    scene loaded_after_drop "$PORT" "$MC_PORT"
    scene loaded_by_script "$PORT"
    stop_all
    start_node --herd-protect '* park 0'
    values_around_drops "$PORT" "$MC_PORT"
}

@test "a value that was loaded after a drop stays, also through another node" {
    start_cluster 3
    values_around_drops "${PORTS[0]}" "${MC_PORTS[0]}"
    scene loaded_after_drop "${PORTS[0]}" "${MC_PORTS[0]}"
    scene loaded_by_script "${PORTS[0]}"
}

@test "with a rule, no value that was loaded before a drop stays, also through another node" {
    start_cluster 3 --herd-protect '* park 0'
    values_around_drops "${PORTS[1]}" "${MC_PORTS[1]}"
}

@test "no client gets an expired value" {
    start_node
    scene expired_is_gone "$PORT"
}

@test "a client that locks a key and reads it again does not wait for itself each time" {
    start_node
    scene locked_keys "$PORT"
}

@test "a client that has waited for a long value gets all of it" {
    start_node --herd-protect 'page:* park 60000 lease 60000 reload off'
    scene long_reply "$PORT"
}

@test "a request for several keys waits if other clients load all that are missing" {
    start_node
    scene several_keys "$PORT"
}

@test "no request waits behind one that waits for another client" {
    start_node
    scene shared_connection "$PORT"
}

LONG_WAITS='few:* fetches 3 park 100000 lease 100000; * park 100000 lease 100000'

@test "with a rule, no read holds up the connection that loads its key" {
    start_node --herd-protect "$LONG_WAITS"
    scene own_reads "$PORT" "$MC_PORT"
    scene own_places "$PORT"
}

@test "with a rule, no read holds up the connection that loads its key, also through another node" {
    start_cluster 3 --herd-protect "$LONG_WAITS"
    scene own_reads "${PORTS[0]}" "${MC_PORTS[0]}"
    scene own_places "${PORTS[0]}"
}

@test "with a rule, MGET in a pipeline waits for keys of other nodes, whatever requests came before" {
    wait_for_nodes
    start_cluster 3 --herd-protect "$LONG_WAITS"
    scene mget_after_single_reads "${PORTS[0]}"
}

@test "no client waits for keys that are never stored" {
    start_node
    scene never_stored "$PORT"
}

@test "with herd-protect no, every reader gets its miss at once" {
    start_node --herd-protect no
    scene every_reader_queries "$PORT"
    [ "$(cli INFO herd | tr -d '\r' | sed -n 's/^herd_parked://p')" = 0 ]
}

@test "without rules, a cluster protects its database like a single node" {
    start_cluster 3
    scene one_query "${PORTS[0]}"
    scene nothing_is_lost "${PORTS[0]}" "${MC_PORTS[0]}"
    scene shared_connection "${PORTS[0]}"
}

# The queries for the menu are counted, so its readers must wait even if the client that loads it is slow.
COPY_RULES='menu:* park 60000 lease 60000; *'

@test "programs that keep sessions, codes and locks work as with redis, and no old copy stays with a rule" {
    start_node
    python3 "$CORRAL_ROOT/tests/system/herds/programs.py" originals "$PORT" "$MC_PORT"
    stop_all
    start_node --herd-protect "$COPY_RULES"
    python3 "$CORRAL_ROOT/tests/system/herds/programs.py" copies "$PORT" "$MC_PORT"
}

# bats test_tags=extended
@test "the same programs work with a cluster" {
    start_cluster 3
    python3 "$CORRAL_ROOT/tests/system/herds/programs.py" originals "${PORTS[0]}" "${MC_PORTS[1]}"
    for i in 0 1 2; do is OK at $i CONFIG SET herd-protect "$COPY_RULES" keep ''; done
    python3 "$CORRAL_ROOT/tests/system/herds/programs.py" copies "${PORTS[0]}" "${MC_PORTS[1]}"
}
