#!/usr/bin/env bats
# The file of appendonly, with real processes and disks. The simulator has the power cuts, and the slow and broken
# disks: tests/sim_nodes/scenarios/journal_*.py.

setup()
{
    load helper
    DIR=$BATS_TEST_TMPDIR/data
    FILE=$DIR/journal.corral
    mkdir "$DIR"
}

teardown()
{
    stop_all
    ! mountpoint -q "$DIR" || umount -l "$DIR"
}

start()
{
    start_node --dir "$DIR" --keep 'kept:*' --appendonly yes "$@"
    eventually is 0 info aof_rewrite_in_progress
}

crash()
{
    kill -KILL "$PID"
    wait "$PID" || true
}

does_not_start() # TEXT [options]
{
    refused --port "$(free_port)" --memcache-port 0 --dir "$DIR" --keep 'kept:*' --appendonly yes "${@:2}"
    echo "$output"
    [[ $status = 1 && $output == *"$1"* ]]
}

# The file may be longer, with zeros.
size()
{
    info aof_current_size
}

corrupt() # POSITION
{
    printf 'spoilt' | dd of="$FILE" bs=1 seek="$1" conv=notrunc status=none
}

@test "kept keys and functions survive kill -9, and the cache does not" {
    start --threads 2
    is OK cli MSET kept:a 1 page 2
    is 2 cli RPUSH kept:list x y
    is OK cli SET kept:timed 1 EX 1000
    is STORED memcache 'set kept:memcached 7 0 2' hi
    cli FUNCTION LOAD $'#!lua name=lib\nredis.register_function("one", function() return 1 end)'
    crash
    start
    is x cli LPOP kept:list
    crash
    start
    is $'1\n\ny' eval 'cli GET kept:a; cli GET page; cli LRANGE kept:list 0 -1'
    is $'VALUE kept:memcached 7 2\nhi\nEND' memcache 'get kept:memcached'
    is 1 cli FCALL one 0
    [ "$(cli TTL kept:timed)" -gt 900 ]
    is 2 grep -c 'event=journal_read .* keys=4 keys_lost=0 closed=0' "$LOG"
    is 1 grep -c event=journal_compacted "$LOG"
}

@test "the keys that SWAPDB makes kept survive kill -9, also after a transaction" {
    local requests

    for requests in 'SWAPDB 0 1' $'MULTI\nSWAPDB 0 1\nSET page 1\nEXEC'; do
        start --keep db:1 --self-check no
        is OK cli FLUSHALL
        is OK cli -n 1 SET old 1
        cli EVAL "for i = 1, 50000 do redis.call('SET', i, i) end" 0
        # The signal comes from the client itself, so that no background work can finish before it.
        python3 -c 'import itertools, os, socket, sys
lines = sys.argv[3].split("\n")
client = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
client.sendall("".join(line + "\r\n" for line in lines + ["PING"]).encode())
replies = list(itertools.takewhile(lambda line: line != "+PONG\n", client.makefile()))
os.kill(int(sys.argv[2]), 9)
assert replies[-1] == "+OK\n", replies' "$PORT" "$PID" "$requests"
        wait "$PID" || true
        start --keep db:1 --self-check no
        is 50000 cli -n 1 DBSIZE
        is 0 cli -n 1 EXISTS old
        crash
    done
}

# bats test_tags=extended
@test "after random requests of all kinds and kill -9, a node has the same keys, and appends to its file" {
    start_node --keep '*' --self-check no
    copy=$PORT PORT='' MC_PORT=''
    options=(--keep 'k:* db:1' --threads 2 --appendfsync no --auto-aof-rewrite-min-size 2mb)
    play()
    {
        python3 "$BATS_TEST_DIRNAME/journal/random_changes.py" "$@" "$PORT" "$MC_PORT" "$copy" \
            "$CORRAL_BIN/corral" -p "$copy" restore "$DIR/backup.corral"
    }
    start "${options[@]}"
    for seed in ${JOURNAL_SEEDS:-1 2}; do
        play "$seed" 3000
        crash
        start "${options[@]}"
        play "$seed" 0
    done
    not grep 'warning event=journal' "$LOG"
}

