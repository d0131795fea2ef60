#!/usr/bin/env bats
# Options, errors at the start, signals, and how a node stops.

setup() { load helper; }
teardown() { stop_all; }

@test "--help lists every option, and --version prints the version" {
    run "$CORRAL_BIN/corrald" --help
    [ "$status" -eq 0 ]
    for option in $(sed -n 's/^[A-Z]* *([a-z_, ]*"\([a-z-]*\)",.*/\1/p' "$CORRAL_ROOT/server/options/options.def"); do
        [[ $output == *"--$option ("* ]] || { echo "--$option is missing" >&2; false; }
        seen=$((seen + 1))
    done
    [ "$seen" -gt 20 ]
    run "$CORRAL_BIN/corrald" --version
    [ "$status" -eq 0 ]
    [[ $output == *corral* ]]
}

@test "corrald prints its manual page and a sample configuration" {
    "$CORRAL_BIN/corrald" --man | grep -q '^\.TH'
    "$CORRAL_BIN/corrald" --sample-config >"$BATS_TEST_TMPDIR/conf"
    grep -q maxmemory-policy "$BATS_TEST_TMPDIR/conf"
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    start_node
    is PONG cli PING
}

@test "a configuration file is read, and the command line wins over it" {
    printf '%s\n' "# a comment" "" "maxmemory 48mb" "Hz 25" "maxclients 77" >"$BATS_TEST_TMPDIR/conf"
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    start_node --maxclients 78
    is $'maxmemory\n50331648' cli CONFIG GET maxmemory
    is $'hz\n25' cli CONFIG GET hz
    is $'maxclients\n78' cli CONFIG GET maxclients
}

@test "an error in the configuration file names the line" {
    printf '%s\n' "port 0" "maxmemory lots" >"$BATS_TEST_TMPDIR/conf"
    refused "$BATS_TEST_TMPDIR/conf"
    [ "$status" -eq 1 ]
    [[ $output == *"$BATS_TEST_TMPDIR/conf"*2*maxmemory* ]]
}

@test "a missing configuration file is an error" {
    refused "$BATS_TEST_TMPDIR/nowhere.conf"
    [ "$status" -eq 1 ]
    [[ $output == *"nowhere.conf"*"No such file"* ]]
}

@test "an unknown option is refused, and the error suggests the right name" {
    refused --maxmemry 3mb
    [ "$status" -eq 1 ]
    [[ $output == *"'maxmemry'"*"did you mean 'maxmemory'?"* ]]
}

@test "a value out of range is refused" {
    refused --port 70000
    [ "$status" -eq 1 ]
    [[ $output == *port*70000* ]]
    refused --maxmemory-policy allkeys-best
    [ "$status" -eq 1 ]
    [[ $output == *maxmemory-policy*allkeys-best* ]]
}

@test "if a port is in use, the error names it and says what to do" {
    start_node
    refused --port "$PORT" --memcache-port 0
    [ "$status" -eq 1 ]
    [[ $output == *"port $PORT on 127.0.0.1 is taken"*"--port"* ]]
    refused --port 0 --memcache-port "$MC_PORT"
    [ "$status" -eq 1 ]
    [[ $output == *"memcache-port $MC_PORT on 127.0.0.1 is taken"*"--memcache-port"* ]]
    is PONG cli PING
}

@test "a Unix socket that another process uses is not replaced" {
    start_node --unixsocket "$BATS_TEST_TMPDIR/s"
    refused --port 0 --memcache-port 0 --unixsocket "$BATS_TEST_TMPDIR/s"
    [ "$status" -eq 1 ]
    [[ $output == *"$BATS_TEST_TMPDIR/s is taken"* ]]
    is PONG redis-cli -s "$BATS_TEST_TMPDIR/s" PING
}

@test "a node without any port does not start" {
    refused --port 0 --memcache-port 0
    [ "$status" -eq 1 ]
    [[ $output == *"nothing to listen on"* ]]
}

@test "CONFIG SET changes what CONFIG GET returns and what the node does" {
    start_node
    is OK cli CONFIG SET maxclients 123 hz 50
    is $'maxclients\n123' cli CONFIG GET maxclients
    is $'hz\n50' cli CONFIG GET hz
    is OK cli CONFIG SET maxmemory 100mb
    is 104857600 info maxmemory
    is OK cli CONFIG SET maxmemory-policy allkeys-lru
    is allkeys-lru info maxmemory_policy
    [[ $(cli CONFIG SET port 1) == *"can't set immutable config"* ]]
    [[ $(cli CONFIG SET nonsense 1) == *"Unknown option"* ]]
    [[ $(cli CONFIG SET hz many) == ERR* ]]
    is $'hz\n50' cli CONFIG GET hz
}

