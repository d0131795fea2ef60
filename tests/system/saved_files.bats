#!/usr/bin/env bats
# What was saved comes back: with values that compress, small disks, and options that have changed.

setup()
{
    load helper
    needs python3
    DIR=$BATS_TEST_TMPDIR/data
    FILE=$DIR/journal.corral
    OPTIONS=(--dir "$DIR" --keep 'kept:*' --self-check no)
    mkdir "$DIR"
}

teardown()
{
    stop_all
    ! mountpoint -q "$DIR" || umount -l "$DIR"
}

start()
{
    start_node "${OPTIONS[@]}" "$@"
    eventually is 0 info aof_rewrite_in_progress
}

crash()
{
    kill -KILL "$PID"
    wait "$PID" || true
}

sessions() # store|count PREFIX COUNT [VERSION...]
{
    python3 "$BATS_TEST_DIRNAME/journal/sessions.py" "$1" "$PORT" "${@:2}"
}

small_disk()
{
    mount -t tmpfs -o "size=$1" none "$DIR" 2>/dev/null || skip "this needs the right to mount"
}

is_packed()
{
    [ "$(info packed_items)" -ge "$1" ]
}

is_small() # FILE
{
    [ "$(stat -c %s "$1")" -le $(($(info kept_bytes) * 3 / 2)) ]
}

# Stores 3 MB of sessions that take a fifth of that, because a cache has filled the node before.
fill_packed()
{
    is OK cli CONFIG SET pack yes
    sessions store page: 3000
    eventually is_packed 1
    sessions store kept: 3000
    eventually is_packed 6000
}

stop_fails()
{
    status=0
    stop_node || status=$?
    [ "$status" = 1 ]
}

check_config() # [options]
{
    refused "${OPTIONS[@]}" --port "$PORT" --memcache-port 0 --threads 1 "$@" --check-config
    echo "$output"
}

@test "kept keys that fit only if they are packed come back from each kind of file, and leave room for more" {
    OPTIONS+=(--maxmemory 16mb --keep-memory 1500kb)
    start --appendonly yes --appendfsync no
    fill_packed
    is OK cli SAVE
    is_small "$DIR/backup.corral"
    cli BGREWRITEAOF
    eventually is 0 info aof_rewrite_in_progress
    is_small "$FILE"
    crash
    start --appendonly yes --save-file items
    sessions store kept:a 100
    is 3000 sessions count kept: 3000

    is OK cli CONFIG SET appendonly no
    eventually test -e "$FILE.old"
    stop_node
    start --save-file items
    sessions store kept:b 100
    is 3000 sessions count kept: 3000
    crash

    start
    corral restore "$DIR/backup.corral"
    sessions store kept:c 100
    is 3000 sessions count kept: 3000
}

@test "the journal and the save-file of packed keys are compressed" {
    start --appendonly yes --appendfsync no --save-file items
    fill_packed
    run corral journal cut "$FILE"
    [[ $status = 1 && $output == *"a running node uses it" ]]
    stop_node
    is ' 03' od -An -tx1 -j7 -N1 "$DIR/items"
    for file in "$FILE" "$DIR/items"; do
        [ "$(stat -c %s "$file")" -lt 1000000 ]
    done
    start --appendonly yes --save-file items
    is 3000 sessions count kept: 3000
    is 3000 sessions count page: 3000
}

# bats test_tags=extended
@test "a journal is compacted before it fills a small disk" {
    small_disk 8m
    start --appendonly yes --maxmemory 16mb
    sessions store kept:random 1000 {1..16}
    not grep event=journal_disk_full "$LOG"
    crash
    start --appendonly yes --maxmemory 16mb
    is 1000 sessions count kept:random 1000 16
}

# bats test_tags=extended
@test "a client that writes faster than a compaction does not fill the disk" {
    small_disk 40m # for 11 MB of keys
    start --appendonly yes --maxmemory 32mb --keep-memory 16mb --pack no
    mapfile -t versions < <(yes 1 | head -n 30)
    sessions store kept:random 10000 "${versions[@]}" 2
    not grep -E 'event=journal_(disk_full|not_compacted)' "$LOG"
    crash
    start --appendonly yes --maxmemory 32mb --keep-memory 16mb
    is 10000 sessions count kept:random 10000 2
}

