#!/usr/bin/env bats
# If memory is full and nothing can be evicted, a request is refused before its first write, or may exceed the limit by
# the overdraft. Only a request that needs more than the overdraft stops half way (docs/MEMORY.md#when-nothing-can-be-evicted).

setup() { load helper; }
teardown() { stop_all; }

KEEPS=(--maxmemory 64mb --pack no --keep "job:*" --keep-memory 4mb)

# play PREFIX STORY...
play()
{
    python3 -B "$BATS_TEST_DIRNAME/full_memory/stories.py" "$PORT" "$@"
}

@test "with a full keep-memory, no request stops half way" {
    start_node "${KEEPS[@]}" --threads 4
    play job: workers producers flags overdraft endless replacing racing
}

@test "with noeviction, no request stops half way" {
    start_node --maxmemory 16mb --pack no --maxmemory-policy noeviction --threads 4
    play job: workers producers flags overdraft endless racing
}

# bats test_tags=extended
@test "a full node accepts writes right after FLUSHALL" {
    start_node --maxmemory 64mb --pack no --maxmemory-policy noeviction --threads 4 --hz 100 --self-check no
    play job: flushing
}

@test "with a volatile policy and nothing to evict, no request stops half way" {
    start_node --maxmemory 16mb --pack no --maxmemory-policy volatile-lru
    play job: workers producers flags
}

@test "a full keep-memory does not refuse scripts and transactions of the cache" {
    start_node "${KEEPS[@]}"
    play job: overdraft
    is OK cli MSET page:1 a page:2 b
    is OK cli EVAL $'#!lua\nreturn redis.call("SET", KEYS[1], "c")' 1 page:1
    is $'OK\nQUEUED\n2' cli <<<$'MULTI\nAPPEND page:1 d\nEXEC'
}

@test "workers can empty a queue that is far above a lowered keep-memory" {
    start_node "${KEEPS[@]}" --keep-memory 30mb
    is 20 cli EVAL "for i = 1, 20 do redis.call('RPUSH', KEYS[1], ('j'):rep(1e6)) end return 20" 1 job:queue
    is OK cli CONFIG SET keep-memory 1mb
    is 1 cli EVAL "return redis.call('SADD', KEYS[2], redis.call('LPOP', KEYS[1]))" 2 job:queue job:taken
}

@test "forwarded requests do not stop half way" {
    start_cluster 2 "${KEEPS[@]}" --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    use $((1 - $(holder_of "{q}")))
    play "job:{q}" workers producers flags
}

@test "RENAME cannot fill keep-memory without limit" {
    start_node "${KEEPS[@]}"
    is 13000001 cli SETRANGE page:1 13000000 x
    [[ $(cli RENAME page:1 job:1) == OOM* ]]
    is 1 cli EXISTS page:1 job:1
}

@test "if a stream cannot note an entry as pending, it does not deliver it" {
    start_node "${KEEPS[@]}"
    play job: streams
}

@test "HSETEX, HEXPIRE and HGETEX change all fields of a large hash or none" {
    start_node "${KEEPS[@]}"
    play job: fields
}

@test "a large set needs at most 1 MB for a new member" {
    start_node
    play set: steps
}

# overdraw: adds 2 MB to the kept keys, whether there is room or not.
overdraw()
{
    is 2000001 cli EVAL "redis.call('DEL', KEYS[1]) return redis.call('SETRANGE', KEYS[1], 2e6, 'x')" 1 "$1"
}

@test "a node that is above keep-memory has all its keys after a restart" {
    local options=("${KEEPS[@]}" --keep-memory 1mb --save-file "$BATS_TEST_TMPDIR/items")

    start_node "${options[@]}"
    overdraw job:1
    stop_node
    start_node "${options[@]}"
    is 2000001 cli STRLEN job:1
}

# tags_apart: sets TAGS[0] and TAGS[1] to kept keys of nodes 0 and 1. Keys that begin with them are on the same node.
tags_apart()
{
    local n=0

    TAGS=()
    while [ "${#TAGS[@]}" -lt 2 ]; do
        n=$((n + 1))
        TAGS[$(holder_of "{$n}")]="job:{$n}"
    done
}

@test "the joint node finishes a script although both nodes are above keep-memory" {
    local i

    start_cluster 2 "${KEEPS[@]}" --keep-memory 1mb --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    tags_apart
    for i in 0 1; do
        is 2 cli RPUSH "${TAGS[i]}" a b
        overdraw "${TAGS[i]}:large"
    done
    is 3 cli EVAL "return redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[1]))" 2 "${TAGS[@]}"
    [[ $(cli EVAL "redis.call('RPUSH', KEYS[2], 'c') redis.call('LPOP', KEYS[1])" 2 "${TAGS[@]}") == OOM* ]]
    [[ $(printf '%s\n' MULTI "LPOP ${TAGS[0]}" "RPUSH ${TAGS[1]} c" EXEC | cli) == *"EXECABORT"*"OOM"* ]]
    for i in 0 1; do
        eventually is 2 info_at "$i" kept_keys # the keys are back
    done
    is b cli LRANGE "${TAGS[0]}" 0 -1
    is $'a\nb\na' cli LRANGE "${TAGS[1]}" 0 -1
}

@test "a full node refuses a split transaction as a whole, and does not overdraw for it" {
    local i

    start_cluster 2 "${KEEPS[@]}" --keep-memory 1mb --cluster-forward-timeout 60000 --cluster-hold-ms 60000 \
        --joined-keys-max 0
    tags_apart
    is OK cli SET "${TAGS[0]}" old
    overdraw "${TAGS[0]}:large"
    for i in 0 1; do
        printf '%s\n' MULTI "DEL ${TAGS[0]}" "SET ${TAGS[0]}:new x" "SET ${TAGS[1]} $i" EXEC | at "$i" >"$BATS_TEST_TMPDIR/said"
        grep '^EXECABORT.*OOM' "$BATS_TEST_TMPDIR/said"
        is old cli MGET "${TAGS[0]}" "${TAGS[0]}:new" "${TAGS[1]}"
    done
}
