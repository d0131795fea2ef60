# Restarts with save-file: the node has all its items again, unless another node may have changed them.

setup()
{
    load helper
    SAVED=$BATS_TEST_TMPDIR/items
}

teardown()
{
    stop_all
}

# Stops the node, and starts it again on the same ports.
again()
{
    stop_node
    start_node --save-file "$SAVED" "$@"
}

# mc REQUEST: sends a request of memcached's text protocol and prints the reply.
mc()
{
    printf '%s\r\nquit\r\n' "$1" | nc 127.0.0.1 "$MC_PORT" | tr -d '\r'
}

@test "after a restart, a node has all its items, of every type" {
    start_node --save-file "$SAVED"
    is OK cli SET text value
    is OK cli SET timed value PX 600000
    is OK cli SET short value PX 1
    is 2 cli HSET hash a 1 b 2
    is 1 cli HPEXPIRE hash 600000 FIELDS 1 a
    is 3 cli SADD set x y z
    is 2 cli ZADD sorted 1 one 2 two
    is 3 cli RPUSH list a b c
    is 1 cli BF.ADD filter x
    is OK cli -n 3 SET text "of another database"
    cli SETRANGE large 3000000 end
    for i in {1..3000}; do echo "RPUSH longlist element$i"; done | cli --pipe >/dev/null
    is STORED mc $'set flagged 7 0 5\r\nhello'
    mc $'gets flagged' >"$BATS_TEST_TMPDIR/before"
    left=$(cli PTTL timed)

    again
    grep -q 'event=items_read .*items=11 of=11' "$LOG"
    [ ! -e "$SAVED" ]
    is value cli GET text
    is "" cli GET short
    [ "$(cli PTTL timed)" -le "$left" ]
    [ "$(cli PTTL timed)" -gt 100000 ]
    is $'a\n1\nb\n2' sorted_pairs
    [ "$(cli HPTTL hash FIELDS 1 a)" -gt 100000 ]
    is $'x\ny\nz' members
    is $'one\n1\ntwo\n2' cli ZRANGE sorted 0 -1 WITHSCORES
    is $'a\nb\nc' cli LRANGE list 0 -1
    is $'1\n0' filtered
    is "of another database" cli -n 3 GET text
    is 3000003 cli STRLEN large
    is end cli GETRANGE large 3000000 -1
    is 3000 cli LLEN longlist
    is element3000 cli LINDEX longlist -1
    [[ $(cat "$BATS_TEST_TMPDIR/before") == *"VALUE flagged 7 5 "* ]]
    mc $'gets flagged' | cmp - "$BATS_TEST_TMPDIR/before"
}

sorted_pairs()
{
    cli HGETALL hash | paste -d ' ' - - | sort | tr ' ' '\n'
}

members()
{
    cli SMEMBERS set | sort
}

filtered()
{
    cli BF.EXISTS filter x
    cli BF.EXISTS filter never
}

# The first version with save-file has written restart/items.version1, which contains an item of every type.
@test "a save-file of an older version can be read" {
    cp "$BATS_TEST_DIRNAME/restart/items.version1" "$SAVED"
    start_node --save-file "$SAVED"
    grep -q 'event=items_read .*items=15 of=15' "$LOG"
    is value cli GET text
    is "of another database" cli -n 3 GET text
    [ "$(cli PTTL long)" -gt 1000000000000 ]
    is $'a\n1\nb\n2' sorted_pairs
    [ "$(cli HPTTL timed FIELDS 1 a)" -gt 1000000000000 ]
    is $'x\ny\nz' members
    is $'one\n1\ntwo\n2' cli ZRANGE sorted 0 -1 WITHSCORES
    is $'a\nb\nc' cli LRANGE list 0 -1
    is $'1\n0' filtered
    is 150 cli HGET large f150
    is 149 cli ZRANK ranks m150
    is 1 cli SISMEMBER many m300
    is element300 cli LINDEX longlist -1
    is OK cli INVALIDATE TAG red
    is "" cli GET tagged
    [[ $(mc $'get flagged') == "VALUE flagged 7 5"* ]]
    [ "$(cli FUNCTION LIST | grep -cx lib)" = 0 ] || is 7 cli FCALL f 0
}