# bats test_tags=extended
@test "a compaction delays no write if the disk has room" {
    small_disk 500m
    # The counter also has the writes behind a backlog of a sixteenth of maxmemory, so all data must fit into that.
    start --appendonly yes --maxmemory 1gb --keep-memory 16mb --pack no --auto-aof-rewrite-min-size 1mb
    sessions store kept:random 10000 1 1 1 1 1 1
    eventually eval '[ "$(info aof_rewrites)" -gt 1 ]'
    is 0 info aof_writes_delayed
}

# bats test_tags=extended
@test "a journal that has filled its disk uses its reserved space for a new file" {
    start --appendonly yes --appendfsync no
    sessions store kept:random 1000 1 2 3
    stop_node
    mv "$FILE" "$BATS_TEST_TMPDIR"
    small_disk 8m
    cp "$BATS_TEST_TMPDIR/journal.corral" "$FILE"
    start --appendonly yes --maxmemory 64mb --auto-aof-rewrite-percentage 0
    not sessions store kept:random 1000 4 5 # one version may just fit, because the reserve grows in steps
    is OK cli CONFIG SET auto-aof-rewrite-percentage 100
    eventually is OK cli SET kept:a 1
}

@test "a journal is compacted when its keys have gone" {
    start --appendonly yes --appendfsync no
    sessions store kept:random 3000
    cli BGREWRITEAOF
    eventually is 0 info aof_rewrite_in_progress
    is OK cli CONFIG SET auto-aof-rewrite-min-size 2mb
    eventually eval '[ "$(tail -n 1 "$FILE.pid")" -gt 2500 ]'
    is OK cli FLUSHALL
    eventually eval '[ "$(info aof_current_size)" -lt 1000 ]'
}

@test "a past peak does not keep a node from starting, and --check-config knows whether the keys fit" {
    OPTIONS+=(--appendonly yes --appendfsync no --maxmemory 8mb --keep 'kept:* db:1')
    start --maxmemory 100mb
    is OK cli -n 1 SET small 1
    is OK cli SWAPDB 1 2
    is OK cli SWAPDB 1 2
    for n in 1 2 3 4 5 6 7; do
        is 5000001 cli SETRANGE "kept:$n" 5000000 x
    done
    eventually eval 'check_config; [[ $status = 1 && $output == *"raise maxmemory to more than"* ]]'
    is 6 cli DEL kept:{2..7}
    eventually eval 'check_config; [ $status = 0 ]'
    crash
    check_config
    [ "$status" = 0 ]
    start
    is 5000001 cli STRLEN kept:1
    is 1 cli -n 1 GET small
    eventually eval '[ "$(info aof_current_size)" -lt 6000000 ]'
}

