#!/usr/bin/env bats
# corral backup, and what protects the file of any backup. SAVE and corral restore are in journal.bats.

setup()
{
    load helper
    DIR=$BATS_TEST_TMPDIR
    BACKUP=$DIR/backup.corral
}

teardown() { stop_all; }

fill() # COUNT
{
    local i

    for ((i = 0; i < $1; i++)); do echo "SET k:$i $i"; done | cli >/dev/null
}

has_keys() # COUNT FILE...
{
    is "$1 keys and 0 libraries of functions can be restored" corral restore --check "${@:2}"
}

crash_and_start() # [options]
{
    kill -KILL "$PID"
    eventually gone "$PID"
    start_node --dir "$DIR" --keep 'k:*' "$@"
}

# Starts a backup that waits for node 2, which is frozen. Sets $TOOL.
begin_backup()
{
    freeze "${PIDS[2]}"
    "$CORRAL_BIN/corral" -p "${PORTS[0]}" backup "$BACKUP" >"$DIR/said" 2>&1 3>&- &
    TOOL=$!
    STARTED+=("$TOOL")
    eventually is 1 info_at 1 rdb_bgsave_in_progress
}

has_failed_with() # TEXT
{
    not ended "$TOOL"
    grep "^corral: the backup has failed: .*$1" "$DIR/said"
    cmp "$BACKUP" "$DIR/before"
    [ ! -e "$BACKUP.new" ]
    is err info_at 0 rdb_last_bgsave_status
    is err info_at 1 rdb_last_bgsave_status
    is 0 info_at 1 rdb_bgsave_in_progress
}

back_up_moving_jobs() # [options]
{
    local spare

    wait_for_nodes
    start_node --keep db:1 --self-check no
    spare=$PORT
    start_cluster 3 --keep db:1 "$@"
    python3 "$BATS_TEST_DIRNAME/journal/moving_jobs.py" "${BACKUP_ROUNDS:-12}" "$CORRAL_BIN/corral" "$BACKUP" "$spare" "${PORTS[@]}"
}

# The node has so many other keys that it would need seconds to find the dropped ones.
@test "a backup does not count the keys of a dropped group" {
    start_node --dir "$DIR" --keep 'k:*' --threads 1
    "$CORRAL_BIN/corral-load" --port "$PORT" --preload --seconds 0 --keys 300000 --value-size 1 >/dev/null
    fill 100
    is OK cli INVALIDATE PREFIX k:1
    is OK cli SAVE
    is 89 info kept_keys
    is OK cli INVALIDATE PREFIX k:2
    "$CORRAL_BIN/corral" -p "$PORT" backup "$BACKUP" | grep '^78 keys '
    has_keys 78 "$BACKUP"
}

@test "a backup of a cluster has each job once, while jobs move between nodes" {
    back_up_moving_jobs
}

# bats test_tags=extended
@test "a backup of a cluster has each job once, also if transactions are split" {
    back_up_moving_jobs --joined-keys-max 0
}

# bats test_tags=extended
@test "a backup of a cluster has each job once, also with replicas and several threads" {
    back_up_moving_jobs --standby kept --threads 2
}

@test "a backup of a cluster works with TLS, and for a user with the rights that the manual names" {
    local i tls=(--tls --cacert "$DIR/node.pem")

    needs openssl
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$DIR/node.key" -out "$DIR/node.pem" 2>/dev/null
    choose_port 'CLUSTER_PORTS[0]'
    for i in 0 1; do
        SEEDS=127.0.0.1:${CLUSTER_PORTS[0]} start_member "$i" --keep 'k:*' --tls-port "$(free_port)" \
            --tls-cert-file "$DIR/node.pem" --tls-key-file "$DIR/node.key" --tls-auth-clients no
    done
    use 0
    eventually together 2
    fill 100
    for i in 0 1; do
        is OK at "$i" ACL SETUSER saver on '>secret' '+corral|backup' '+corral|names' '+cluster|nodes' '%R~k:*'
        is OK at "$i" ACL SETUSER reader on '>secret' '~*' +@all -@admin
    done
    corral "${tls[@]}" --user saver -a secret backup "$BACKUP"
    has_keys 100 "$BACKUP"
    is 1 info_at 1 tls_handshakes
    run -1 corral "${tls[@]}" --user reader -a secret backup "$BACKUP"
    [[ $output == *NOPERM* ]]
}

