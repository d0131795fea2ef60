#!/usr/bin/env bats
# The option `keep`: sessions and jobs stay, although the cache on the same node is full.

setup() { load helper; }
teardown() { stop_all; }

# fill_cache: writes several times as much as the node has memory for.
fill_cache()
{
    "$CORRAL_BIN/corral-load" --port "$PORT" --keys 200000 --distribution sequential --value-size 1000 --ratio 0:1 \
        --requests 200000 --pipeline 64 \
        >/dev/null
    [ "$(info evicted_keys)" -gt 0 ]
}

make_sessions_and_jobs()
{
    {
        for i in {1..500}; do
            printf 'SET session:%d user%d EX 3600\r\n' "$i" "$i"
        done
        echo 'SELECT 1'
        for i in {1..500}; do
            printf 'LPUSH queue job%d\r\n' "$i"
        done
    } | redis-cli -p "$PORT" >"$BATS_TEST_TMPDIR/out"
}

# kept N: the node keeps N keys.
kept()
{
    is "$1" info kept_keys
}

@test "sessions and jobs stay while the cache is full, and after a restart" {
    local save=$BATS_TEST_TMPDIR/items

    start_node --maxmemory 64mb --pack no --save-file "$save" --keep "db:1 session:*"
    make_sessions_and_jobs
    fill_cache
    kept 501
    stop_node
    start_node --maxmemory 64mb --pack when-full --save-file "$save" --keep "db:1 session:*"
    fill_cache
    kept 501
    is user500 cli GET session:500
    is 500 cli -n 1 LLEN queue
}

@test "CONFIG SET keep also counts for existing keys, and a queue sees the right policy" {
    start_node --maxmemory 64mb --pack no
    make_sessions_and_jobs
    is allkeys-adaptive eval "cli -n 1 CONFIG GET maxmemory-policy | tail -n 1"
    is OK cli CONFIG SET keep "db:1 session:*"
    eventually kept 501
    is noeviction eval "cli -n 1 CONFIG GET maxmemory-policy | tail -n 1"
    is allkeys-adaptive eval "cli CONFIG GET maxmemory-policy | tail -n 1"
    fill_cache
    kept 501
    refused cli CONFIG SET keep "session"
    is "db:1 session:*" eval "cli CONFIG GET keep | tail -n 1"
    is OK cli CONFIG SET keep ""
    eventually kept 0
    fill_cache
    is 0 cli EXISTS session:1 session:2 session:3
}

@test "scripts, transactions and MSET do not evict what they have written" {
    local value parts=() i

    start_node --maxmemory 16mb --pack no --maxmemory-policy volatile-ttl
    value=$(printf '%01000d' 0)
    cli EVAL "for i = 1, 20000 do redis.call('SET', i, ARGV[1], 'EX', 9000) end" 0 "$value"
    is 1 cli EVAL "redis.call('SET', 'lock', 1, 'EX', 600)
        for i = 1, 500 do redis.call('SET', 'a' .. i, ARGV[1], 'EX', 900) end
        return redis.call('EXISTS', 'lock')" 0 "$value"
    {
        printf 'MULTI\nSET first 1 EX 300\n'
        printf "SET b%d $value EX 400\n" {1..500}
        printf 'EXISTS first\nEXEC\n'
    } | cli >"$BATS_TEST_TMPDIR/out"
    is 1 tail -n 1 "$BATS_TEST_TMPDIR/out"
    cli CONFIG SET maxmemory-policy allkeys-random
    for i in {1..1000}; do
        parts+=("c$i" "$value")
    done
    cli MSET "${parts[@]}"
    is 1000 cli EXISTS c{1..1000}
}

@test "more than keep-memory is refused, and the cache goes on" {
    start_node --maxmemory 64mb --pack no --keep "job:*" --keep-memory 1mb
    for i in {1..2000}; do
        printf 'SET job:%d %01000d\r\n' "$i" 0
    done | redis-cli -p "$PORT" >"$BATS_TEST_TMPDIR/out"
    is OK head -n 1 "$BATS_TEST_TMPDIR/out"
    grep -q '^OOM' "$BATS_TEST_TMPDIR/out"
    is OK cli SET page:1 x
    is OK cli CONFIG SET keep-memory 50%
    is OK cli SET job:x x
}

