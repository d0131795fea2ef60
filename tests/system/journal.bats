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

    start_node --keep '*' --self-check no
    copy=$PORT PORT= MC_PORT=
    start_keeping --threads 4 --pack "$([ $(($1 % 2)) = 0 ] && echo yes || echo no)"
    python3 "$BATS_TEST_DIRNAME/journal/random_changes.py" "$1" "${JOURNAL_REQUESTS:-12000}" "$PORT" "$MC_PORT" "$copy" \
        "$CORRAL_BIN/corral" -p "$copy" restore "$BACKUP"
}

@test "after random requests to four workers, the journal and a backup have the same keys as the node" {
    local seed

    for seed in ${JOURNAL_SEEDS:-1 2}; do
        PORT= MC_PORT=
        play_random_changes "$seed"
        stop_all
        STARTED=()
    done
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

@test "the backups of a cluster's nodes are restored together" {
    local i

    start_cluster 3 --keep 'k:*' --enable-protected-configs yes
    for i in {1..100}; do echo "RPUSH k:$i $i"; done | cli >/dev/null
    for i in 0 1 2; do
        is OK at "$i" CONFIG SET dbfilename "$BACKUP.$i"
        is OK at "$i" SAVE
    done
    is OK cli FLUSHALL
    is "100 keys and 0 libraries of functions were restored" corral restore "$BACKUP".{0,1,2}
    is 100 at 1 DBSIZE
    is 77 at 2 LPOP k:77
}