@test "a lease is still valid after a restart" {
    start_node --save-file "$SAVED" --lease-max-ms 600000 --lease-default-ms 600000
    token=$(cli GETLEASE key | sed -n '/^token$/{n;p}')
    [ "$token" -gt 0 ]
    again
    [[ $(cli GETLEASE key) == *filling* ]]
    is OK cli SETLEASE key "$token" filled
    is filled cli GET key
}

@test "functions are still there after a restart, with their descriptions" {
    start_node --save-file "$SAVED"
    code=$'#!lua name=lib\nredis.register_function{function_name="f", flags={"no-writes"}, description="says so",'
    code+=$' callback=function() return "here" end}\nredis.register_function("g", function() return 7 end)'
    is lib cli FUNCTION LOAD "$code"
    cli FUNCTION LIST WITHCODE >"$BATS_TEST_TMPDIR/before"
    again
    cli FUNCTION LIST WITHCODE | cmp - "$BATS_TEST_TMPDIR/before"
    is here cli FCALL_RO f 0
    is 7 cli FCALL g 0
}

@test "a save-file is used only once, so that old values do not return after a crash" {
    start_node --save-file "$SAVED"
    is OK cli SET deleted old
    is OK cli SET written old
    again
    is 1 cli DEL deleted
    is OK cli SET written new
    kill -KILL "$PID"
    wait "$PID" || true
    start_node --save-file "$SAVED"
    is 0 cli DBSIZE
}

# Binds the socket of a service manager, and fills its queue. So a node waits when it reports that it has read something.
busy_manager()
{
    python3 -c '
import os, socket, sys, time
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1] + ".new")
me = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
me.setblocking(False)
try:
    while True:
        me.sendto(b"X", sys.argv[1] + ".new")
except BlockingIOError:
    pass
os.rename(sys.argv[1] + ".new", sys.argv[1])
time.sleep(600)' "$1" 3>&- &
    STARTED+=("$!")
    eventually test -S "$1"
}

has_read()
{
    [ "$(sed -n 's/^rchar: //p' "/proc/$1/io")" -gt "$2" ]
}

@test "if a node is killed while it reads its save-file, the next start reads it again" {
    needs python3
    start_node --save-file "$SAVED"
    cli SETRANGE large 3000000 end # in a single chunk, after which the node waits
    stop_node
    busy_manager "$BATS_TEST_TMPDIR/notify"
    NOTIFY_SOCKET=$BATS_TEST_TMPDIR/notify "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 \
        --save-file "$SAVED" >"$BATS_TEST_TMPDIR/killed" 2>&1 3>&- &
    STARTED+=("$!")
    eventually has_read "$!" 3000000
    kill -KILL "$!"
    wait "$!" || true
    not grep event=ready "$BATS_TEST_TMPDIR/killed"
    start_node --save-file "$SAVED"
    is end cli GETRANGE large 3000000 -1
    [ ! -e "$SAVED" ]
}

@test "a time to live goes on while a node reads its save-file" {
    local end=$((${EPOCHREALTIME/[.,]/} / 1000 + 3600000)) manager

    needs python3
    start_node --save-file "$SAVED"
    cli SETRANGE large 3000000 end # in the first chunk, after which the node waits
    is OK cli SET used v PXAT "$end"
    is v cli GET used
    stop_node
    busy_manager "$BATS_TEST_TMPDIR/notify"
    manager=$!
    NOTIFY_SOCKET=$BATS_TEST_TMPDIR/notify "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 \
        --save-file "$SAVED" >>"$LOG" 2>&1 3>&- &
    STARTED+=("$!")
    eventually has_read "$!" 3000000
    pause_ms 500
    kill "$manager"
    is v cli GET used
    [ "$(cli PEXPIRETIME used)" -lt $((end + 250)) ]
}

# Reads from connection 5 when the new node has logged that it waits.
let_go()
{
    eventually grep -q event=save_file_awaited "$LOG"
    cat <&5 >/dev/null
}

refuses_connections()
{
    not nc -z 127.0.0.1 "$PORT"
}