@test "SIGTERM stops the node with exit code 0, even if clients are connected" {
    start_node --pidfile "$BATS_TEST_TMPDIR/pid"
    is "$PID" cat "$BATS_TEST_TMPDIR/pid"
    mkfifo "$BATS_TEST_TMPDIR/hold"
    nc 127.0.0.1 "$PORT" <"$BATS_TEST_TMPDIR/hold" >/dev/null 3>&- &
    STARTED+=($!)
    exec 4>"$BATS_TEST_TMPDIR/hold"
    eventually two_clients
    stop_node
    exec 4>&-
    grep -q 'event=stopping signal=15' "$LOG"
    grep -q "event=stopped pid=$PID" "$LOG"
    [ ! -e "$BATS_TEST_TMPDIR/pid" ]
}

two_clients()
{
    [ "$(info connected_clients)" -ge 2 ]
}

@test "SHUTDOWN stops the node with exit code 0" {
    start_node
    cli SHUTDOWN NOSAVE
    wait "$PID"
    grep -q 'event=stopping command=shutdown' "$LOG"
}

@test "after kill -9, the node can start again with the same ports and the same Unix socket" {
    start_node --unixsocket "$BATS_TEST_TMPDIR/s"
    is OK cli SET k v
    first=$PID port=$PORT
    kill -KILL "$PID"
    wait "$PID" || true
    [ -S "$BATS_TEST_TMPDIR/s" ]
    start_node --unixsocket "$BATS_TEST_TMPDIR/s"
    [ "$PID" != "$first" ]
    [ "$PORT" = "$port" ]
    is PONG redis-cli -s "$BATS_TEST_TMPDIR/s" PING
    is 0 cli DBSIZE
    is "VERSION" memcache_version
}

memcache_version()
{
    memcache version | cut -d ' ' -f 1
}

@test "if the process may not reserve enough addresses, the error says so" {
    ! sanitized || skip "sanitizers need more address space than this test leaves"
    refused_in_4_gb
    [ "$status" -eq 1 ]
    [[ $output == *"ulimit -v"* ]]
}

refused_in_4_gb()
{
    run bash -c 'ulimit -v 4000000; exec timeout 10 "$0" --port 0 --maxmemory 4gb' "$CORRAL_BIN/corrald" 3>&-
}

@test "with addresses for four times maxmemory, a node starts, and can raise maxmemory that far but no further" {
    ! sanitized || skip "sanitizers need more address space than this test leaves"
    INSIDE=(bash -c 'ulimit -v 2097152 && exec "$0" "$@"')
    start_node --maxmemory 256mb --maxmemory-policy allkeys-lru --threads 4
    is OK cli CONFIG SET maxmemory 512mb
    [[ $(cli CONFIG SET maxmemory 600mb) == *"ulimit -v"* ]]
    is $((512 << 20)) info maxmemory
    is OK cli SET key value
    is OK cli CONFIG SET maxmemory-policy allkeys-arc
    is value cli GET key
    not grep maxmemory_fitted "$LOG"
}

# LimitDATA= in a systemd unit has the same effect.
# bats test_tags=extended
@test "a node starts if the system limits the memory that a process may write" {
    ! sanitized || skip "sanitizers write more than this test allows"
    local policy

    INSIDE=(bash -c 'ulimit -d 500000 && exec "$0" "$@"')
    for policy in allkeys-adaptive allkeys-lru; do
        PORT= MC_PORT=
        start_node --maxmemory 64mb --maxmemory-policy "$policy"
        load_with --preload --seconds 0 --keys 400000 --value-size 300
        [ "$(info evicted_keys)" -gt 100000 ]
        [ "$(cli DBSIZE)" -gt 100000 ]
        is OK cli CONFIG SET maxmemory 32mb
        is OK cli FLUSHALL
        stop_node
    done
}

