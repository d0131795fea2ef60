#!/usr/bin/env bats
# The Sentinel clients of redis-py, redis-rb, ioredis and node-redis.
# bats file_tags=extended

setup_file() { load node_modules; install_node_modules; }

setup()
{
    load ../system/helper
    load clients
    load node_modules
    [ ! -e "$BATS_FILE_TMPDIR/why" ] || skip "$(cat "$BATS_FILE_TMPDIR/why")"
    python_with redis python3-redis
    ruby -e 'require "redis"' 2>/dev/null || skip "redis-rb is missing: install ruby-redis"
    DIR=$BATS_TEST_TMPDIR CLIENTS=() ASK_PORTS=()
}

teardown()
{
    [ ${#CLIENTS[@]} = 0 ] || kill -KILL "${CLIENTS[@]}" 2>/dev/null || true
    stop_restarted
}

# three_nodes: starts a cluster in which each node has other ports for Sentinel clients, and knows those of the others.
three_nodes()
{
    local i

    SEEDS=
    for i in 0 1 2; do
        CLUSTER_PORTS[i]=$(free_port) ASK_PORTS[i]=$(free_port)
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    for i in 0 1 2; do
        start_member "$i" --sentinel-port "${ASK_PORTS[i]}" --sentinel-replica-port "$(free_port)" --sentinel-name shop \
            --sentinel-password ask
    done
    use 0
    eventually together 3
    for i in 0 1 2; do
        eventually knows_all "${ASK_PORTS[i]}"
    done
}

knows_all()
{
    REDISCLI_AUTH=ask redis-cli -p "$1" INFO sentinel | grep -q 'status=ok,.*slaves=3,sentinels=3'
}

# begin ROLE TAG SENTINEL_PORT...: starts the four clients. Their keys are in the slot of TAG.
begin()
{
    local name
    local -A scripts=([redis-py]="$PYTHON -B $HERE/python/sentinel.py" [redis-rb]="ruby $HERE/ruby/sentinel.rb"
        [ioredis]="node $MODULES/sentinel.mjs ioredis" [node-redis]="node $MODULES/sentinel.mjs redis")

    for name in "${!scripts[@]}"; do
        ${scripts[$name]} "$1" "{$2}$name:$1" "${@:3}" >"$DIR/client.$name.$1" 2>&1 3>&- </dev/null &
        CLIENTS+=($!)
    done
    for name in "${!scripts[@]}"; do
        eventually grep -q begins "$DIR/client.$name.$1" || {
            cat "$DIR/client.$name.$1"
            return 1
        }
    done
}

# finish: waits until each client has succeeded once more.
finish()
{
    local pid

    kill -TERM "${CLIENTS[@]}"
    for pid in "${CLIENTS[@]}"; do
        eventually gone "$pid" || break
    done
    grep -H -m 8 . "$DIR"/client.*
    is "${#CLIENTS[@]}" sh -c "cat '$DIR'/client.* | grep -c longest_ms"
    CLIENTS=()
}

@test "Sentinel clients find a single node as master and as replica, with TLS and two passwords" {
    needs openssl
    export CA_FILE=$DIR/node.pem PASSWORD=data
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost \
        -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout "$DIR/node.key" -out "$CA_FILE" 2>"$DIR/openssl"
    ASK_PORTS=("$(free_port)")
    start_node --port 0 --tls-port "$(free_port)" --tls-cert-file "$CA_FILE" --tls-key-file "$DIR/node.key" \
        --tls-auth-clients no --requirepass data --sentinel-port "${ASK_PORTS[0]}" --sentinel-replica-port "$(free_port)" \
        --sentinel-name shop --sentinel-password ask
    begin master any "${ASK_PORTS[@]}"
    begin slave any "${ASK_PORTS[@]}"
    finish
    not grep -q '^error:' "$DIR"/client.*
}

@test "Sentinel clients go on within 3 s after their node was killed" {
    local tag=0 longest port master=0

    three_nodes
    port=$(REDISCLI_AUTH=ask redis-cli -p "${ASK_PORTS[0]}" SENTINEL get-master-addr-by-name shop | tail -n 1)
    until [ "${PORTS[master]}" = "$port" ]; do
        master=$((master + 1))
        [ "$master" -lt 3 ]
    done
    until [ "$(holder_of "$tag")" != "$master" ]; do # the keys of the killed node are lost, which is another matter
        tag=$((tag + 1))
    done
    begin master "$tag" "${ASK_PORTS[@]}"
    [ "$(at "$master" CLIENT LIST | grep -c "laddr=127.0.0.1:$port .*cmd=[gs]et")" = 4 ]
    kill -KILL "${PIDS[master]}"
    eventually gone "${PIDS[master]}"
    finish
    longest=$(sed -n 's/^longest_ms=//p' "$DIR"/client.* | sort -n | tail -n 1)
    [ "$longest" -lt $((3000 * SLOW)) ]
}

# bats test_tags=long
@test "Sentinel clients see no error during corral restart --all" {
    three_nodes
    begin master any "${ASK_PORTS[@]}"
    begin slave any "${ASK_PORTS[@]}"
    corral restart --all
    finish
    not grep -q '^error:' "$DIR"/client.*
}
