# helper.bash - starts real nodes for the system tests, and sends them requests.
#
#   setup() { load helper; }
#   teardown() { stop_all; }
#   @test "..." { start_node --maxmemory 8mb; [ "$(cli SET a 1)" = OK ]; }
#
# Rules:
# (1) Everything listens on 127.0.0.1, on ports that no other test uses, or on a Unix socket in BATS_TEST_TMPDIR.
# (2) Each test stops the processes that it has started, by their ids.
# (3) No test sleeps and hopes. `eventually` repeats a check until it succeeds.
# (4) Load this file in setup, and not at the top of a file. Otherwise bats cannot tell in which line a test has failed.

bats_require_minimum_version 1.8.0
export CORRAL_ROOT=${CORRAL_ROOT:-$(cd "$BATS_TEST_DIRNAME/../.." && pwd)}
export CORRAL_BIN=${CORRAL_BIN:-$CORRAL_ROOT/bin}
[[ $CORRAL_BIN == /* ]] || CORRAL_BIN=$PWD/$CORRAL_BIN
PATH=$PATH:/usr/sbin:/sbin # for nft and others, which Debian leaves out of an ordinary user's PATH
export LC_ALL=C.UTF-8 LANGUAGE= # in other locales, awk may use a decimal comma, and tools translate their messages
# A sanitizer makes a node several times slower, so times in tests are longer, too.
case ${VARIANT:-} in
tsan) SLOW=8 ;;
asan | coverage) SLOW=3 ;;
*) SLOW=1 ;;
esac
PATIENCE_MS=${PATIENCE_MS:-$((60000 * SLOW))}
STARTED=() # process ids of nodes and of clients in the background

# To name the line of a failure, bats traces each command, which takes far longer than most commands. So only the
# functions that exist already are traced: those of the test's own file.
set +o functrace
declare -f -t $(compgen -A function)

# Nodes write some files to their working directory. setup_file has no BATS_TEST_TMPDIR.
if [ -n "${BATS_TEST_TMPDIR:-}" ]; then
    mkdir "$BATS_TEST_TMPDIR.cwd" && cd "$BATS_TEST_TMPDIR.cwd" || return
fi

# ---- waiting ----

# Starting a program takes more processor time than a node needs for a command. So these loops use only bash.

exec {SILENCE}<> <(:) # nothing ever arrives here

pause_ms() # MS
{
    local wait

    printf -v wait '%d.%03d' $(($1 / 1000)) $(($1 % 1000))
    read -r -t "$wait" -u "$SILENCE" wait || true
    # bats only notes SIGINT, so the test would go on waiting.
    [[ ! -v BATS_INTERRUPTED || -v BATS_TEARDOWN_STARTED ]] || exit 130
}

# eventually COMMAND...: repeats the command until it succeeds, at most for PATIENCE_MS without the time of the
# command itself. For more than one command, define a function.
eventually()
{
    local waited=0 wait=10

    while ! "$@" >/dev/null 2>&1; do
        if [ "$waited" -ge "$PATIENCE_MS" ]; then
            echo "never came true: $*" >&2
            return 1
        fi
        pause_ms "$wait"
        waited=$((waited + wait))
        wait=$((wait < 250 ? wait + 10 : 250))
    done
}

gone()
{
    ! kill -0 "$1" 2>/dev/null
}

is_stopped()
{
    local stat

    read -r stat 2>/dev/null <"/proc/$1/stat" && [[ ${stat##*) } == T* ]]
}

# On a busy machine, threads of a process may run for a while after its first thread has received the signal.
is_frozen()
{
    ! cat /proc/"$1"/task/*/status 2>/dev/null | grep '^State:' | grep -qv 'T (stopped)'
}

# freeze PID...: stops these processes until SIGCONT, and returns when none of their threads runs any more.
freeze()
{
    local pid

    kill -STOP "$@"
    for pid in "$@"; do
        eventually is_frozen "$pid"
    done
}

# show_threads PID: prints what a process that seems to hang is doing. Only root may attach gdb on some systems.
show_threads()
{
    ps -L -o pid,tid,stat,etime,time,wchan:24,comm -p "$1" || return 0
    timeout 60 gdb -p "$1" -batch -ex 'thread apply all backtrace 12' 2>/dev/null | grep -E '^(Thread|#)' || true
}

# ended PID: waits until a process has ended, and returns its exit code.
ended()
{
    eventually gone "$1" && wait "$1"
}

# ---- nodes ----

# Tests run at the same time, so each has its own range of ports. It belongs to a test as long as the test or one of
# its processes holds the lock. The system takes the ports of outgoing connections from a higher range, so these
# cannot be in the way.
PORTS_EACH=200

take_ports()
{
    local folder=${TMPDIR:-/tmp}/corral-ports.$UID range

    [ -d "$folder" ] || mkdir -p "$folder"
    while :; do
        range=$((RANDOM % 100))
        exec {PORTS_LOCK}>"$folder/$range"
        flock -n "$PORTS_LOCK" && break
        exec {PORTS_LOCK}>&-
    done
    FIRST_PORT=$((10240 + range * PORTS_EACH))
    find_lingering_ports
}

# The connections of an earlier test linger for a minute. If a node finds one on any of its ports, it assumes that it
# replaces another process, and refuses values that this one may have missed. So these ports do not count as free.
find_lingering_ports()
{
    LINGERING=$(ss -Htan "sport >= :$FIRST_PORT and sport < :$((FIRST_PORT + PORTS_EACH))")
}
take_ports

# free_port [N]: prints a free port, the first of N free ones in a row. No test gets a port twice. The tests of a file
# may share a range, and then each continues where the last one has stopped.
free_port()
{
    local given=$BATS_FILE_TMPDIR/ports.$FIRST_PORT n=${1:-1} end=$((FIRST_PORT + PORTS_EACH)) port rounds=0 next

    port=$FIRST_PORT
    [ ! -e "$given" ] || {
        mapfile -t next <"$given" # one for each call: see capture
        port=${next[-1]}
    }
    until [ $((port + n)) -le "$end" ] && are_free "$port" $((port + n - 1)); do
        port=$((port + 1))
        if [ $((port + n)) -gt "$end" ]; then
            port=$FIRST_PORT rounds=$((rounds + 1))
        fi
        if [ "$rounds" = 2 ]; then
            echo "there are no $n free ports in a row from $FIRST_PORT to $((end - 1))" >&2
            return 1
        fi
    done
    echo $((port + n)) >>"$given"
    echo "$port"
}

# choose_port NAME: sets this variable to a free port, unless it is set already.
choose_port()
{
    [ -n "${!1:-}" ] || {
        capture free_port
        printf -v "$1" %s "$CAPTURED"
    }
}

are_free() # FIRST LAST
{
    local port

    for ((port = $1; port <= $2; port++)); do
        [[ $LINGERING != *":$port "* ]] && ! : 2>/dev/null <>"/dev/tcp/127.0.0.1/$port" || return 1
    done
}

# The command behind which start_node, cli and memcache run their programs.
INSIDE=()

# Moves the node and its clients into a network namespace, for tests about other machines. $NET.1 is an address there
# that is not loopback. "${INSIDE[@]}" runs a command there. From then on, `at` is the function of cluster/net.bash.
# teardown must call net_down.
go_inside()
{
    load cluster/net
    net_needed
    net_up 1
    INSIDE=(ip netns exec "$TAG-1")
}

# start_node [options]: starts corrald on $PORT and $MC_PORT, and chooses these if they are empty. Sets $PID, and $LOG
# to the file with the log, which is printed if the test fails.
start_node()
{
    local tries

    for tries in 1 2 3; do
        choose_port PORT
        choose_port MC_PORT
        LOG=$BATS_TEST_TMPDIR/log.$PORT
        "${INSIDE[@]}" "$CORRAL_BIN/corrald" "${NODE_FILE[@]}" --port "$PORT" --memcache-port "$MC_PORT" --threads 1 --self-check yes \
            "$@" >>"$LOG" 2>&1 3>&- </dev/null &
        PID=$!
        STARTED+=("$PID")
        if eventually ready_or_gone "$PID" "$LOG" && ! gone "$PID"; then
            return 0
        fi
        # Another program may have taken the port in the meantime.
        grep -q 'is taken' "$LOG" || break
        PORT= MC_PORT=
    done
    cat "$LOG" >&2
    return 1
}

# The log may exist already, so the line must contain the process id.
ready_or_gone()
{
    local log

    gone "$1" || { IFS= read -r -d '' log <"$2" || [[ $log == *"event=ready pid=$1 "* ]]; }
}

# ---- clusters ----

# The nodes of a cluster, by number from 0: ports, process ids and logs.
PORTS=() MC_PORTS=() CLUSTER_PORTS=() LINK_PORTS=() CLIENT_PORTS=() PIDS=() LOGS=()

# cluster-lease-ms of the nodes. This is the default, except with a sanitizer.
LEASE_MS=$((SLOW == 1 ? 2000 : 6000))

# cluster-forward-timeout and cluster-hold-ms of the nodes. The second one is longer than its default, because a node
# on a busy machine may freeze for a second, and its keys must not miss then.
ANSWER_MS=2000 HOLD_MS=1500

# For tests that need the replies of other nodes. They wait for a frozen node, because otherwise a read would be a
# miss.
wait_for_nodes()
{
    ANSWER_MS=60000 HOLD_MS=60000
}

# start_member I [options]: starts node I with its own ports, which stay the same if it starts again. $SEEDS is its
# cluster-seeds.
start_member()
{
    local i=$1

    shift
    choose_port "CLUSTER_PORTS[$i]"
    choose_port "CLIENT_PORTS[$i]"
    choose_port "LINK_PORTS[$i]"
    PORT=${PORTS[i]:-} MC_PORT=${MC_PORTS[i]:-}
    start_node --cluster-enabled yes --cluster-port "${CLUSTER_PORTS[i]}" \
        --cluster-link-port "${LINK_PORTS[i]}" --cluster-client-port "${CLIENT_PORTS[i]}" \
        --cluster-config-file "$BATS_TEST_TMPDIR/state.$i" --cluster-seeds "${SEEDS:-}" \
        --cluster-lease-ms "$LEASE_MS" --cluster-forward-timeout "$ANSWER_MS" --cluster-hold-ms "$HOLD_MS" \
        "$@" || return 1
    PORTS[i]=$PORT MC_PORTS[i]=$MC_PORT PIDS[i]=$PID LOGS[i]=$LOG
}

# start_cluster N [options]: starts N nodes, and waits until they agree. PORT, PID and similar variables are those of
# the first node. `use I` changes them to another one.
start_cluster()
{
    local n=$1 i opens

    shift
    SEEDS=
    for ((i = 0; i < n; i++)); do
        CLUSTER_PORTS[i]=
        choose_port "CLUSTER_PORTS[$i]"
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    # A node that starts after this time has to wait until older leases have ended. So long leases get a larger margin.
    opens=$((${EPOCHREALTIME/[.,]/} / 1000 + n * 400 + LEASE_MS / 20))
    opens=${opens%???}.${opens: -3}
    for ((i = 0; i < n; i++)); do
        start_member "$i" --cluster-opens "$opens" "$@" || return 1
    done
    use 0
    eventually together "$n"
}

# Prints a line for each node that can answer, because the logs do not say what a cluster waits for.
show_members()
{
    local i

    for i in "${!PIDS[@]}"; do
        if gone "${PIDS[i]}" || is_stopped "${PIDS[i]}" || ! answer_from "${PORTS[i]}" INFO cluster; then
            continue
        fi
        echo "node $i:" $(grep -E '^cluster_(state|epoch|members_alive|granules_[a-z]+):' <<<"${SAID//$'\r'/}") \
            "nodes:$(nodes_at "$i" | sort | cksum)"
    done
}

use()
{
    PORT=${PORTS[$1]} MC_PORT=${MC_PORTS[$1]} PID=${PIDS[$1]} LOG=${LOGS[$1]}
}

# at I COMMAND...: sends a command to node I with redis-cli.
at()
{
    redis-cli -h 127.0.0.1 -p "${PORTS[$1]}" "${@:2}"
}

# only_at I COMMAND...: at cluster-client-port, where commands such as CLIENT, CONFIG SET and ACL concern only this node.
only_at()
{
    redis-cli -h 127.0.0.1 -p "${CLIENT_PORTS[$1]}" "${@:2}"
}

# info_at I FIELD: prints a field of INFO at node I.
info_at()
{
    answer_from "${PORTS[$1]}" INFO || return 0
    info_field "$2"
}

# holder_of KEY: prints the number of the node that has the key. The others return MOVED.
holder_of()
{
    local i CAPTURED

    for i in "${!CLIENT_PORTS[@]}"; do
        capture redis-cli -p "${CLIENT_PORTS[i]}" EXISTS "$1" || true
        [[ $CAPTURED != [01] ]] || { echo "$i" && return 0; }
    done
    return 1
}

# nodes_at I: prints CLUSTER NODES of node I, without the word "myself".
nodes_at()
{
    answer_from "${PORTS[$1]}" CLUSTER NODES || true
    printf %s "${SAID//myself,/}"
}

# split_lines TEXT: sets the array `lines`. mapfile would need a system call for each character.
split_lines()
{
    local - IFS=$'\n'

    set -f
    lines=($1)
}

# together N [I...]: these nodes (by default 0 to N-1) are the whole cluster, know each other, serve their shares, and
# have the same list of nodes. No slot will move before a node joins, leaves or fails.
together()
{
    local LC_ALL=C n=$1 all=({0..99}) first= held sum=0 i line lines

    shift
    [ $# -gt 0 ] || set -- "${all[@]:0:n}"
    for i in "$@"; do
        answer_from "${PORTS[$i]}" INFO cluster
        [[ $SAID == *$'\n'"cluster_members_alive:$n"$'\r'* && $SAID == *$'\n'cluster_state:ok$'\r'* &&
            $SAID == *$'\n'cluster_granules_moving:0$'\r'* ]] || return 1
        [[ $SAID =~ cluster_granules_held:([0-9]+) ]] && held=${BASH_REMATCH[1]}
        [ "$held" -gt 0 ] || return 1 # a new node first gets the list, and only then its share
        sum=$((sum + held))
    done
    [ "$sum" = 1024 ] || return 1
    for i in "$@"; do
        answer_from "${PORTS[$i]}" CLUSTER NODES || return 1
        SAID=${SAID//myself,/}
        first=${first:-$'\n'$SAID}
        split_lines "$SAID"
        [ "${#lines[@]}" = "$n" ] || return 1
        for line in "${lines[@]}"; do # the order may differ
            [[ $first == *$'\n'"$line"$'\n'* ]] || return 1
        done
    done
}

# stop_node [PID]: stops a node as an operator would, and returns its exit code.
stop_node()
{
    kill -TERM "${1:-$PID}" 2>/dev/null
    wait "${1:-$PID}"
}

# stop_at_once PID...: stops these nodes as an operator would, without waiting for one before the next.
stop_at_once()
{
    local pid

    kill -TERM "$@"
    for pid in "$@"; do
        ended "$pid"
    done
}

# do_not_wait [PID LOG]: sends a second signal to a stopping node. If two signals arrive together, they count as one.
# So this repeats the signal until the node has accepted it.
do_not_wait()
{
    eventually understands_again "${1:-$PID}" "${2:-$LOG}"
}

understands_again()
{
    kill -TERM "$1" 2>/dev/null || return 0
    grep -q 'event=stopping signal=15 again=1' "$2"
}

stop_all()
{
    local pid log

    if [ -z "${BATS_TEST_COMPLETED:-}" ]; then
        show_members >&2
        for log in "${LOGS[@]:-${LOG:-}}"; do
            [ ! -e "$log" ] || sed "s/^/log ${log##*/}: /" "$log" >&2
        done
    fi
    # At the end, no node is left to which the others could hand their keys. The second signal tells them not to wait.
    if [ ${#PIDS[@]} != 0 ] && kill -TERM "${PIDS[@]}" 2>/dev/null; then
        pause_ms 100
    fi
    for pid in "${STARTED[@]}"; do
        kill -TERM "$pid" 2>/dev/null || continue
        # A failed test may leave a process frozen. Others must not get SIGCONT: if it arrives while LeakSanitizer
        # stops the threads of an ending process, that process hangs.
        if is_stopped "$pid"; then kill -CONT "$pid" 2>/dev/null || true; fi
        eventually gone "$pid" && continue
        show_threads "$pid" >&2
        kill -KILL "$pid" 2>/dev/null
    done
    return 0
}

# stop_restarted: the same after `corral restart`. A restarted node is not a child of the test, so INFO tells its id.
stop_restarted()
{
    local i

    for i in "${!PORTS[@]}"; do
        STARTED+=($(info_at "$i" process_id))
    done
    stop_all
}

# refused [options]: sets $output and $status for a node that should not start. $status is 124 if it starts.
refused()
{
    run timeout 60 "$CORRAL_BIN/corrald" "$@" 3>&-
}

# ---- clients ----

# lines FD N: prints the next N lines from this connection, without CR.
lines()
{
    local line i

    for ((i = 0; i < $2; i++)); do
        IFS= read -r -t 60 -u "$1" line || return 1
        echo "${line%$'\r'}"
    done
}

# Prints a request in the format of redis clients.
resp()
{
    local word

    printf '*%d\r\n' $#
    for word; do
        printf '$%d\r\n%s\r\n' "${#word}" "$word"
    done
}

# answer_from PORT COMMAND...: sets SAID to the reply of a command that returns a text. The command must not need
# quotes. `read -t` needs a system call for each character, so it only reads the length.
answer_from()
{
    local LC_ALL=C node length

    SAID=
    { exec {node}<>"/dev/tcp/127.0.0.1/$1"; } 2>/dev/null || return 1
    [ -z "${REDISCLI_AUTH:-}" ] || {
        printf '*2\r\n$4\r\nAUTH\r\n$%d\r\n%s\r\n' "${#REDISCLI_AUTH}" "$REDISCLI_AUTH" >&"$node"
        read -r -t 60 -u "$node" length
    }
    printf '%s\r\n' "${*:2}" >&"$node"
    read -r -t 60 -u "$node" length
    [[ $length != '$'[0-9]* ]] || IFS= read -r -u "$node" -N "${length//[!0-9]/}" SAID
    exec {node}>&-
    [ -n "$SAID" ]
}

# redis-cli -p PORT COMMAND...: prints what the program redis-cli would print, but does not start it, because this
# takes a hundred times as long as the command. The program runs only for other options, and for commands with more
# than one reply. With -x, the last word is read from standard input, which must be a file. The program would read it
# a kilobyte at a time.
redis-cli()
{
    local LC_ALL=C host=127.0.0.1 port=6379 node word database= request size= all=("$@")

    while [[ ${1:-} == -[hnp] ]]; do
        case $1 in
        -h) host=$2 ;;
        -n) database=$2 ;;
        -p) port=$2 ;;
        esac
        shift 2
    done
    if [[ ${1:-} == -x && -f /dev/stdin ]]; then
        size=$(stat -L -c %s /dev/stdin)
        shift
    fi
    if [[ $# = 0 || $1 == -* || -n ${REDISCLI_AUTH:-} || ${1^^} == @(DUMP|HELLO|KEYS|MONITOR|SCAN|SHUTDOWN|*SUBSCRIBE) ]]; then
        command redis-cli "${all[@]}"
        return
    fi
    { exec {node}<>"/dev/tcp/$host/$port"; } 2>/dev/null || {
        echo "Could not connect to Redis at $host:$port: Connection refused" >&2
        return 1
    }
    request="*$((${size:+1} + $#))"$'\r\n'
    for word; do
        request+="\$${#word}"$'\r\n'"$word"$'\r\n'
    done
    [ -z "$database" ] || request="SELECT $database"$'\r\n'"$request"
    printf %s "$request" >&"$node"
    [ -z "$size" ] || {
        printf '$%d\r\n' "$size" && cat && printf '\r\n'
    } >&"$node"
    { [ -z "$database" ] || read -r -u "$node" word; } && print_answer "$node" || {
        exec {node}>&-
        echo "Error: Server closed the connection" >&2
        return 1
    }
    exec {node}>&-
    echo
}

# print_answer FD: prints the next reply from this connection, without a line end.
print_answer()
{
    local line i

    IFS= read -r -u "$1" line || return 1
    line=${line%$'\r'}
    case $line in
    '$-1' | '*-1' | '*0') ;;
    '$'*)
        if [ "${line:1}" -le 65536 ]; then
            IFS= read -r -u "$1" -N "${line:1}" i || return
            printf %s "$i"
        else
            head -c "${line:1}" <&"$1"
        fi
        IFS= read -r -u "$1" line
        ;;
    '*'*)
        for ((i = 0; i < ${line:1}; i++)); do
            [ "$i" = 0 ] || echo
            print_answer "$1" || return 1
        done
        ;;
    -*) echo "${line:1}" ;;
    *) printf %s "${line:1}" ;;
    esac
}