@test "SIGHUP opens the log file again after a rotation" {
    start_node
    stop_node
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 --logfile "$BATS_TEST_TMPDIR/log" \
        3>&- </dev/null &
    PID=$! LOG=$BATS_TEST_TMPDIR/log
    STARTED+=("$PID")
    eventually cli PING
    mv "$LOG" "$LOG.1"
    kill -HUP "$PID"
    eventually grep -q 'event=log_reopened ok=1' "$LOG"
    grep -q 'event=ready' "$LOG.1"
    is OK cli CONFIG SET hz 11
    grep -q 'event=config_set option=hz value="11"' "$LOG"
}

# If a node cannot start, it prints one line and ends with exit code 1. --check-config prints the same line. Process 1
# is not the one that has the ports and files.
one_line()
{
    local checked

    set -- "$@" --maxclients 100 # the default adds a warning if ulimit -n is low
    refused "$@" --check-config 1
    checked=$output
    [ "$status" -eq 1 ]
    refused "$@"
    [ "$status" -eq 1 ]
    [ "${#lines[@]}" -eq 1 ]
    [[ $output == "corrald: "* ]]
    [ "$checked" = "$output" ]
}

@test "files, folders, users and addresses that cannot be used cause an error of one line" {
    local quiet=(--port 0 --memcache-port 0 --unixsocket "$BATS_TEST_TMPDIR/s")
    one_line "$BATS_TEST_TMPDIR"
    [[ $output == *"$BATS_TEST_TMPDIR"*directory* ]]
    one_line "${quiet[@]}" --logfile "$BATS_TEST_TMPDIR/none/log"
    [[ $output == *"cannot open logfile"*"No such file"* ]]
    one_line "${quiet[@]}" --pidfile "$BATS_TEST_TMPDIR/none/pid"
    [[ $output == *"cannot write pidfile"*"No such file"* ]]
    one_line "${quiet[@]}" --pidfile "$BATS_TEST_TMPDIR"
    [[ $output == *"cannot write pidfile"*directory* ]]
    one_line "${quiet[@]}" --user nobody-of-that-name
    [[ $output == *"there is no user 'nobody-of-that-name'"* ]]
    one_line --bind 192.0.2.77 --port "$(free_port)"
    [[ $output == *"cannot listen on 192.0.2.77"* ]]
    one_line --bind no.such.host.invalid
    [[ $output == *"bind: no.such.host.invalid is no address"* ]]
    one_line "${quiet[@]}" --maxmemory-clients 200%
    [[ $output == *"maxmemory-clients"*"percentage"* ]]
    one_line "${quiet[@]}" --aclfile "$BATS_TEST_TMPDIR/none"
    [[ $output == *"opening file '$BATS_TEST_TMPDIR/none'"* ]]
    one_line "${quiet[@]}" --cluster-enabled yes --cluster-secret-file "$BATS_TEST_TMPDIR/none"
    [[ $output == *"cluster-secret-file $BATS_TEST_TMPDIR/none"* ]]
    one_line --port
    [[ $output == *"value is missing"* ]]
    one_line port=1
    [ ! -e "$BATS_TEST_TMPDIR/s" ]
}

# could_start [options]: runs --check-config with the options of the running node, and more
could_start()
{
    run "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port "$MC_PORT" --threads 1 --unixsocket "$BATS_TEST_TMPDIR/s" \
        --pidfile "$BATS_TEST_TMPDIR/pid" --logfile "$BATS_TEST_TMPDIR/log" "$@" 3>&-
    echo "$output"
}

@test "--check-config says whether a node could start, and does not disturb the one that runs" {
    local who other

    start_node
    other=$PORT PORT= MC_PORT=
    start_node --unixsocket "$BATS_TEST_TMPDIR/s" --pidfile "$BATS_TEST_TMPDIR/pid"
    for who in "" "$PID"; do
        could_start --check-config $who
        [ "$status" -eq 0 ]
        [ "${lines[-1]}" = "a node can start with this configuration" ]
    done
    is "$PID" cat "$BATS_TEST_TMPDIR/pid"
    is PONG redis-cli -s "$BATS_TEST_TMPDIR/s" PING
    [ ! -s "$BATS_TEST_TMPDIR/log" ]

    # Without the process id, each port in use could be one of the node that will be replaced.
    could_start --http-port "$other" --check-config
    [ "$status" -eq 0 ]
    [[ $output == *"port $other is in use"* ]]
    could_start --http-port "$other" --check-config "$PID"
    [ "$status" -eq 1 ]
    [[ $output == *"http-port $other on 127.0.0.1 is taken"* ]]
    could_start --http-port "$PORT" --check-config "$PID"
    [ "$status" -eq 1 ]
    [[ $output == *"http-port $PORT on 127.0.0.1 is taken"* ]]
}

