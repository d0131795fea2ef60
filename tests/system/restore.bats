#!/usr/bin/env bats
# corral restore with large keys and large files. journal.bats has its options, and backups that are written while
# keys change.

setup()
{
    load helper
    BACKUP=$BATS_TEST_TMPDIR/backup.corral
    JOURNAL=$BATS_TEST_TMPDIR/journal.corral
}

teardown() { stop_all; }

start_source() # [options]
{
    start_node --dir "$BATS_TEST_TMPDIR" --keep '*' --self-check no "$@"
    SOURCE=$PORT
}

start_target() # [options]
{
    PORT='' MC_PORT=''
    start_node --keep '*' "$@"
}

large_keys() { python3 "$BATS_TEST_DIRNAME/journal/large_keys.py" "$@"; }

# check_needs_less_than MB ARGUMENTS...: limits the memory of `corral restore --check`.
check_needs_less_than()
{
    local mb

    mb=$(large_keys peak "$CORRAL_BIN/corral" restore --check "${@:2}")
    echo "it needs $mb MB"
    [ "$mb" -lt "$1" ]
}

# push KEY COUNT: appends so many jobs of 1000 bytes.
push()
{
    seq -f "RPUSH $1 %01000g" "$2" | cli --pipe | grep -q 'errors: 0'
}

# bats test_tags=extended
@test "large keys of all types arrive in parts, with their TTLs, flags, tags and consumer groups" {
    start_source
    large_keys make "$PORT" "$MC_PORT"
    is OK cli SAVE
    start_target --maxmemory-clients 1mb --self-check no # its copy would count for the clients
    is "10 keys and 0 libraries of functions were restored" corral restore "$BACKUP"
    cli CONFIG SET maxmemory-clients 0
    large_keys compare "$SOURCE" "$PORT"
    cli RPUSH list newer
    run -1 corral restore "$BACKUP"
    [[ $output == *"had 10 keys already"* ]]
    is newer cli LINDEX list -1
    corral restore --replace "$BACKUP"
    large_keys compare "$SOURCE" "$PORT"
    cli INVALIDATE TAG red
    is 0 cli EXISTS list string stream
}

@test "a string of exactly max-item-size arrives, and a longer one leaves nothing" {
    start_source
    is 4194300 cli SETRANGE fits 4194297 end
    is 4194301 cli SETRANGE over 4194298 end
    is OK cli SAVE
    start_target --max-item-size 4mb
    for replace in '' --replace; do
        run -1 corral restore $replace "$BACKUP" --show-keys='*'
        [[ $output == *'the key "over" was refused'* ]]
        is fits cli KEYS '*'
        is end cli GETRANGE fits 4194297 -1
    done
}

# bats test_tags=extended
@test "a key that is too large for the node is named and leaves nothing, and the other keys arrive" {
    start_source
    push queue 3000
    cli QF.RESERVE filter 0.001 2000000
    seq -f 'SET session:%g x' 500 | cli --pipe
    is OK cli SAVE
    start_target --keep-memory 2mb --maxmemory-clients 1mb --self-check no
    cli RPUSH queue older
    run -1 corral restore --replace "$BACKUP" --show-keys='*'
    [[ $output == *'the key "queue" was refused'* ]]
    [[ $output == *'the key "filter" was refused'* ]]
    [[ $output == *'500 keys and 0 libraries of functions were restored'* ]]
    is older cli LRANGE queue 0 -1
    is 501 cli DBSIZE
}

@test "a large key is restored if it fits only when the node compresses its other keys" {
    start_source
    push queue 2000
    is OK cli SAVE
    start_target --keep-memory 4mb
    seq 3000 | awk '{ printf "SET session:%d %01000d\n", $1, $1 }' | cli --pipe | grep -q 'errors: 0'
    corral restore "$BACKUP"
    is 2000 cli LLEN queue
}

@test "--replace overwrites a key that takes more than half of keep-memory" {
    start_source --keep-memory 16mb --pack no
    push queue 10000
    is OK cli SAVE
    cli LPOP queue
    corral restore --replace "$BACKUP"
    is 10000 cli LLEN queue
}

@test "no client sees a part of a key, also if the restore is disturbed" {
    local disturbance

    start_source
    push queue 1000
    is OK cli SAVE
    start_target
    for disturbance in none evict create disconnect terminate kill; do
        large_keys disturb "$PORT" "$disturbance" "$CORRAL_BIN/corral" "$BACKUP"
    done
}

@test "a user who may only use RESTORE can restore a large key" {
    start_source
    push queue 1000
    is OK cli SAVE
    start_target
    cli ACL SETUSER default -@all +restore +info +select +llen +dbsize
    corral restore "$BACKUP"
    is 1000 cli LLEN queue
    is 1 cli DBSIZE
}