@test "a backup needs the right to read every kept key" {
    local rules

    start_node --keep 'k:* shop:*'
    fill 10
    for rules in '~shop:*' '~shop:* %W~k:*' '~shop:* ~k:' '~shop:* ~k:1*' '~shop:* (~k:* +get)'; do
        is OK cli <<<"ACL SETUSER shop reset on >secret +@slow $rules"
        run -1 corral --user shop -a secret backup "$BACKUP"
        [[ $output == *"NOPERM"*"needs the rule %R~k:*"* ]]
        [ ! -e "$BACKUP" ]
    done
    is OK cli ACL SETUSER shop '%R~k*'
    eventually corral --user shop -a secret backup "$BACKUP"
    has_keys 10 "$BACKUP"

    # The rights fit keep before and afterwards, but not in between.
    exec {FD}<>"/dev/tcp/127.0.0.1/$PORT"
    { resp AUTH shop secret && resp CORRAL BACKUP BEGIN; } >&"$FD"
    eventually is 1 info rdb_bgsave_in_progress
    is OK cli CONFIG SET keep db:0
    is OK cli SET other private
    is OK cli CONFIG SET keep 'k:* shop:*'
    has_ended() { resp CORRAL BACKUP READ >&"$FD" && is 0 info rdb_bgsave_in_progress; }
    eventually has_ended
    resp QUIT >&"$FD"
    not grep -a private <&"$FD"

    is OK cli CONFIG SET keep db:1
    run -1 corral --user shop -a secret backup "$BACKUP"
    [[ $output == *"needs the rule %R~*"* ]]
}

@test "a backup of one node has its kept keys and functions, needs its password, and changes LASTSAVE" {
    local CORRAL_PASSWORD=secret REDISCLI_AUTH=secret

    start_node --keep 'k:*' --max-item-size 8mb --requirepass secret
    run -1 corral backup "$BACKUP"
    [[ $output == *NOAUTH* ]]
    export CORRAL_PASSWORD REDISCLI_AUTH
    fill 50
    cli SET cached 1
    head -c 3000000 /dev/urandom >"$DIR/large"
    cli -x SET k:large <"$DIR/large"
    cli FUNCTION LOAD $'#!lua name=lib\nredis.register_function("f", function() return 7 end)'
    run -0 corral backup "$BACKUP"
    [[ $output == "51 keys of 1 nodes were written to $BACKUP (2.9 MiB)" ]]
    is 600 stat -c %a "$BACKUP"
    cli INFO persistence | grep -q '^rdb_saves:1'
    [ "$(cli LASTSAVE)" -ge "$(($(stat -c %Y "$BACKUP") - 60))" ]
    cli FLUSHALL
    cli FUNCTION FLUSH
    is "51 keys and 1 libraries of functions were restored" corral restore "$BACKUP"
    cli GET k:large | cmp -n 3000000 - "$DIR/large"
    is 7 cli FCALL f 0
}

# bats test_tags=extended
@test "a backup has values that are longer than client-output-buffer-limit" {
    start_node --keep 'k:*' --client-output-buffer-limit 1mb
    is 30000000 cli SETRANGE k:large 29999999 x
    corral backup "$BACKUP"
    is 1 cli DEL k:large
    corral restore "$BACKUP"
    is x cli GETRANGE k:large 29999999 -1
}

# bats test_tags=extended
@test "a backup does not count for maxmemory-clients" {
    start_node --maxmemory 200mb --maxmemory-clients 2mb --keep 'k*'
    is OK cli BF.RESERVE k:filter 0.001 8000000
    is 1 cli BF.ADD k:filter x
    cli EVAL "for i = 1, 20000 do redis.call('SET', 'k:' .. i, string.rep(i, 200)) end" 0
    corral backup "$BACKUP"
    is 0 info evicted_clients
    is OK cli FLUSHALL
    is OK cli CONFIG SET maxmemory-clients 50%
    corral restore "$BACKUP"
    is 20001 cli DBSIZE
    is 1 cli BF.EXISTS k:filter x
}