@test "a new node waits until the old process has written its items" {
    start_node --save-file "$SAVED" --shutdown-timeout 600
    is OK cli SET price old
    head -c 1000000 /dev/zero | tr '\0' x | cli -x SET big >/dev/null
    # The node cannot stop until this client has read 100 MB.
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET big\r\n%.0s' $(seq 100) >&5
    eventually eval 'cli CLIENT LIST | grep "omem=[1-9]"'
    kill -TERM "$PID"
    eventually refuses_connections
    first=$PID
    let_go 3>&- &
    STARTED+=($!)
    start_node --save-file "$SAVED"
    exec 5>&-
    eventually gone "$first"
    is old cli GET price
    is OK cli SET price new
    again
    is new cli GET price
}

@test "if two nodes have the same save-file, the one that stops last writes it" {
    start_node --save-file "$SAVED"
    is OK cli SET price old
    first=$PID
    PORT= MC_PORT=
    start_node --save-file "$SAVED"
    grep -q "warning event=save_file_unusable .*process $first has it" "$LOG"
    is OK cli SET price new
    stop_node "$first"
    eventually grep -q 'warning event=items_not_read .*served since' "$LOG"
    [ ! -e "$SAVED" ]
    again
    is new cli GET price
}

# An older version that does not wait may write its file too late.
@test "a save-file is not used if another node has served the keys since" {
    start_node --save-file "$SAVED"
    is OK cli SET price old
    stop_node
    cp "$SAVED" "$SAVED.old"
    start_node --save-file "$SAVED"
    is OK cli SET price new
    cp "$SAVED.old" "$SAVED"
    again
    is new cli GET price
    cp "$SAVED.old" "$SAVED"
    kill -KILL "$PID"
    wait "$PID" || true
    start_node --save-file "$SAVED"
    is "" cli GET price
}

@test "SHUTDOWN SAVE writes the save-file, and SHUTDOWN NOSAVE removes it" {
    start_node --save-file "$SAVED"
    is OK cli SET key value
    cli SHUTDOWN SAVE
    wait "$PID"
    start_node --save-file "$SAVED"
    is value cli GET key
    cli SHUTDOWN NOSAVE
    wait "$PID"
    [ ! -e "$SAVED" ]
    start_node --save-file "$SAVED"
    is 0 cli DBSIZE
}

@test "SHUTDOWN SAVE NOW does not stop a node of a cluster, because it would neither save its keys nor hand them over" {
    start_cluster 2
    at 1 SHUTDOWN SAVE NOW | grep -q 'cannot be saved: other nodes take its slots'
    is PONG at 1 PING
}

@test "SHUTDOWN SAVE does not stop the last node of a cluster with consistency available, which saves nothing" {
    start_cluster 1 --consistency available --save-file "$SAVED"
    cli SHUTDOWN SAVE | grep -q 'cannot be saved: .* only with consistency strict'
    is PONG cli PING
}

@test "SHUTDOWN SAVE does not stop a node that cannot save, and a stop that loses the file ends with 1" {
    start_node
    cli SHUTDOWN SAVE | grep -q 'cannot be saved: the option save-file is not set'
    cli SHUTDOWN SAVE FORCE
    wait "$PID"
    mkdir "$BATS_TEST_TMPDIR/gone"
    start_node --save-file "$BATS_TEST_TMPDIR/gone/items"
    rm -r "$BATS_TEST_TMPDIR/gone"
    cli SHUTDOWN SAVE | grep -q 'cannot be saved: No such file or directory'
    is PONG cli PING
    kill "$PID"
    status=0
    wait "$PID" || status=$?
    [ "$status" -eq 1 ]
    grep -q 'warning event=items_not_saved' "$LOG"
}

fill()
{
    seq "$1" | sed 's/.*/SET key& value&/' | cli --pipe | grep -x "errors: 0, replies: $1"
}

@test "SHUTDOWN returns when all items are saved, and a signal after it loses nothing" {
    start_node --save-file "$SAVED"
    fill 100000
    cli SHUTDOWN
    [ -e "$SAVED" ]
    kill -TERM "$PID" 2>/dev/null || true
    wait "$PID"
    start_node --save-file "$SAVED"
    is 100000 cli DBSIZE
    # This time, the signal arrives while the node is stopping.
    cli SHUTDOWN 3>&- &
    eventually is 2 grep -c 'event=stopping command=shutdown' "$LOG"
    kill -TERM "$PID" 2>/dev/null || true
    wait "$PID"
    start_node --save-file "$SAVED"
    is 100000 cli DBSIZE
}

