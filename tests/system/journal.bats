#!/usr/bin/env bats
# The journal of the kept keys, and backups: BGSAVE, SAVE and corral restore. All nodes of the tests also compare the
# journal with their keys, because they have self-check.

setup()
{
    load helper
    BACKUP=$BATS_TEST_TMPDIR/backup.corral
}

teardown() { stop_all; }

start_keeping() # [options]
{
    start_node --dir "$BATS_TEST_TMPDIR" --keep 'k:* db:1' "$@"
}

# Stops the node as a crash would, and starts an empty one.
crash_and_start() # [options]
{
    kill -KILL "$PID"
    eventually gone "$PID"
    start_keeping "$@"
}

play_random_changes() # SEED
{
    local copy
    local ways=('--keep-memory 60kb --max-item-size 8kb' '--pack no' '--pack yes') # the first one refuses many writes

    start_node --keep '*' --self-check no
    copy=$PORT PORT= MC_PORT=
    # shellcheck disable=SC2086
    start_keeping --threads 4 ${ways[$1 % 3]}
    python3 "$BATS_TEST_DIRNAME/journal/random_changes.py" "$1" "${JOURNAL_REQUESTS:-12000}" "$PORT" "$MC_PORT" "$copy" \
        "$CORRAL_BIN/corral" -p "$copy" restore --batch=$(($1 % 2 * 256))kb "$BACKUP"
}

# bats test_tags=extended
@test "after random requests to four workers, the journal and a backup have the same keys as the node" {
    local seed

    for seed in ${JOURNAL_SEEDS:-1 2 3}; do
        PORT= MC_PORT=
        play_random_changes "$seed"
        stop_all
        STARTED=()
    done
}

# is_recorded_briefly COMMAND...: the command changes a key, and its record has less than 150 bytes.
is_recorded_briefly()
{
    local before after

    before=$(info journal_bytes)
    cli "$@"
    after=$(info journal_bytes)
    [ "$after" -gt "$before" ] && [ "$after" -lt $((before + 150)) ]
}

# Without its steps, a change is still recorded correctly, but with the whole value. So only the size shows this.
@test "a change of a large value is recorded without the rest of the value" {
    local large checks change

    start_keeping
    printf -v large %070000d 7
    printf '%s\n' "RPUSH k:l $large a b" "HSET k:h large $large" "SADD k:s $large" "ZADD k:z 1 $large" \
        "XADD k:x 1-1 large $large" "SET k:t $large" "BF.RESERVE k:b 0.01 100000" "QF.RESERVE k:q 0.01 100000" | cli
    eventually eval '[ "$(info journal_self_checks)" -gt 0 ]'
    for change in 'LPUSH k:l c' 'LSET k:l 0 d' 'LMOVE k:l k:l RIGHT LEFT' 'RPOP k:l' 'EXPIRE k:l 99' 'TAG k:l red' \
        'HSET k:h a 1' 'HEXPIRE k:h 99 FIELDS 1 a' 'HDEL k:h a' 'SADD k:s a' 'SREM k:s a' 'ZADD k:z 0 a' 'ZPOPMIN k:z' \
        'XADD k:x 2-1 f v' 'XADD k:x 3-1 f v' 'XGROUP CREATE k:x g 1-1' 'XREADGROUP GROUP g c STREAMS k:x >' \
        'XCLAIM k:x g d 0 2-1' 'XACK k:x g 2-1' 'XDEL k:x 2-1' 'XSETID k:x 9-9' 'XGROUP DELCONSUMER k:x g c' \
        'XGROUP DESTROY k:x g' 'APPEND k:t a' 'SETBIT k:t 7 1' 'BF.ADD k:b a' 'QF.ADD k:q a' 'QF.DEL k:q a'; do
        # shellcheck disable=SC2086
        is_recorded_briefly $change
    done
    is 0 info journal_large_rewrites
    cli SUNIONSTORE k:s k:s k:s
    is 1 info journal_large_rewrites
    checks=$(info journal_self_checks)
    cli SET k:last 1
    eventually eval '[ "$(info journal_self_checks)" -gt "$checks" ]'
}