@test "a backup fails without keep, and with a file of another kind" {
    start_node
    run -1 corral backup "$BACKUP"
    [[ $output == *"only the keys that the option keep names"* ]]
    is OK cli CONFIG SET keep 'k:*'
    echo mine >"$BACKUP"
    run -1 corral backup "$BACKUP"
    [[ $output == *"is no backup"* ]]
    is mine cat "$BACKUP"
    run -1 corral backup "$DIR/missing/file"
    is err info rdb_last_bgsave_status
    corral backup "$DIR/other"
    is ok info rdb_last_bgsave_status
}

@test "if the program or a node dies, the backup fails, and the previous file stays" {
    start_cluster 3 --keep 'k:*' --dir "$DIR"
    fill 100
    corral backup "$BACKUP"
    is 1 info_at 2 rdb_saves
    cp "$BACKUP" "$DIR/before"
    begin_backup
    kill -KILL "$TOOL"
    kill -CONT "${PIDS[2]}"
    eventually is err info_at 1 rdb_last_bgsave_status
    is 0 info_at 1 rdb_bgsave_in_progress
    eventually corral backup "$BACKUP"
    is ok info_at 1 rdb_last_bgsave_status
    has_keys 100 "$BACKUP"
    cp "$BACKUP" "$DIR/before"
    begin_backup
    kill -KILL "${PIDS[2]}"
    has_failed_with "the node 127.0.0.1:${PORTS[2]} does not answer"
}

# bats test_tags=long,extended
@test "if a node joins, the backup fails" {
    start_cluster 3 --keep 'k:*'
    fill 100
    corral backup "$BACKUP"
    cp "$BACKUP" "$DIR/before"
    begin_backup
    freeze "$TOOL"
    kill -CONT "${PIDS[2]}"
    start_member 3 --keep 'k:*'
    eventually together 4
    kill -CONT "$TOOL"
    has_failed_with "a node has joined"
    corral backup "$BACKUP"
    has_keys 100 "$BACKUP"
}

has_walked()
{
    { resp CORRAL BACKUP READ && resp CORRAL BACKUP CUT 0 && resp ECHO end; } >&"$FD"
    [ -z "$(sed -n -u '/-ERR/p; /^end\r$/q' <&"$FD")" ]
}

# Connects as the program does, and reads up to the end of the walk. Sets $FD.
read_walk()
{
    exec {FD}<>"/dev/tcp/127.0.0.1/$PORT"
    resp CORRAL BACKUP BEGIN >&"$FD"
    eventually has_walked
}

waits_for_pause() # COMMAND...
{
    local began=${EPOCHREALTIME/[.,]/}

    { resp CORRAL BACKUP CUT 200 && resp ECHO end; } >&"$FD"
    sed -n -u '/^end\r$/q' <&"$FD"
    cli "$@"
    [ $((${EPOCHREALTIME/[.,]/} - began)) -ge 150000 ]
}

@test "no client is closed because a value changes while a slow backup is sending it" {
    start_node --maxmemory 300mb --maxmemory-clients 10mb --keep 'k:*'
    is 30000000 cli SETRANGE k:large 29999999 x
    exec {FD}<>"/dev/tcp/127.0.0.1/$PORT"
    resp CORRAL BACKUP BEGIN >&"$FD"
    is_sending() { resp CORRAL BACKUP READ >&"$FD" && [[ $(cli CLIENT LIST) =~ omem=[0-9]{8} ]]; }
    eventually is_sending
    is 30000001 cli APPEND k:large y
    eventually eval '[ "$(info client_memory)" -gt 30000000 ]'
    is OK eval 'head -c 200000 /dev/zero | cli -x SET page'
    is 0 info evicted_clients
    exec {FD}>&-
}

@test "the pause of a backup delays each kind of request that can change or move a kept key" {
    start_node --keep 'k:*'
    read_walk
    waits_for_pause SET k:a 1
    waits_for_pause SUNION other k:b
    waits_for_pause EVAL 'return 1' 0
    waits_for_pause INVALIDATE TAG page
    waits_for_pause FLUSHDB
}