@test "two signals at the same moment count as one, so the items are saved" {
    start_node --save-file "$SAVED"
    fill 100000
    freeze "$PID" # otherwise, much time may pass between them on a busy machine
    kill -TERM "$PID"
    kill -INT "$PID"
    kill -CONT "$PID"
    wait "$PID"
    start_node --save-file "$SAVED"
    is 100000 cli DBSIZE
}

# memcached, for example, stops for a warm restart after SIGUSR1.
@test "after every signal by which a supervisor may stop a node, its items are saved" {
    local signal

    start_node --save-file "$SAVED"
    is OK cli SET key value
    for signal in USR1 USR2 QUIT PWR INT TERM; do
        kill -s "$signal" "$PID"
        wait "$PID"
        start_node --save-file "$SAVED"
        is value cli GET key
    done
}

@test "flush_all with a delay also works if the node restarts in the meantime" {
    start_node --save-file "$SAVED"
    is OK cli SET key value
    is OK mc "flush_all 2"
    again
    eventually is 0 cli DBSIZE
}

# again_by_tool [OPTIONS...]: runs corral restart. Sets PID to the new process, which may not be a child of this test.
again_by_tool()
{
    local before

    before=$(info run_id)
    run "$CORRAL_BIN/corral" "$@" restart --all
    echo "$output"
    [ "$status" = 0 ]
    PID=$(info process_id)
    STARTED+=("$PID")
    [ "$(info run_id)" != "$before" ]
}

@test "corral restart starts a single node with its old command line, including the password" {
    export REDISCLI_AUTH='se same' CORRAL_PASSWORD='se same'
    start_node --save-file "$SAVED" --requirepass "$REDISCLI_AUTH" --pidfile "$BATS_TEST_TMPDIR/pid"
    is OK cli SET key value
    again_by_tool -p "$PORT"
    is value cli GET key
    is "$PID" cat "$BATS_TEST_TMPDIR/pid"
}

# stays_for REASON: corral restart names this reason, and the same process serves as before
stays_for()
{
    run "$CORRAL_BIN/corral" -p "$PORT" restart --all
    echo "$output"
    [ "$status" = 1 ]
    [[ $output == *"127.0.0.1:$PORT is not restarted: the new process could not start: $1"* ]]
    is value cli GET key
    is "$PID" info process_id
}

@test "corral restart leaves a node alone that could not start again, and says why" {
    local conf=$BATS_TEST_TMPDIR/conf other

    start_node
    other=$PORT PORT= MC_PORT=
    : >"$conf"
    NODE_FILE=("$conf")
    start_node --unixsocket "$BATS_TEST_TMPDIR/s" --save-file "$SAVED"
    is OK cli SET key value
    echo "maxmemory-polcy allkeys-lru" >"$conf"
    stays_for "$conf:1: 'maxmemory-polcy': there is no such option"
    echo "aclfile $BATS_TEST_TMPDIR/none" >"$conf"
    stays_for "Error loading ACLs, opening file '$BATS_TEST_TMPDIR/none'"
    echo "http-port $other" >"$conf"
    stays_for "http-port $other on 127.0.0.1 is taken"
    echo "maxmemory 77mb" >"$conf"
    again_by_tool -s "$BATS_TEST_TMPDIR/s"
    is value cli GET key
    is 80740352 info maxmemory
}

# With the option user, the tool stops and starts the node. Otherwise, the node restarts itself.
# bats test_tags=extended
@test "corral restart leaves a single node alone that could not save its keys" {
    local user folder=$BATS_TEST_TMPDIR/gone

    for user in "" root; do
        [ -z "$user" ] || [ "$(id -u)" = 0 ] || break
        PORT= MC_PORT=
        mkdir -p "$folder"
        start_node --save-file "$folder/items" --user "$user"
        is OK cli SET key value
        rm -r "$folder"
        run "$CORRAL_BIN/corral" -p "$PORT" restart --all
        echo "$output"
        [ "$status" = 1 ]
        [[ $output == *"is not restarted: the keys cannot be saved: No such file or directory. To accept"*"--force"* ]]
        is value cli GET key
    done
}