@test "flushes, SWAPDB and dropped groups reach the keys of all earlier batches, and no later ones" {
    local batch db

    start_source --appendonly yes
    for db in 0 1 2; do
        seq -f "SET early:$db:%g x TAGS tag$db" 40 | cli -n "$db" --pipe
        seq -f "RPUSH list:$db:%g a" 10 | cli -n "$db" --pipe
    done
    printf '%s\n' 'INVALIDATE PREFIX early:0:1' 'SWAPDB 0 1' 'SELECT 2' FLUSHDB | cli
    seq -f "SET early:0:1-late:%g x" 40 | cli -n 1 --pipe
    seq -f "SET late:%g x TAGS tag1" 40 | cli -n 2 --pipe
    seq -f "RPUSH list:0:%g b" 5 | cli -n 1 --pipe
    printf '%s\n' 'INVALIDATE TAG tag1' 'SWAPDB 1 3' 'DEL list:1:7' 'SET last x' | cli
    start_target
    for batch in 0 2kb 400; do # the last one is too small for the flushes and swaps
        cli FLUSHALL
        corral restore --batch="$batch" "$JOURNAL"
        large_keys compare "$SOURCE" "$PORT"
    done
}

@test "the journal of an earlier version is restored" {
    local files=$BATS_TEST_DIRNAME/journal/files

    start_target
    corral restore --batch=8kb "$files/0.2.0.corral"
    python3 "$BATS_TEST_DIRNAME/journal/sample.py" show "$PORT" | diff - "$files/0.2.0.txt"
}

@test "damage at the end of a file of many batches changes nothing" {
    start_source
    seq -f 'SET session:%g x' 2000 | cli --pipe
    push queue 1500
    is OK cli SAVE
    printf xxx | dd of="$BACKUP" bs=1 seek=$(($(stat -c %s "$BACKUP") - 3)) conv=notrunc
    start_target
    run -1 corral restore --batch=16kb "$BACKUP"
    [ "$output" = "corral: cannot restore $BACKUP: it is damaged" ]
    is 0 cli DBSIZE
}

# bats test_tags=extended
@test "the program needs much less memory than the keys, also if they have changed" {
    [ "$SLOW" = 1 ] || skip "a sanitizer needs memory itself"
    start_source --appendonly yes --appendfsync no --pack no
    seq 60000 | awk '{ printf "SET session:%d %01000d\n", $1, $1 }' | cli --pipe
    seq -f 'EXPIRE session:%g 999' 1 2 60000 | cli --pipe
    seq 60000 | awk '{ printf "RPUSH list:%d 1234567\n", $1 % 300 }' | cli --pipe
    check_needs_less_than 17 --batch=4mb "$JOURNAL"
}

# bats test_tags=extended
@test "collections that were written in pieces need no passes of their own" {
    local n

    [ -r /proc/self/io ] || skip "the kernel does not count what a process reads"
    start_source --pack no
    push queue:0 1200
    for n in $(seq 11); do
        is 1 cli COPY queue:0 "queue:$n"
    done
    seq -f 'SET session:%g x' 200 | cli --pipe
    is OK cli SAVE
    [ "$(large_keys reads "$CORRAL_BIN/corral" restore --check --batch=1mb "$BACKUP")" -lt $((8 * $(stat -c %s "$BACKUP"))) ]
    start_target
    corral restore --batch=1mb "$BACKUP"
    large_keys compare "$SOURCE" "$PORT"
}

# bats test_tags=extended
@test "a backup is read five times, including its checks" {
    [ -r /proc/self/io ] || skip "the kernel does not count what a process reads"
    start_source --pack no
    large_keys repeat "$PORT" 'SET key:%d'
    is OK cli SAVE
    start_target
    [ "$(large_keys reads "$CORRAL_BIN/corral" -p "$PORT" restore "$BACKUP")" -lt $((6 * $(stat -c %s "$BACKUP"))) ]
    large_keys compare "$SOURCE" "$PORT"
}

# bats test_tags=extended
@test "a large key of 24 MB is not in the program's memory twice" {
    local request

    [ "$SLOW" = 1 ] || skip "a sanitizer needs memory itself"
    start_source --pack no
    for request in 'LPUSH key' 'HSET key %d' 'XADD key * job' 'APPEND key'; do
        cli DEL key
        large_keys repeat "$PORT" "$request"
        is OK cli SAVE
        check_needs_less_than 36 "$BACKUP" # one copy needs about 30 MB, and two need over 48 MB
    done
}