# bats test_tags=long
@test "a program that stalls delays kept keys only for a moment, and its backup is given up" {
    local writer

    start_node --keep 'k:*' --dir "$DIR"
    read_walk
    resp CORRAL BACKUP CUT 1000 >&"$FD"
    lines "$FD" 1
    exec {writer}<>"/dev/tcp/127.0.0.1/$PORT"
    resp SET k:a 1 >&"$writer"
    exec {writer}>&- # a client need not wait for its reply
    is OK cli SET cached 1
    eventually is 1 cli GET k:a
    cli SAVE | grep 'already in progress'
    eventually is err info rdb_last_bgsave_status
    is OK cli SAVE
}

@test "a node gives a backup up if the changes for it need too much memory" {
    start_node --keep 'k:*' --maxmemory 32mb
    read_walk
    redis-benchmark -h 127.0.0.1 -p "$PORT" -c 1 -P 8 -n 200 -q SET k:a "$(printf %030000d 1)" >/dev/null
    resp CORRAL BACKUP READ >&"$FD"
    grep -aq -m 1 'the keys change faster' <&"$FD"
    is err info rdb_last_bgsave_status
}

@test "after a crash, a full backup is set aside, and not replaced by an empty one" {
    start_node --dir "$DIR" --keep 'k:*'
    fill 100
    is OK cli SAVE
    corral backup "$DIR/remote"
    crash_and_start
    fill 3
    is OK cli SAVE
    grep 'warning event=backup_set_aside path="backup.corral.old-' "$LOG"
    run -0 corral backup "$DIR/remote"
    [[ $output == *"was set aside as $DIR/remote.old-"* ]]
    cli FLUSHALL # without a restart, this is what the user wants
    is OK cli SAVE
    corral backup "$DIR/remote"
    has_keys 0 "$BACKUP" "$DIR/remote"
    has_keys 100 "$BACKUP".old-*
    has_keys 100 "$DIR"/remote.old-*
}

@test "after a cluster has lost a node's keys, the backup is set aside, however many keys the new one has" {
    start_cluster 3 --keep 'k:*'
    fill 100
    corral backup "$BACKUP"
    kill -KILL "${PIDS[2]}"
    eventually together 2
    eventually not is 0 info kept_slots_lost
    seq -f 'SET k:later:%g x' 100 | cli --pipe
    eventually corral backup "$BACKUP" # it fails while the nodes still learn of the loss
    has_keys 100 "$BACKUP".old-*
}

@test "after a crash without appendonly, the backup is set aside although clients have created as many keys again" {
    start_node --dir "$DIR" --keep 'k:*'
    fill 100
    is OK cli SAVE
    crash_and_start
    fill 101
    is OK cli SAVE
    has_keys 100 "$BACKUP".old-*
}

@test "a restart sets the backup aside only if the node has begun empty since, also several restarts ago" {
    local how

    for how in "--save-file items" "--appendonly yes" "--appendonly yes --save-file items"; do
        read -ra options <<<"--dir $DIR --keep k:* $how"
        start_node "${options[@]}"
        fill 100
        corral backup "$BACKUP"
        stop_node
        start_node "${options[@]}"
        corral backup "$BACKUP"
        has_keys 100 "$BACKUP"*
        stop_node
        rm "$DIR/journal.corral" || rm "$DIR/items"
        start_node "${options[@]}"
        fill 101
        stop_node
        start_node "${options[@]}"
        corral backup "$BACKUP"
        has_keys 100 "$BACKUP".old-*
        stop_node
        rm -f "$BACKUP"* "$DIR"/{items,journal.corral}
    done
}

@test "after a cluster has lost all its nodes and their files, the backup is set aside" {
    local pid

    start_cluster 3 --keep 'k:*'
    fill 100
    eventually corral backup "$BACKUP"
    kill -KILL "${PIDS[@]}"
    for pid in "${PIDS[@]}"; do eventually gone "$pid"; done
    rm -r "$DIR"/state.*
    start_cluster 3 --keep 'k:*'
    fill 101
    eventually corral backup "$BACKUP"
    has_keys 100 "$BACKUP".old-*
}