# Prints what the process has got from the shell that started it.
heritage()
{
    cat "/proc/$PID/limits" "/proc/$PID/cgroup" "/proc/$PID/oom_score_adj"
    grep -e Umask -e Uid -e Gid -e Groups -e Cpus_allowed_list "/proc/$PID/status"
    ps -o ni= -p "$PID"
    readlink "/proc/$PID/cwd" "/proc/$PID/fd/1" "/proc/$PID/fd/2"
    tr '\0' '\n' <"/proc/$PID/environ"
}

# A shell with low limits and a low priority, from which an operator restarts the node
from_another_shell()
{
    ulimit -Sn 100
    umask 077
    cd /
    LANG=C HOME=/ nice -n 7 "$CORRAL_BIN/corral" -p "$PORT" restart --all
}

# Root starts the second node, which then changes its user. So it cannot start itself again, and the tool does it.
# bats test_tags=extended
@test "after corral restart, the node has the limits, the priority and all else that its first shell gave it" {
    local before user

    # shellcheck disable=SC2016
    INSIDE=(bash -c 'echo 300 >/proc/self/oom_score_adj; ulimit -Sn 900; umask 027; exec nice -n 2 taskset -c 0 "$0" "$@"')
    for user in "" nobody; do
        [ -z "$user" ] || [ "$(id -u)" = 0 ] || skip "only root can start a node that changes its user"
        PORT= MC_PORT=
        start_node --maxclients 200 --user "$user"
        before=$(heritage)
        [[ $before == *"Umask:"*0027* ]]
        run from_another_shell
        echo "$output"
        [ "$status" = 0 ]
        PID=$(info process_id)
        STARTED+=("$PID")
        heritage | diff <(echo "$before") -
    done
}

@test "if the folder of the save-file does not exist, the log says so at the start" {
    start_node --save-file "$BATS_TEST_TMPDIR/none/items"
    grep -q 'warning event=save_file_unusable .*No such file' "$LOG"
}

@test "a damaged save-file is not used, and a file of another program is not changed" {
    start_node --save-file "$SAVED"
    is OK cli SET key value
    stop_node
    truncate -s -1 "$SAVED"
    start_node --save-file "$SAVED"
    is 0 cli DBSIZE
    grep -q 'warning event=items_not_read .*damaged' "$LOG"
    [ ! -e "$SAVED" ]
    stop_node

    echo "REDIS0011 and so on" >"$SAVED"
    start_node --save-file "$SAVED"
    grep -q "warning event=items_not_read .*another program's" "$LOG"
    status=0
    stop_node || status=$?
    [ "$status" -eq 1 ] # its own items could not be saved
    is "REDIS0011 and so on" cat "$SAVED"
}

# Returns true as soon as the node replies.
answers()
{
    cli GET key100000 >"$BATS_TEST_TMPDIR/first" 2>/dev/null
}

@test "clients that connect while a node reads its items wait, and then get a reply" {
    start_node --save-file "$SAVED"
    fill 100000
    stop_node
    eventually answers 3>&- &
    client=$!
    start_node --save-file "$SAVED"
    wait "$client"
    is value100000 cat "$BATS_TEST_TMPDIR/first"
}

@test "a node of a cluster does not use a save-file, because other nodes have served its keys" {
    start_cluster 2
    start_node --save-file "$SAVED"
    is OK cli SET key old
    stop_node
    start_member 2 --save-file "$SAVED"
    grep -q 'warning event=items_not_read .*other nodes' "$LOG"
    [ ! -e "$SAVED" ]
    eventually is 3 info_at 2 cluster_members_alive # if it has not met the others yet, it saves its items: there are none
    stop_node
    grep -q 'notice event=items_not_saved .*other nodes' "$LOG"
    [ ! -e "$SAVED" ]
}

@test "a stopping node does not close a connection between a request and its reply" {
    start_node
    python3 -B "$BATS_TEST_DIRNAME/restart/last_answer.py" "$PORT" >"$BATS_TEST_TMPDIR/out" 2>&1 3>&- &
    client=$!
    STARTED+=("$client")
    eventually grep -q begins "$BATS_TEST_TMPDIR/out"
    stop_node
    wait "$client" || { cat "$BATS_TEST_TMPDIR/out"; return 1; }
}