@test "--check-config accepts the file before and after it" {
    printf 'port 0\nmemcache-port 0\nunixsocket %s\n' "$BATS_TEST_TMPDIR/s" >"$BATS_TEST_TMPDIR/conf"
    "$CORRAL_BIN/corrald" "$BATS_TEST_TMPDIR/conf" --check-config
    "$CORRAL_BIN/corrald" --check-config "$BATS_TEST_TMPDIR/conf"
    [ ! -e "$BATS_TEST_TMPDIR/s" ]
    echo "maxmemory lots" >>"$BATS_TEST_TMPDIR/conf"
    refused --check-config "$BATS_TEST_TMPDIR/conf"
    [ "$status" -eq 1 ]
    [[ $output == *"conf:4: 'maxmemory'"* ]]
}

@test "unixsocket does not replace a file that is not a socket" {
    echo precious >"$BATS_TEST_TMPDIR/file"
    one_line --port 0 --memcache-port 0 --unixsocket "$BATS_TEST_TMPDIR/file"
    [[ $output == *"no socket"* ]]
    is precious cat "$BATS_TEST_TMPDIR/file"
}

@test "a pidfile of a running process is refused, and that of a crashed one is replaced" {
    start_node --pidfile "$BATS_TEST_TMPDIR/pid"
    one_line --port 0 --memcache-port 0 --unixsocket "$BATS_TEST_TMPDIR/s" --pidfile "$BATS_TEST_TMPDIR/pid"
    [[ $output == *"belongs to a running process ($PID)"* ]]
    is "$PID" cat "$BATS_TEST_TMPDIR/pid"
    kill -KILL "$PID"
    wait "$PID" || true
    start_node --pidfile "$BATS_TEST_TMPDIR/pid"
    is "$PID" cat "$BATS_TEST_TMPDIR/pid"
}

# bats test_tags=extended
@test "a node that root has started continues as another user" {
    [ "$(id -u)" = 0 ] || skip "only root can do that"
    start_node --user nobody --pidfile "$BATS_TEST_TMPDIR/pid"
    is nobody stat -c %U "/proc/$PID"
    is PONG cli PING
    stop_node
    [ ! -s "$BATS_TEST_TMPDIR/pid" ]
}

@test "after SIGTERM, the node sends all pending replies and accepts no new connections" {
    start_node --shutdown-timeout 600
    head -c 1000000 /dev/zero | tr '\0' x | cli -x SET big >/dev/null
    # This client asks for 100 MB, and begins to read when the node is already stopping.
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET big\r\n%.0s' $(seq 100) >&5
    eventually replies_wait
    kill -TERM "$PID"
    eventually grep -q event=stopping "$LOG"
    eventually refuses_connections
    is $((100 * (1000000 + 12))) bytes_left
    exec 5>&-
    wait "$PID"
    grep -q "event=stopped" "$LOG"
    ! grep -q event=clients_cut_off "$LOG"
}

bytes_left()
{
    timeout 300 cat <&5 | wc -c
}

replies_wait()
{
    [ "$(cli CLIENT LIST | grep -c 'omem=[1-9]')" -ge 1 ]
}

refuses_connections()
{
    ! nc -z 127.0.0.1 "$PORT"
}

@test "a stopping node waits for its clients until shutdown-timeout, SHUTDOWN NOW or a second signal" {
    local how
    for how in timeout now signal; do
        PORT= MC_PORT=
        start_node --shutdown-timeout "$([ $how = timeout ] && echo 1 || echo 60)"
        head -c 1000000 /dev/zero | tr '\0' x | cli -x SET big >/dev/null
        exec 5<>"/dev/tcp/127.0.0.1/$PORT"
        # bash would send each line by itself, and the later ones might arrive after the stop
        printf 'GET big\r\n%.0s' $(seq 20) >"$BATS_TEST_TMPDIR/requests"
        cat "$BATS_TEST_TMPDIR/requests" >&5
        eventually replies_wait
        case $how in
        timeout) kill -TERM "$PID" ;;
        now) cli SHUTDOWN NOSAVE NOW ;;
        signal)
            kill -TERM "$PID"
            do_not_wait
            ;;
        esac
        wait "$PID"
        grep -q 'event=clients_cut_off clients=1' "$LOG"
        exec 5>&-
    done
}