@test "a file that is cut in its last request opens without that request" {
    start
    inline MULTI 'SET kept:a 1' 'SET kept:b 1' EXEC
    before=$(size)
    inline MULTI 'SET kept:a 2' 'SET kept:b 2' EXEC
    after=$(size)
    crash
    cp "$FILE" "$DIR/whole"
    for bytes in $((before + 5)) $(((before + after) / 2 + 16)) $((after - 1)); do
        head -c "$bytes" "$DIR/whole" >"$FILE"
        corral journal check "$FILE" | grep 'an incomplete write'
        start
        is $'1\n1' cli MGET kept:a kept:b
        crash
    done
    is 3 grep -c "event=journal_tail_cut .* at=$before " "$LOG"
}

@test "a damaged file keeps the node from starting until it is cut" {
    start --save-file items
    is OK cli MSET kept:a 1 page 1
    before=$(size)
    is OK cli SET kept:a 2
    run corral journal cut "$FILE"
    [[ $status = 1 && $output == *"a running node uses it" ]]
    stop_node
    whole=$(stat -c %s "$FILE")
    corrupt $((before + 34))
    does_not_start "damaged at byte $before of $whole\": 'corral journal cut" --save-file items
    not corral journal check "$FILE"
    corral journal cut "$FILE"
    is $((whole - before)) stat -c %s "$FILE.cut"
    start --save-file items
    is $'1\n1' cli MGET kept:a page

    crash
    corrupt 50
    does_not_start "restore a backup"
    not corral journal cut "$FILE"
    echo "a file of another program, which is long enough for a head" >"$FILE"
    does_not_start "neither a journal nor a backup"
}

@test "a node does not start if the kept keys do not fit, and the file stays" {
    start
    for n in 1 2 3 4 5 6 7 8 9; do
        is 5000001 cli SETRANGE "kept:$n" 5000000 x
    done
    stop_node
    does_not_start "raise maxmemory" --maxmemory 8mb
    start --keep-memory 1mb
    is 9 cli DBSIZE
}

# bats test_tags=extended
@test "a node starts if the kept keys fit only without a dropped group" {
    local i

    start --maxmemory 256mb --pack no --self-check no --auto-aof-rewrite-percentage 0
    seq -f 'SET kept:%.0f 1' 300000 | cli --pipe
    for i in 1 2 3 4; do head -c 16000000 /dev/urandom | cli -x SET "kept:large:$i"; done
    is OK cli INVALIDATE PREFIX kept:large:
    crash
    start --maxmemory 24mb --pack no --self-check no
    is 1 cli EXISTS kept:300000 kept:large:1
}

@test "the file is compacted when it has grown, and by BGREWRITEAOF" {
    start --appendfsync no --auto-aof-rewrite-min-size 100kb
    is 3000 eval "yes 'INCR kept:number-with-a-long-name' | head -n 3000 | command redis-cli -p $PORT | tail -n 1"
    eventually eval '[ "$(info aof_rewrites)" -ge 2 ]'
    eventually is 0 info aof_rewrite_in_progress
    is "Background append only file rewriting started" cli BGREWRITEAOF
    eventually is 0 info aof_rewrite_in_progress
    [ "$(size)" -lt 1000 ]
    is "$(size)" stat -c %s "$FILE"
    is $':3001\n*2\n:1\n:0\n+OK' inline 'INCR kept:number-with-a-long-name' 'WAITAOF 1 0 0'
    crash
    start
    is 3001 cli GET kept:number-with-a-long-name
}