@test "a backup has the kept keys with their times, flags and tags, and the functions, but not the cache" {
    start_keeping
    cli MSET k:a 1 cache 2
    cli SET k:brief 1 PX 300
    cli SET k:session 1 EX 3600
    cli TAG k:session red
    cli -n 1 RPUSH queue a b c
    cli BF.ADD k:seen x
    cli FUNCTION LOAD $'#!lua name=shop\nredis.register_function("answer", function() return 42 end)'
    memcache 'set k:flagged 7 0 1' x
    is OK cli SAVE
    grep -q "event=backup_written path=\"backup.corral\"" "$LOG"
    eventually is 0 cli EXISTS k:brief
    crash_and_start
    is 0 cli DBSIZE # no node reads a backup by itself
    is "5 keys and 1 libraries of functions can be restored" corral restore --check "$BACKUP"
    is 0 cli DBSIZE
    is "5 keys and 1 libraries of functions were restored" corral restore "$BACKUP"
    is 1 cli EXISTS k:a cache k:brief
    [ "$(cli TTL k:session)" -gt 3000 ]
    is $'a\nb\nc' cli -n 1 LRANGE queue 0 -1
    is 1 cli BF.EXISTS k:seen x
    is 42 cli FCALL answer 0
    is $'VALUE k:flagged 7 1\nx\nEND' memcache 'get k:flagged'
    cli INVALIDATE TAG red
    is 0 cli EXISTS k:session
}

@test "keys with the latest possible expiry and other extreme numbers are restored" {
    start_keeping
    cli SET k:far 1 PXAT 9223372036854775807
    cli HSETEX k:hash PXAT 9223372036854775807 FIELDS 1 far 1
    # These two are so large that they are sent in parts.
    cli COPY k:hash k:large
    head -c 600000 /dev/urandom | cli -x HSET k:large padding
    head -c 600000 /dev/urandom | cli -x XADD k:stream 1 padding
    cli XSETID k:stream 1 ENTRIESADDED 9223372036854775807
    cli XADD k:stream 2 one more
    is OK cli SAVE
    crash_and_start
    is "4 keys and 0 libraries of functions were restored" corral restore "$BACKUP"
    [ "$(cli TTL k:far)" -gt 1000000000000000 ]
    [ "$(cli HTTL k:hash FIELDS 1 far)" -gt 1000000000000000 ]
    [ "$(cli HTTL k:large FIELDS 1 far)" -gt 1000000000000000 ]
    is 2 cli XLEN k:stream
    is 4 cli DBSIZE
}

@test "corral restore leaves newer keys alone unless it gets --replace, and says what the node may evict" {
    start_keeping
    cli MSET k:a old k:b old
    is OK cli SAVE
    cli SET k:a new
    cli DEL k:b
    run -1 corral restore "$BACKUP"
    [[ $output == *"had 1 keys already"*"--replace"* ]]
    is $'new\nold' cli MGET k:a k:b
    cli CONFIG SET keep ''
    run -0 corral restore --replace "$BACKUP"
    [[ $output == *"does not name 2 of the keys"* ]]
    is $'old\nold' cli MGET k:a k:b
}

@test "corral restore changes nothing if the file is damaged, cut off or no backup" {
    local size

    start_keeping
    cli MSET k:a 1 k:b 2
    is OK cli SAVE
    cli FLUSHALL
    size=$(stat -c %s "$BACKUP")
    head -c $((size - 1)) "$BACKUP" >"$BACKUP.cut"
    { head -c $((size - 3)) "$BACKUP" && printf xxx; } >"$BACKUP.damaged"
    for file in "$BACKUP".{cut,damaged,missing} "$LOG" "$BATS_TEST_TMPDIR"; do
        run -1 corral restore "$file"
        [[ $output == "corral: cannot restore $file: "* ]]
    done
    is 0 cli DBSIZE
}