@test "a backup of an earlier version is set aside, but not one from before a restart that has kept the keys" {
    start_node --dir "$DIR" --keep 'k:*' --appendonly yes
    cp "$BATS_TEST_DIRNAME/journal/backups/version-1.corral" "$BACKUP"
    fill 100
    is OK cli SAVE
    cmp "$BATS_TEST_DIRNAME/journal/backups/version-1.corral" "$BACKUP".old-*
    has_keys 3 "$BACKUP".old-*
    crash_and_start --appendonly yes
    is 5 cli DEL k:{1..5}
    is OK cli SAVE
    has_keys 98 "$BACKUP"*
}

@test "nodes that share a directory keep one backup each, and restore warns if some are missing" {
    local i

    start_cluster 3 --keep 'k:*' --dir "$DIR"
    fill 100
    for i in 0 1 2 1; do is OK only_at "$i" SAVE; done
    has_keys 100 "$DIR"/*.corral
    for i in 0 1 2; do only_at "$i" BGSAVE; done
    for i in 0 1 2; do eventually is 0 info_at "$i" rdb_bgsave_in_progress; done
    set -- "$DIR"/backup*
    [ $# = 3 ]
    run -0 corral restore --check "$@"
    [ "$output" = "100 keys and 0 libraries of functions can be restored" ]
    run -0 corral restore --check "$1" "$2"
    [[ $output == *"warning: the backup is incomplete: the files cover 2 nodes"* ]]
}

@test "at the port of a cluster, SAVE and BGSAVE are refused" {
    start_cluster 2 --keep 'k:*' --dir "$DIR"
    at 0 SAVE | grep '^ERR nothing is saved now: other nodes have some of the keys'
    at 0 BGSAVE | grep '^ERR nothing is saved now: other nodes have some of the keys'
    not compgen -G "$DIR/*.corral"
}

@test "restore fails if a key has moved to the joint node between the SAVEs of two nodes" {
    local joint i

    start_cluster 2 --keep 'k:*' --dir "$DIR"
    joint=$(holder_of '') # the empty key is in slot 0
    for ((i = 0; ; i++)); do [ "$(holder_of "k:$i")" = "$joint" ] || break; done
    is OK cli SET "k:$i" "$(printf %0200000d 1)" # a large key stays at the joint node for long
    is OK only_at "$joint" SAVE
    is 0 cli COPY '' "k:$i"
    is OK only_at $((1 - joint)) SAVE
    run -1 corral restore --check "$DIR"/*.corral
    [[ $output == *"warning: keys moved between the nodes"*"0 keys and"* ]]
    is OK only_at "$joint" SAVE
    run -0 corral restore --check "$DIR"/*.corral
    [ "$output" = "1 keys and 0 libraries of functions can be restored" ]
}

@test "restore names the keys that exist, and restores them beside the new ones with --suffix" {
    start_node --keep 'k:*'
    fill 3
    is 2 cli RPUSH k:queue:small a b
    cli EVAL "for i = 1, 1000 do redis.call('RPUSH', 'k:queue:large', string.rep(i, 400)) end" 0
    corral backup "$BACKUP"
    cli FLUSHALL
    cli RPUSH k:queue:small new
    cli RPUSH k:queue:large new
    run -1 corral restore "$BACKUP" --show-keys='k:queue:*'
    [[ $output == *'"k:queue:small" was skipped'*--suffix* && $output == *'"k:queue:large" was skipped'* ]]
    run -0 corral restore "$BACKUP" --match='k:queue:*' --suffix=:old --show-keys='*'
    [[ $output == *'restored as "k:queue:small:old"'* ]]
    is $'a\nb' cli LRANGE k:queue:small:old 0 -1
    is 1000 cli LLEN k:queue:large:old
    is new cli LRANGE k:queue:large 0 -1
    run -1 corral restore "$BACKUP" --match='k:queue:*' --suffix=:old
    [[ $output == *"also with the suffix"* ]]
    run -1 corral restore "$BACKUP" --match='k:none:*'
    run -1 corral restore "$BACKUP" --suffix=:old --replace
    run -1 corral restore "$BACKUP" --suffix=
    is 7 cli DBSIZE
}
