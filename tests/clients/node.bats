#!/usr/bin/env bats
# Client libraries for Node, and caches and sessions that use them.
# bats file_tags=extended

setup_file() { load node_modules; install_node_modules; }

setup()
{
    load ../system/helper
    load clients
    load node_modules
    [ ! -e "$BATS_FILE_TMPDIR/why" ] || skip "$(cat "$BATS_FILE_TMPDIR/why")"
}

teardown() { stop_all; }

node_script()
{
    serve
    passes node "$MODULES/$1" "${@:2}"
}

@test "ioredis, Cluster" {
    serve_cluster
    REDIS_PORT=$CLUSTER_PORT passes node "$MODULES/ioredis_cluster.mjs"
}

@test "ioredis, RESP2" {
    node_script ioredis.mjs 2
}

@test "ioredis, RESP3" {
    node_script ioredis.mjs 3
}

@test "Bull, BullMQ and bee-queue, on three nodes" {
    serve_cluster --keep db:0
    passes node "$MODULES/queues.mjs" "${PORTS[@]:0:2}"
}

@test "BullMQ's flows on three nodes, as the user of SECURITY.md" {
    serve_cluster --keep db:0
    for port in "${PORTS[@]}"; do
        is OK redis-cli -p "$port" ACL SETUSER shop on '>secret' '~shop:*' +@all -@dangerous
    done
    passes node "$MODULES/flows.mjs" "${PORTS[@]}"
}

@test "rsmq on three nodes" {
    serve_cluster --keep db:0
    passes node "$MODULES/rsmq.mjs" "${PORTS[@]}"
}

@test "BullMQ loses no job when a node with appendonly is killed" {
    passes python3 "$HERE/kills/kills.py" --libraries bullmq --kills 10 --rate 50 --port "$(free_port)" \
        --corrald "$CORRAL_BIN/corrald" --modules "$MODULES"
}

@test "the journal records the long queues of BullMQ in steps" {
    serve_with_journal
    passes node "$MODULES/long_queue.mjs" add
    are_large bull:mail:{wait,delayed,prioritized,events}
    passes node "$MODULES/long_queue.mjs" work
    are_large bull:mail:completed
    is 0 info journal_large_rewrites
}

@test "node-redis, RESP2" {
    node_script redis.mjs 2
}

@test "node-redis, RESP3 and its client-side cache" {
    node_script redis.mjs 3
}

@test "node-redis, RESP3 and its client-side cache, on three nodes" {
    serve_cluster
    passes node "$MODULES/redis.mjs" 3
}

@test "Valkey GLIDE" {
    node_script glide.mjs
}

@test "memjs" {
    node_script memjs.mjs
}

@test "memcached of npm" {
    node_script memcached.mjs
}

@test "Keyv and cache-manager over redis" {
    node_script keyv.mjs redis
}

@test "Keyv and cache-manager over memcached" {
    node_script keyv.mjs memcached
}

@test "express-session over connect-redis" {
    node_script session.mjs
}

@test "rate-limit-redis, rate-limiter-flexible and Bottleneck" {
    node_script limits.mjs
}

@test "a cache handler of Next.js" {
    node_script next.mjs
}

@test "Corral's handlers for Next.js" {
    node_script next_adapter.mjs
}

@test "Corral's handlers for Next.js while the node is down" {
    node_script next_outage.mjs
}

@test "sessions, limits, Next.js and Keyv at one node of a cluster" {
    serve_cluster
    for script in session limits next next_adapter; do
        passes node "$MODULES/$script.mjs"
    done
    passes node "$MODULES/keyv.mjs" redis
}

@test "leases over ioredis" {
    node_script leases.mjs
}

@test "cached() gives the same value for a miss and for a hit" {
    node_script cached_values.mjs
}

@test "callers of cached() share their polls" {
    serve --lease-min-ms 60000 --lease-default-ms 60000 --lease-max-ms 60000
    passes node "$MODULES/shared_polls.mjs"
}

@test "cached() takes each kind of client of node-redis" {
    sentinel_port=$(free_port)
    start_cluster 1 --sentinel-port "$sentinel_port" --sentinel-replica-port "$(free_port)" --lease-max-ms 600000
    REDIS_PORT=$PORT CLUSTER_PORT=${CLIENT_PORTS[0]} passes node "$MODULES/cached_clients.mjs" "$sentinel_port"
}

@test "cached() works with a Redis server" {
    needs redis-server
    needs memcached
    CLIENTS_AGAINST=real node_script cached_clients.mjs
}

# Readers of *page:* wait for as long as a test may take.
HOOK_OPTIONS=(--lease-max-ms 600000 --herd-protect
    '*page:* park 60000 lease 60000 reload off; *failing:* lease 50; *soft:* deletes soft lease 60000 grace 60000')

hooked()
{
    NODE_OPTIONS="--import $MODULES/register.mjs" passes node "$MODULES/$1" "${@:2}"
}

@test "the hook protects each kind of client" {
    export SENTINEL_PORT
    SENTINEL_PORT=$(free_port)
    start_cluster 1 --sentinel-port "$SENTINEL_PORT" --sentinel-replica-port "$(free_port)" "${HOOK_OPTIONS[@]}"
    REDIS_PORT=$PORT CLUSTER_PORT=${CLIENT_PORTS[0]} hooked hook.mjs
}

@test "the hook protects clients of three nodes" {
    serve_cluster "${HOOK_OPTIONS[@]}"
    NODE_PORTS=${PORTS[*]} hooked hook.mjs ioredis ioredis-cluster ioredis-cluster-automatic node-redis node-redis-cluster
}

@test "the hook follows rules, users, databases and reconnects" {
    serve "${HOOK_OPTIONS[@]}"
    hooked hook_connections.mjs
}

@test "the hook follows its clients when a stopping node sends them to another one" {
    start_cluster 2 "${HOOK_OPTIONS[@]}"
    REDIS_PORT=$PORT hooked hook_handoff.mjs "$PID"
}

@test "the hook changes nothing with a Redis server" {
    needs redis-server
    needs memcached
    CLIENTS_AGAINST=real serve
    hooked hook_redis.cjs
}

@test "the hook changes nothing in a version that it does not know" {
    mkdir -p "$BATS_TEST_TMPDIR/node_modules/ioredis/built"
    cd "$BATS_TEST_TMPDIR/node_modules/ioredis"
    echo '{"name": "ioredis", "version": "99.0.0", "main": "built/index.js"}' >package.json
    echo 'require("./Redis"); require("./Pipeline");' >built/index.js
    touch built/{Redis,Pipeline}.js
    run node --import "$MODULES/register.mjs" -e 'require("ioredis")'
    [ "$status" = 0 ]
    is 1 grep -c 'ioredis 99.0.0 gets no stampede protection' <<<"$output"
}

@test "libraries, sessions, limits and queues work with the hook" {
    serve --herd-protect 'page:*; keyv*'
    for script in "ioredis.mjs 3" "redis.mjs 3" "keyv.mjs redis" session.mjs limits.mjs leases.mjs; do
        is OK cli FLUSHALL
        # shellcheck disable=SC2086
        hooked $script
    done
    serve --herd-protect '*' --keep db:0 # kept keys are never protected, but the hook does not know them
    hooked queues.mjs "$PORT" "$PORT"
    hooked session.mjs
}