# This program takes the place of systemd.
# listen_as_systemd N: prints N messages to systemd into the file `told`.
listen_as_systemd()
{
    needs python3
    python3 - "$BATS_TEST_TMPDIR/notify" "$1" >"$BATS_TEST_TMPDIR/told" 3>&- <<'PY' &
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
s.settimeout(300)
for i in range(int(sys.argv[2])):
    print(s.recv(100).decode(), flush=True)
PY
    listener=$!
    STARTED+=("$listener")
    eventually test -S "$BATS_TEST_TMPDIR/notify"
}

@test "with supervised systemd, the node tells systemd when it is ready and when it stops" {
    listen_as_systemd 2
    # The node must not fork, because systemd watches the process that it has started.
    NOTIFY_SOCKET=$BATS_TEST_TMPDIR/notify start_node --supervised systemd --daemonize yes
    eventually is READY=1 cat "$BATS_TEST_TMPDIR/told"
    stop_node
    wait "$listener"
    is $'READY=1\nSTOPPING=1' cat "$BATS_TEST_TMPDIR/told"
    ! grep -q event=supervisor_not_told "$LOG"
}

# systemd kills a node that takes longer than TimeoutStopSec, and the items would be lost.
@test "a node that stops asks systemd for more time, and the unit lets systemd hear it" {
    listen_as_systemd 2
    NOTIFY_SOCKET=$BATS_TEST_TMPDIR/notify start_node
    stop_node
    wait "$listener"
    is $'READY=1\nEXTEND_TIMEOUT_USEC=30000000' cat "$BATS_TEST_TMPDIR/told"
    grep -qx NotifyAccess=main "$CORRAL_ROOT/server/deploy/corrald.service.in"
}

# Some start scripts close them.
@test "all programs work if their standard streams are closed" {
    local key=$BATS_TEST_TMPDIR/key

    choose_port PORT
    LOG=$BATS_TEST_TMPDIR/log
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 --daemonize yes --logfile "$LOG" \
        --pidfile "$BATS_TEST_TMPDIR/pid" <&- >&- 2>&- 3>&-
    eventually cli PING
    PID=$(cat "$BATS_TEST_TMPDIR/pid")
    STARTED+=("$PID")
    # What they print must not become a request or a part of a file.
    "$CORRAL_BIN/corral" -p "$PORT" config set hz 11 <&- >&- 2>&-
    "$CORRAL_BIN/corral" keygen "$key" <&- >&- 2>&-
    "$CORRAL_BIN/corral-load" --port "$PORT" --preload --seconds 0 --keys 10 <&- >&- 2>&-
    seq 10 >"$BATS_TEST_TMPDIR/trace"
    "$CORRAL_BIN/corral-sim" "$BATS_TEST_TMPDIR/trace" --out "$BATS_TEST_TMPDIR/out" <&- >&- 2>&-
    is 0 info total_error_replies
    [ "$(info used_memory_rss)" -gt 0 ] # the process that has started the node is gone
    is 1 grep -c . "$key"
    head -n 1 "$BATS_TEST_TMPDIR/out/report.csv" | grep -q policy
}

# bats test_tags=extended
@test "the redis.conf of Debian starts a node" {
    [ -r /etc/redis/redis.conf ] || skip "there is none here, or it may not be read"
    NODE_FILE=(/etc/redis/redis.conf)
    start_node --daemonize no --logfile "" --pidfile ""
    is PONG cli PING
    grep -q 'event=redis_options_idle options=.*rdbcompression' "$LOG"
    is 1 grep -c event=redis_options "$LOG"
}

@test "a node starts with unsupported options of redis only if accept-redis-conf is set" {
    printf '%s\n' "appendonly yes" "save 900 1" >"$BATS_TEST_TMPDIR/conf"
    refused "$BATS_TEST_TMPDIR/conf"
    [ "$status" -eq 1 ]
    [[ $output == *"conf:2: 'save'"*"only when it stops"*"accept-redis-conf"* ]]
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    start_node --accept-redis-conf --maxmemory-policy allkeys-lru
    grep -q 'warning event=redis_options_not_kept options=save,appendonly:' "$LOG"
    is $'appendonly\nno' cli CONFIG GET appendonly
    cli CONFIG SET appendonly yes | grep -q "the option keep names none"
    is OK cli MSET a 1 b 2
    cli INFO persistence | grep -q '^rdb_changes_since_last_save:2'
}