@test "a full keep-memory names itself, and corral status counts the keys of all databases" {
    local keys

    start_node --maxmemory 64mb --pack no --keep db:1 --keep-memory 1mb
    printf "SET s%d $(printf '%01000d' 0)\n" {1..1100} | cli -n 1 >"$BATS_TEST_TMPDIR/out"
    tail -n 2 "$BATS_TEST_TMPDIR/out" | grep "^OOM command not allowed when used memory > 'maxmemory'\. .*'keep-memory'"
    cli -n 1 MSET a 1 b 2 | grep "^OOM.*'keep-memory'"
    cli -n 1 EVAL "redis.call('SET', 'a', 1)" 0 | grep "OOM.*'keep-memory'"
    printf 'MULTI\nSET a 1\nEXEC\n' | cli -n 1 | grep "^EXECABORT.*OOM.*'keep-memory'"
    is "OOM command not allowed when used memory > 'maxmemory'." cli SETRANGE cached 66000000 x
    cli MEMORY DOCTOR | grep 'because keep-memory was used up'
    eventually grep event=keep_memory_full "$LOG"
    is 1 grep -c event=keep_memory_full "$LOG"
    cli SET cached 1
    keys=$(($(cli -n 1 DBSIZE) + 1))
    corral status >"$BATS_TEST_TMPDIR/status"
    grep '^warning   keep-memory has had no room' "$BATS_TEST_TMPDIR/status"
    grep "^keys      $keys," "$BATS_TEST_TMPDIR/status"
    cli CONFIG SET keep-memory 1100kb
    info kept_advice | grep 'over 90 % of keep-memory'
    cli CONFIG SET keep-memory 10mb
    is "" info kept_advice
}

@test "all lines of keep count, also after CONFIG REWRITE" {
    NODE_FILE=("$BATS_TEST_TMPDIR/corral.conf")
    printf '%s\n' 'keep db:1' 'keep session:*' >"${NODE_FILE[0]}"
    start_node
    make_sessions_and_jobs
    kept 501
    is OK cli CONFIG SET keep 'session:* lock:*'
    is OK cli CONFIG REWRITE
    stop_node
    start_node
    is $'keep\nsession:* lock:*' cli CONFIG GET keep
    not grep option_doubtful "$LOG"
}

@test "the log, --check-config and corral status explain a value that is surely a mistake" {
    local said='keep-memory: 70 means 70 bytes'

    run "$CORRAL_BIN/corrald" --port "$(free_port)" --memcache-port 0 --keep-memory 70 --check-config
    [[ $status = 0 && $output == *"$said"* ]]
    start_node --keep-memory 70
    grep -q "warning event=option_doubtful .*$said" "$LOG"
    [[ $(corral status) == *$'\n'"warning   $said"* ]]
    is OK cli CONFIG SET keep-memory 70% keep 'db:*'
    grep -q 'warning event=option_doubtful option=keep .*keeps no database' "$LOG"
    [[ $(corral status) != *"$said"* ]]
}

# bats test_tags=extended
@test "kept keys stay when they move to another node" {
    wait_for_nodes
    start_cluster 2 --maxmemory 32mb --pack no --keep "db:1 session:*"
    make_sessions_and_jobs
    SEEDS="127.0.0.1:${CLUSTER_PORTS[0]} 127.0.0.1:${CLUSTER_PORTS[1]}"
    start_member 2 --maxmemory 32mb --pack no --keep "db:1 session:*"
    eventually together 3
    for PORT in "${PORTS[@]}"; do
        fill_cache
    done
    eventually is 501 eval 'echo $(($(info_at 0 kept_keys) + $(info_at 1 kept_keys) + $(info_at 2 kept_keys)))'
}