@test "only one backup runs at a time, and INFO and LASTSAVE show the result" {
    local started

    start_keeping
    started=$(cli LASTSAVE)
    cli SET k:a 1
    eventually eval '[ "$EPOCHSECONDS" -gt "$started" ]'
    # Inside a transaction, the walk cannot begin.
    printf '%s\n' MULTI BGSAVE BGSAVE 'INFO persistence' EXEC | cli >"$BATS_TEST_TMPDIR/replies"
    grep -q 'Background saving started' "$BATS_TEST_TMPDIR/replies"
    grep -q '^ERR Background save already in progress' "$BATS_TEST_TMPDIR/replies"
    grep -q '^rdb_bgsave_in_progress:1' "$BATS_TEST_TMPDIR/replies"
    eventually is 1 info rdb_saves
    eventually is 0 info rdb_bgsave_in_progress
    is ok info rdb_last_bgsave_status
    [ "$(cli LASTSAVE)" -gt "$started" ]
    is "$(cli LASTSAVE)" info rdb_last_save_time
    is 600 stat -c %a "$BACKUP"
}

@test "a backup that fails keeps the last one, and replaces no file of another program" {
    start_keeping --enable-protected-configs yes --save-file items
    cli SET k:a 1
    is OK cli SAVE
    cp "$BACKUP" "$BACKUP.before"
    mkdir "$BACKUP.new"
    cli SAVE | grep '^ERR the backup has failed: '
    is err info rdb_last_bgsave_status
    grep -q 'warning event=backup_failed' "$LOG"
    cmp "$BACKUP" "$BACKUP.before"
    echo REDIS0011 >"$BATS_TEST_TMPDIR/dump.rdb"
    is OK cli CONFIG SET dbfilename dump.rdb
    cli SAVE | grep 'is no backup; set dbfilename'
    is REDIS0011 cat "$BATS_TEST_TMPDIR/dump.rdb"
    is OK cli CONFIG SET dbfilename items
    cli BGSAVE | grep 'differ from save-file'
    is OK cli CONFIG SET dbfilename other
    is OK cli SAVE
    is ok info rdb_last_bgsave_status
}

@test "a client may give a backup a plain name, but cannot replace other files or leave dir" {
    local name dir=$BATS_TEST_TMPDIR

    start_keeping --save-file "$dir/items" --pidfile process.new
    cli SET k:a 1
    is OK cli CONFIG SET dbfilename a.rdb
    head -c 100 /dev/zero >"$dir/a.rdb.new" # as a crash leaves it
    is OK cli SAVE
    is "1 keys and 0 libraries of functions can be restored" corral restore --check "$dir/a.rdb"
    chmod 644 "$dir/a.rdb"
    for name in ../a.rdb "$dir/a.rdb" .profile ..; do
        cli CONFIG SET dbfilename "$name" | grep "use a name without '/'"
    done
    for name in journal.corral{,.new,.old,.pid} items{,.new,.pid} process cluster-6379.state; do
        is OK cli CONFIG SET dbfilename "$name"
        cli SAVE | grep 'the other files of the node'
    done
    echo mine | tee "$dir/notes" >"$dir/draft.new"
    ln -s missing "$dir/link"
    for name in notes draft link; do
        is OK cli CONFIG SET dbfilename "$name"
        cli SAVE | grep '^ERR the backup has failed'
    done
    is $'mine\nmine' cat "$dir/notes" "$dir/draft.new"
    [ -L "$dir/link" ]
}

@test "the backups of a cluster's nodes are restored together" {
    local i

    start_cluster 3 --keep 'k:*' --enable-protected-configs yes
    for i in {1..100}; do echo "RPUSH k:$i $i"; done | cli >/dev/null
    for i in 0 1 2; do
        is OK at "$i" CONFIG SET dbfilename "$BACKUP.$i"
        is OK only_at "$i" SAVE
    done
    is OK cli FLUSHALL
    is "100 keys and 0 libraries of functions were restored" corral restore "$BACKUP".{0,1,2}
    is 100 at 1 DBSIZE
    is 77 at 2 LPOP k:77
}