# bats test_tags=extended
@test "a full disk refuses writes of kept keys before they run, until there is room" {
    mount -t tmpfs -o size=4m none "$DIR" 2>/dev/null || skip "this needs the right to mount"
    start --maxmemory 16mb
    not dd if=/dev/zero of="$DIR/other" bs=64k status=none
    is 200001 cli SETRANGE kept:large 200000 x
    eventually is err info aof_last_write_status
    error="Errors writing to the AOF file: No space left on device"
    is "MISCONF $error" cli SET kept:a 1
    is "SERVER_ERROR $error" memcache 'set kept:a 0 0 1' 1
    inline MULTI 'SET page 1' 'SET kept:a 1' EXEC | grep -x -e "-EXECABORT Transaction discarded because of: MISCONF $error"
    is 0 cli EXISTS kept:a page
    is OK cli SET page 2
    is 200001 cli STRLEN kept:large
    corral status | grep 'writes of kept keys are refused: No space left'
    rm "$DIR/other"
    eventually is OK cli SET kept:a 2
    crash
    start
    is 2 cli EXISTS kept:a kept:large
}

@test "after a failed write, the reply waits for a new file" {
    needs prlimit
    start
    prlimit --pid "$PID" --fsize=50000:
    cli SETRANGE kept:large 100000 x >"$BATS_TEST_TMPDIR/reply" 3>&- &
    eventually is err info aof_last_bgrewrite_status
    is "MISCONF Errors writing to the AOF file: File too large" cli SET kept:a 1
    [ ! -s "$BATS_TEST_TMPDIR/reply" ]
    prlimit --pid "$PID" --fsize=unlimited:
    wait $!
    is 100001 cat "$BATS_TEST_TMPDIR/reply"
    crash
    start
    is 100001 cli STRLEN kept:large
}

@test "CONFIG SET switches appendonly on and off" {
    start --appendonly no
    is OK cli SET kept:a 1
    cli BGREWRITEAOF | grep 'appendonly is off'
    is OK cli CONFIG SET appendonly yes
    is $'1\n0' cli WAITAOF 1 0 0
    cli CONFIG SET keep '' | grep 'the option keep names none'
    crash
    start
    is 1 cli GET kept:a
    is OK cli CONFIG SET appendonly no
    eventually test -s "$FILE.old"
    is OK cli SET kept:a 2
    crash
    start
    is "" cli GET kept:a
}

@test "a start without appendonly leaves no old values for a later one" {
    start
    is OK cli SET kept:a old
    crash
    start --appendonly no
    is OK cli SET kept:a new
    crash
    start
    is "" cli GET kept:a
    grep 'event=journal_put_aside' "$LOG"
}

@test "planned restarts with a save-file lose nothing, whatever happens to appendonly and keep" {
    start --appendonly no --save-file items
    is OK cli MSET kept:a 1 other:a 1 page 1
    for options in '' '--keep other:*' '--keep *' '--appendonly no' ''; do
        stop_node
        read -r -a words <<<"$options"
        start --save-file items "${words[@]}"
        is $'1\n1\n1' cli MGET kept:a other:a page
    done
    is 2 cli INCR kept:a
    stop_node
    grep 'event=items_saved' "$LOG" | tail -n 1 | grep ' items=2 '
    start --save-file items --keep 'kept:* other:*'
    crash
    start --save-file items --keep 'kept:* other:*'
    is $'2\n1' cli MGET kept:a other:a page
}

fill() # PREFIX
{
    is 50000 cli EVAL "for n = 1, 50000 do redis.call('SET', '$1' .. n, n) end return 50000" 0
}

@test "the kept keys of a save-file are in the journal before the save-file is removed" {
    start --appendonly no --save-file items --self-check no
    fill kept:
    stop_node
    mkdir "$FILE.new"
    does_not_start "the kept keys of the save-file cannot be written" --save-file items
    rmdir "$FILE.new"
    start_node --dir "$DIR" --keep 'kept:*' --appendonly yes --save-file items --self-check no
    crash
    start --self-check no
    is 50000 cli DBSIZE
}