@test "--check-config finds what is wrong with a journal, and changes nothing" {
    OPTIONS+=(--appendonly yes)
    start
    is OK cli -n 5 SET kept:a 1
    check_config
    [ "$status" = 0 ]
    check_config --databases 2
    [[ $status = 1 && $output == *"raise the option databases"* ]]
    refused "${OPTIONS[@]}" --port "$(free_port)" --memcache-port 0 --check-config 1
    [[ $status = 1 && $output == *"process $PID has it"* ]]
    stop_node
    printf 'spoilt' | dd of="$FILE" bs=1 seek=130 conv=notrunc status=none
    before=$(cksum "$DIR"/*)
    check_config
    [[ $status = 1 && $output == *"it is damaged"* ]]
    is "$before" cksum "$DIR"/*
    check_config --save-file /proc/self/status
    [[ $status = 1 && $output == *"the save-file cannot be removed"* ]]
    check_config --dir /proc
    [[ $status = 1 && $output == *"in which it may create files"* ]]
}

@test "a journal whose second half is cut off is no incomplete write" {
    start --appendonly yes
    sessions store kept: 1000
    half=$(($(info aof_current_size) / 2))
    crash
    truncate -s "$half" "$FILE"
    run corral journal check "$FILE"
    [[ $status = 1 && $output == *"its end is cut off"* ]]
    refused "${OPTIONS[@]}" --port "$PORT" --memcache-port 0 --appendonly yes
    [[ $status = 1 && $output == *"it is cut off"* ]]
    corral journal cut "$FILE"
    start --appendonly yes
    [ "$(sessions count kept: 1000)" -gt 300 ]
}

@test "a start with an older keep sets the journal aside, and no later start replaces that file" {
    start --appendonly yes --keep 'kept:* job:*'
    sessions store job: 100
    crash
    start --appendonly yes
    grep 'warning event=journal_put_aside .* keys=100 ' "$LOG"
    crash
    start --appendonly yes
    crash
    start
    crash
    start --keep 'kept:* job:*'
    [ ! -e "$FILE.old.2" ]
    corral restore "$FILE.old.1"
    is 100 sessions count job: 100
}

# bats test_tags=extended
@test "a save-file that does not fit has all kept keys, and then the used part of the cache" {
    small_disk 3m
    start --save-file items
    sessions store random: 3000
    sessions store used-random: 500
    is 500 sessions count used-random: 500
    sessions store kept:random 1500
    stop_fails
    grep 'warning event=items_not_saved .*No space left.*lacks a part of the cache' "$LOG"
    start --save-file items
    is 1500 sessions count kept:random 1500
    is 500 sessions count used-random: 500
    is "items.pid" ls "$DIR"

    sessions store kept:random 4000
    stop_fails
    start --save-file items
    left=$(sessions count kept:random 4000)
    [ "$left" -gt 2000 ]
    grep "warning event=items_read .* kept_lost=$((4000 - left))\$" "$LOG"
}

@test "a save-file is set aside if its kept keys are not all loaded" {
    OPTIONS+=(--save-file items)
    start --keep db:5
    is OK cli -n 5 SET job 1
    stop_node
    start --databases 2
    grep 'warning event=items_read .* kept_lost=1$' "$LOG"
    grep 'warning event=items_put_aside path=items.old .*databases' "$LOG"
    cli SHUTDOWN NOSAVE
    wait "$PID"
    mv "$DIR/items.old" "$DIR/items"
    start --keep db:5
    is 1 cli -n 5 GET job
    stop_node
    printf 'x' | dd of="$DIR/items" bs=1 seek=$(($(stat -c %s "$DIR/items") - 2)) conv=notrunc status=none
    start --keep db:5
    grep 'warning event=items_put_aside .*damaged' "$LOG"
}

@test "a compressed save-file opens, and its spare name goes with it" {
    cp "$BATS_TEST_DIRNAME/restart/items.version3" "$DIR/items"
    ln "$DIR/items" "$DIR/items.spare"
    start --save-file items
    [ ! -e "$DIR/items.spare" ]
    is 40 sessions count kept: 40
    is 40 sessions count page: 40
    fill_packed
    stop_node
    start --save-file items
    is 3000 sessions count kept: 3000
}

@test "a save-file is synced before it gets its name" {
    needs strace
    ! sanitized || skip "the leak sanitizer does not work under strace"
    strace true 2>/dev/null || skip "this needs the right to trace"
    start --save-file items
    strace -f -y -o "$DIR/trace" -e 'trace=/sync|rename' -p "$PID" 2>"$DIR/said" 3>&- &
    eventually grep -q attached "$DIR/said"
    stop_node
    wait $!
    [[ $(<"$DIR/trace") == *fdatasync*items.new*rename*items.new*fsync*data* ]]
}

@test "neither a backup nor DUMP has bytes that were removed or overwritten" {
    python3 "$BATS_TEST_DIRNAME/journal/removed_bytes.py" backup
}

# bats test_tags=extended
@test "no rewritten journal, save file or aside file has bytes that were removed or overwritten" {
    python3 "$BATS_TEST_DIRNAME/journal/removed_bytes.py" journal
    python3 "$BATS_TEST_DIRNAME/journal/removed_bytes.py" save-file
    python3 "$BATS_TEST_DIRNAME/journal/removed_bytes.py" aside
}