@test "a node warns if a redis.conf names no policy, and if it ignores the data of redis" {
    touch "$BATS_TEST_TMPDIR/dump.rdb"
    start_node --dir "$BATS_TEST_TMPDIR" --dbfilename dump.rdb --maxmemory 64mb --save ""
    grep -q 'warning event=redis_file_ignored path="dump.rdb"' "$LOG"
    grep -q 'warning event=option_doubtful option=maxmemory-policy' "$LOG"
    cli INFO server | grep -q '^config_advice0:maxmemory-policy: '
    is OK cli CONFIG SET maxmemory-policy allkeys-s3fifo
    is "" sed -n /^config_advice/p <(cli INFO server)
}

@test "a redis.conf without a policy evicts nothing, and the node says why" {
    printf '%s\n' "maxmemory 16mb" "pack no" >"$BATS_TEST_TMPDIR/redis.conf"
    NODE_FILE=("$BATS_TEST_TMPDIR/redis.conf")
    "$CORRAL_BIN/corrald" "${NODE_FILE[@]}" --port "$(free_port)" --memcache-port 0 --check-config 2>&1 |
        grep -q "So the policy is noeviction"
    start_node
    grep -q "So the policy is noeviction" "$LOG"
    run cli EVAL "for i = 1, 400 do redis.call('SET', i, string.rep('x', 100000), 'EX', 600) end" 0
    [[ $output == "OOM command not allowed when used memory > 'maxmemory'."*"sets no 'maxmemory-policy'"* ]]
    is 0 info evicted_keys
    is OK cli CONFIG SET maxmemory-policy allkeys-adaptive
    is OK cli CONFIG REWRITE
    stop_node
    start_node
    is allkeys-adaptive info maxmemory_policy
}

@test "relative paths begin at dir, which may be missing if there are none" {
    mkdir "$BATS_TEST_TMPDIR/data"
    start_node --dir "$BATS_TEST_TMPDIR/data" --pidfile pid
    is "$PID" cat "$BATS_TEST_TMPDIR/data/pid"
    stop_node
    start_node --dir "$BATS_TEST_TMPDIR/none"
    is PONG cli PING
    refused --dir "$BATS_TEST_TMPDIR/none" --pidfile pid
    [ "$status" -eq 1 ]
    [[ $output == *"cannot go to dir $BATS_TEST_TMPDIR/none, where pidfile begins"* ]]
}

# bats test_tags=extended
@test "bind accepts the default of redis, all IPv6 addresses, and a name with two addresses" {
    grep -qs '^0*1 ' /proc/net/if_inet6 || skip "there is no IPv6"
    start_node --bind '* -::*'
    is PONG cli PING
    is PONG redis-cli -h ::1 -p "$PORT" PING
    stop_node
    start_node --bind '127.0.0.1 ::*'
    is PONG redis-cli -h ::1 -p "$PORT" PING
    stop_node
    [ "$(id -u)" = 0 ] && unshare -m true || skip "only root can have an /etc/hosts of its own"
    printf '%s\n' "::1 here" "127.0.0.1 here" >"$BATS_TEST_TMPDIR/hosts"
    : >"$LOG" # otherwise the log of the last node would count
    unshare -m sh -c 'mount --bind "$1" /etc/hosts && shift && exec "$@"' - "$BATS_TEST_TMPDIR/hosts" \
        "$CORRAL_BIN/corrald" --bind here --port "$PORT" --memcache-port 0 --threads 1 3>&- >"$LOG" 2>&1 &
    STARTED+=($!)
    eventually grep -q event=ready "$LOG"
    is PONG cli PING
    is PONG redis-cli -h ::1 -p "$PORT" PING
}

@test "an address with a minus may be missing, but must not be in use" {
    start_node --bind '127.0.0.1 -192.0.2.77 -no.such.host.invalid'
    is 2 grep -c event=address_skipped "$LOG"
    refused --bind '-127.0.0.1' --port "$PORT" --memcache-port 0
    [ "$status" -eq 1 ]
    [[ $output == *"port $PORT on 127.0.0.1 is taken"* ]]
}