@test "WAITAOF waits for the keys that CONFIG SET has just made kept ones" {
    start --self-check no
    fill other:
    is $'+OK\n*2\n:1\n:0\n+OK' inline 'CONFIG SET keep other:*' 'WAITAOF 1 0 0'
    crash
    start --keep 'other:*' --self-check no
    is 50000 cli DBSIZE
}

@test "a delayed flush that has become due during a restart happens only once" {
    start --save-file items
    is OK cli SET kept:old 1
    is OK memcache 'flush_all 1'
    stop_node
    pause_ms 1100
    start --save-file items
    is OK cli SET kept:new 1
    crash
    start --save-file items
    is $'\n1' cli MGET kept:old kept:new
}

@test "a journal is not read if a version without appendonly has run since" {
    start --save-file items
    is OK cli SET kept:a old
    stop_node
    mv "$FILE" "$DIR/hidden"
    start --save-file items --appendonly no
    is OK cli SET kept:a new
    stop_node
    mv "$DIR/hidden" "$FILE"
    start --save-file items
    is new cli GET kept:a
}

@test "two nodes do not share a file" {
    start
    does_not_start "process $PID has it"
    PORT='' MC_PORT='' start_node --dir "$DIR"
    [ -e "$FILE" ]
    PORT='' MC_PORT='' start_node --dir "$DIR" --keep '*' --appendonly yes --accept-redis-conf
    grep 'warning event=appendonly_ignored reason="process' "$LOG"
}

@test "appendonly needs keep, a folder and a single node, but accept-redis-conf starts without it" {
    does_not_start "Add the line keep" --keep ''
    does_not_start "not for nodes of a cluster" --cluster-enabled yes
    does_not_start "cannot go to dir" --dir "$DIR/missing"
    start --accept-redis-conf --keep '' --maxmemory-policy allkeys-lru
    grep 'warning event=appendonly_ignored .* the option keep names none' "$LOG"
    stop_node
    start --accept-redis-conf --dir "$DIR/missing"
    is $'appendonly\nno' cli CONFIG GET appendonly
    stop_node
    start_member 0 --dir "$DIR" --keep '*' --appendonly yes --accept-redis-conf
    is 0 info_at 0 aof_enabled
    at 0 CONFIG SET appendonly yes | grep 'not for nodes of a cluster'
    [ ! -e "$FILE" ]
}

@test "corral restart keeps the kept keys of a node that has no save-file" {
    start
    is OK cli SET kept:a 1
    corral restart --all 2>&1 | grep 'It starts with only the kept keys'
    is 1 cli GET kept:a
    grep 'event=journal_read .* closed=1' "$LOG"
}

@test "the files of all versions open" {
    for file in "$BATS_TEST_DIRNAME"/journal/files/*.corral; do
        cp "$file" "$FILE"
        start --keep '*'
        python3 "$BATS_TEST_DIRNAME/journal/sample.py" show "$PORT" | diff "${file%.corral}.txt" -
        stop_node
    done
    not grep 'warning event=journal' "$LOG"
}

@test "without keep, noeviction selects all keys for the journal and for backups" {
    local options=(--dir "$DIR" --appendonly yes --maxmemory-policy noeviction)

    start_node "${options[@]}"
    is OK cli MSET a 1 kept:b 2
    is 1 cli -n 3 RPUSH jobs job
    cli CONFIG SET maxmemory-policy allkeys-lru | grep -q 'appendonly writes only kept keys'
    crash
    start_node "${options[@]}"
    is $'1\n2' cli MGET a kept:b
    is job cli -n 3 LINDEX jobs 0
    corral backup "$DIR/all"
    is "3 keys and 0 libraries of functions can be restored" corral restore --check "$DIR/all"
    is OK cli CONFIG SET keep 'kept:*'
    eventually is 1 info kept_keys
    corral backup "$DIR/some"
    [[ $(corral restore --check "$DIR/some") == "1 key"* ]]
}