# info_field FIELD: prints this field of the last INFO.
info_field()
{
    [[ ! $SAID =~ $'\n'"$1":([^$'\r\n']*) ]] || echo "${BASH_REMATCH[1]}"
}

cli()
{
    "${INSIDE[@]}" redis-cli -h 127.0.0.1 -p "$PORT" "$@"
}

# memcache LINE...: sends the lines and quit, and prints the replies without CR.
memcache()
{
    if [ ${#INSIDE[@]} -gt 0 ]; then
        printf '%s\r\n' "$@" quit | "${INSIDE[@]}" nc -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r'
    else
        exchange "$MC_PORT" "$@" quit
    fi
}

mc_at() # I LINE...: the same at node I
{
    exchange "${MC_PORTS[$1]}" "${@:2}" quit
}

# inline LINE...: the same at the redis port, with inline commands.
inline()
{
    exchange "$PORT" "$@" QUIT
}

# exchange PORT LINE...: sends the lines and prints the replies. The last line must end the connection.
exchange()
{
    local LC_ALL=C node answers

    { exec {node}<>"/dev/tcp/127.0.0.1/$1"; } 2>/dev/null || return 1
    printf '%s\r\n' "${@:2}" >&"$node"
    # Most replies arrive at once. tr reads the rest of a long one, because bash would take minutes.
    IFS= read -r -u "$node" -N 65536 answers || true
    printf %s "${answers//$'\r'/}"
    [ "${#answers}" -lt 65536 ] || tr -d '\r' <&"$node"
    exec {node}>&-
}

corral()
{
    "$CORRAL_BIN/corral" -p "$PORT" "$@"
}

load_with()
{
    "$CORRAL_BIN/corral-load" --port "$PORT" "$@"
}

# info FIELD: prints a field of INFO.
info()
{
    if [ ${#INSIDE[@]} -gt 0 ]; then
        SAID=$(cli INFO)
    else
        answer_from "$PORT" INFO || return 0
    fi
    info_field "$1"
}

rss_kb()
{
    awk '/^VmRSS:/ { print $2 }' "/proc/$PID/status"
}

is_empty()
{
    [ "$(cli DBSIZE)" = 0 ]
}

# capture COMMAND...: sets CAPTURED to the output of the command. $() would start a process, which takes longer than
# most requests. Each call has a new file, because ext4 writes a file to the disk at once if it was truncated before.
CAPTURES=0
capture()
{
    local file=$BATS_FILE_TMPDIR/captured.$BASHPID.$((CAPTURES += 1)) result=0

    "$@" >"$file" || result=$?
    IFS= read -r -d '' CAPTURED <"$file" || true
    while [[ $CAPTURED == *$'\n' ]]; do
        CAPTURED=${CAPTURED%$'\n'}
    done
    return "$result"
}

# is WANT COMMAND...: checks that the command prints WANT.
is()
{
    local CAPTURED

    capture "${@:2}"
    [ "$CAPTURED" = "$1" ] || {
        printf '%s\n  wanted: %s\n  got:    %s\n' "${*:2}" "$1" "$CAPTURED" >&2
        return 1
    }
}

needs()
{
    type -P "$1" >/dev/null || skip "$1 is not installed"
}

# For tests that expect the very replies of redis-server. tests/unit/support/reference.c names the same versions.
needs_known_redis()
{
    needs redis-server
    [[ ${ANY_REFERENCE:-} = yes || $(redis-server --version) =~ ^Redis\ server\ v=(7|8\.[0-8])\. ]] ||
        skip "the replies of this redis-server are not known; set ANY_REFERENCE=yes to compare them"
}

# For tests of http-port. Sets $HTTP_PORT to a free port.
needs_web()
{
    needs curl
    HTTP_PORT=$(free_port)
}

# browser [--once] TEXT...: opens the status page, and waits until it has all these texts. See web/browser.py.
browser()
{
    needs chromium
    python3 "$BATS_TEST_DIRNAME/web/browser.py" "http://127.0.0.1:$HTTP_PORT/" "$@"
}

# not COMMAND...: fails if the command succeeds. A plain `!` would not end the test.
not()
{
    ! "$@"
}

# Returns true if the node has a sanitizer, whose memory does not count for maxmemory.
sanitized()
{
    grep -q -e __asan_init -e __tsan_init "$CORRAL_BIN/corrald"
}

# Readers that come in the first tenth of a load are a burst, and none of them reloads the key. Call load_begins before
# the first miss. When all readers wait, outlast_burst lets the load take long enough, however slow the machine is.
load_begins() { LOAD_BEGAN_US=${EPOCHREALTIME/[.,]/}; }
outlast_burst() { sleep "$(((${EPOCHREALTIME/[.,]/} - LOAD_BEGAN_US) * 9))e-6"; }
