#!/usr/bin/env bats
# Clients that try to harm the node or its other clients, or do so by mistake. CORRAL_TEST_CLIENTS sets the size of a
# crowd (200).

setup()
{
    load helper
    crowd=${CORRAL_TEST_CLIENTS:-200}
}
teardown()
{
    stop_all
    [ -z "${TAG:-}" ] || net_down
}

counts()
{
    [ "$(info "$1")" -ge "$2" ]
}

# Sends the beginning of a request, and keeps the connection open until the process is killed.
announce()
{
    (printf '%s' "$1"; exec sleep 60) 3>&- | nc 127.0.0.1 "$2" >/dev/null 2>&1 3>&- &
    STARTED+=("$!")
}

# bats test_tags=extended
@test "protected-mode refuses clients of other machines until there is a password" {
    go_inside
    local ip=$NET.1
    start_node --bind "127.0.0.1 $ip" --unixsocket "$BATS_TEST_TMPDIR/s"
    [[ $("${INSIDE[@]}" nc -w 60 "$ip" "$PORT" </dev/null) == "-DENIED "*"protected mode"*requirepass* ]]
    [[ $("${INSIDE[@]}" nc -w 60 "$ip" "$MC_PORT" </dev/null) == "ERROR protected mode"* ]]
    is 2 info protected_mode_rejected
    # memcache-auth-file opens the memcached port, but not the redis port.
    echo alice:secret >"$BATS_TEST_TMPDIR/auth"
    is OK redis-cli -s "$BATS_TEST_TMPDIR/s" CONFIG SET memcache-auth-file "$BATS_TEST_TMPDIR/auth"
    is $'STORED\r' eval "printf 'set x 0 0 12\r\nalice secret\r\nquit\r\n' | ${INSIDE[*]} nc -w 60 $ip $MC_PORT"
    [[ $("${INSIDE[@]}" nc -w 60 "$ip" "$PORT" </dev/null) == "-DENIED "* ]]
    is "" sed -n "/event=open_to_all/p" "$LOG"
    is OK cli CONFIG SET protected-mode no
    grep "event=open_to_all addr=$ip:$PORT protocol=resp" "$LOG"
    is 1 grep -c event=open_to_all "$LOG"
    is PONG "${INSIDE[@]}" redis-cli -h "$ip" -p "$PORT" PING
    is OK cli CONFIG SET protected-mode yes requirepass secret
    is PONG "${INSIDE[@]}" redis-cli --no-auth-warning -a secret -h "$ip" -p "$PORT" PING
}

@test "maxclients-per-address leaves room for other addresses, and a closed connection makes room again" {
    start_node --maxclients-per-address 2 --unixsocket "$BATS_TEST_TMPDIR/s"
    exec 5<>"/dev/tcp/127.0.0.1/$PORT" 6<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf 'PING\r\n' >&5
    is $'+PONG\r' head -n 1 <&5
    printf 'mn\r\n' >&6
    is $'MN\r' head -n 1 <&6
    [[ $(nc -w 60 127.0.0.1 "$PORT" </dev/null) == "-ERR max number of clients per address reached"* ]]
    [[ $(nc -w 60 127.0.0.1 "$MC_PORT" </dev/null) == "ERROR Too many open connections from this address"* ]]
    is PONG redis-cli -s "$BATS_TEST_TMPDIR/s" PING
    is PONG redis-cli -h 127.0.0.2 -p "$PORT" PING || true # another address, if this machine has it
    exec 5>&- 6>&-
    eventually one_client_left # otherwise the next connection would be refused, too
    is PONG cli PING
    is 2 info address_limit_rejected
}

# The only connection left is the one that asks, over the Unix socket.
one_client_left()
{
    redis-cli -s "$BATS_TEST_TMPDIR/s" INFO clients | tr -d '\r' | grep -qx connected_clients:1
}

@test "if no file descriptor is free, clients get an error, and the node does not use processor time in a loop" {
    needs prlimit
    start_node
    local last
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'PING\r\n' >&5
    is $'+PONG\r' head -n 1 <&5
    last=$(ls "/proc/$PID/fd" | sort -n | awk '$1 == NR - 1' | tail -n 1) # inherited descriptors may lie beyond a gap
    prlimit --pid "$PID" --nofile=$((last + 1)):
    is "-ERR max number of clients reached" turned_away "$PORT"
    is "ERROR Too many open connections" turned_away "$MC_PORT"
    grep -q 'event=accept_failed' "$LOG"
    prlimit --pid "$PID" --nofile=1000:
    is PONG cli PING
    is 2 info no_file_rejected
    exec 5>&-
}

turned_away()
{
    nc -w 60 127.0.0.1 "$1" </dev/null | tr -d '\r'
}

@test "client-request-timeout closes a connection whose request is never finished" {
    start_node
    exec 5<>"/dev/tcp/127.0.0.1/$PORT" 6<>"/dev/tcp/127.0.0.1/$MC_PORT"
    # Connection 7 is idle. The first one sends a byte from time to time. Connection 8 waits, but its request has
    # arrived completely, though in two parts.
    exec 7<>"/dev/tcp/127.0.0.1/$PORT" 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'BLPOP que' >&8
    eventually eval '[ "$(info client_memory)" -gt 0 ]'
    printf 'ue 0\r\n' >&8
    eventually is 1 info total_blocking_keys
    is OK cli CONFIG SET client-request-timeout 1
    printf '*2\r\n$4\r\nEC' >&5
    printf 'set a 0 0 10\r\n01' >&6
    for _ in 1 2 3; do
        sleep 0.3
        (printf 'H' >&5) 2>/dev/null || true # the node may have closed the connection, and then printf is killed
    done
    eventually counts client_request_timeout_closed 2
    is "" timeout 60 cat <&6
    grep -q 'event=client_request_timeout .*waiting_for=request' "$LOG"
    printf 'PING\r\n' >&7
    is $'+PONG\r' head -n 1 <&7
    is 1 cli RPUSH queue element
    is $'*2\r' head -n 1 <&8
    is 2 info client_request_timeout_closed
    exec 5>&- 6>&- 7>&- 8>&-
}

@test "client-request-timeout closes a connection that leaves its replies unread" {
    start_node
    head -c 1000000 /dev/zero | tr '\0' x | cli -x SET big >/dev/null
    is OK cli CONFIG SET client-request-timeout 1
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    (printf 'GET big\r\n%.0s' $(seq 20) >&5) || true # the node may close the connection before the last request
    eventually counts client_request_timeout_closed 1
    grep -q 'event=client_request_timeout .*waiting_for=replies' "$LOG"
    exec 5>&-
    is PONG cli PING
}

@test "a value over max-item-size is refused as soon as its length is known, and takes no memory" {
    start_node --maxmemory 64mb --max-item-size 1mb
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$400000000\r\n' >&5
    is $'-ERR string exceeds maximum allowed size (max-item-size)\r' head -n 1 <&5
    head -c 400000000 /dev/zero >&5
    printf '\r\nPING\r\n' >&5
    is $'+PONG\r' head -n 1 <&5
    [ "$(info used_memory_peak)" -lt $(($(info used_memory_startup) + 20000000)) ]
    sanitized || [ "$(rss_kb)" -lt 60000 ]
    is 1 info too_large
    exec 5>&-
}

@test "a value that does not fit into memory is refused as soon as its length is known" {
    start_node --maxmemory 32mb
    is OK cli SET keep v
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf '*3\r\n$3\r\nSET\r\n$4\r\nkeep\r\n$30000000\r\n' >&5
    is "-OOM command not allowed when used memory > 'maxmemory'."$'\r' head -n 1 <&5
    is v cli GET keep
    is 1 info oom_refused
    exec 5>&-
}

@test "maxmemory-clients closes the connections that use most memory, and evicts no items" {
    start_node --maxmemory 64mb --maxmemory-clients 10mb
    load_with --keys 20000 --value-size 1000 --preload --seconds 0 >/dev/null
    is 20000 cli DBSIZE
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf '*2\r\n$4\r\nECHO\r\n$30000\r\n' >&5
    head -c 10000 /dev/zero | tr '\0' x >&5
    head -c 2000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/part"
    for _ in $(seq 12); do
        { printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$3000000\r\n'; cat "$BATS_TEST_TMPDIR/part"; exec sleep 60; } 3>&- 5>&- |
            nc 127.0.0.1 "$PORT" >/dev/null 2>&1 3>&- 5>&- &
        STARTED+=("$!")
    done
    eventually refused_or_evicted 5
    eventually clients_within
    is 20000 cli DBSIZE
    head -c 20000 /dev/zero | tr '\0' x >&5
    printf '\r\n' >&5
    is $'$30000\r' head -n 1 <&5
    exec 5>&-
}

# The node checks this limit from time to time, and some clients may still be sending.
clients_within()
{
    [ "$(info client_memory)" -le "$(info client_memory_max)" ]
}

@test "CLIENT NO-EVICT protects a connection, even if it uses the most memory" {
    start_node --maxmemory 64mb --maxmemory-clients 10mb
    head -c 4000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/part"
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'CLIENT NO-EVICT ON\r\n' >&5
    is $'+OK\r' head -n 1 <&5
    { printf '*2\r\n$4\r\nECHO\r\n$8000000\r\n'; cat "$BATS_TEST_TMPDIR/part"; } >&5
    for _ in 1 2 3 4; do
        { printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$3000000\r\n'; head -c 2000000 "$BATS_TEST_TMPDIR/part"; exec sleep 60; } 3>&- 5>&- |
            nc 127.0.0.1 "$PORT" >/dev/null 2>&1 3>&- 5>&- &
        STARTED+=("$!")
    done
    eventually refused_or_evicted 2
    cat "$BATS_TEST_TMPDIR/part" >&5
    printf '\r\n' >&5
    is $'$8000000\r' head -n 1 <&5
    exec 5>&-
}

# Some requests are refused when they send the length of their value. The connections of others are closed later.
refused_or_evicted()
{
    [ $(($(info oom_refused) + $(info evicted_clients))) -ge "$1" ]
}

@test "a reply over client-output-buffer-limit closes only its own connection" {
    start_node --maxmemory 64mb --client-output-buffer-limit 2mb
    head -c 50000 /dev/zero | tr '\0' x | cli -x SET k >/dev/null
    { printf '*1001\r\n$4\r\nMGET\r\n'; printf '$1\r\nk\r\n%.0s' $(seq 1000); } >"$BATS_TEST_TMPDIR/mget"
    is 50010007 answer_bytes mget # MGET sends its reply in pieces, while the client reads
    is 0 info client_output_limit_closed
    # The reply to a transaction is sent as a whole, so it is too long.
    { printf 'MULTI\r\n'; cat "$BATS_TEST_TMPDIR/mget"; printf 'EXEC\r\n'; } >"$BATS_TEST_TMPDIR/exec"
    is 0 answer_bytes exec
    is 1 info client_output_limit_closed
    # Other clients of the same worker are not affected.
    is PONG cli PING
    is 50000 cli STRLEN k
    sanitized || [ "$(rss_kb)" -lt 60000 ]
}

answer_bytes()
{
    nc -N -w 60 127.0.0.1 "$PORT" <"$BATS_TEST_TMPDIR/$1" | wc -c
}

@test "an HTTP request closes its connection, and its body is not executed" {
    start_node
    is "" post "$PORT"
    is "" post "$MC_PORT"
    is 0 cli DBSIZE
    is 1 info cross_protocol_closed
    grep -q 'event=http_request' "$LOG"
}

post()
{
    printf 'POST / HTTP/1.1\r\nHost: x\r\n\r\nSET k v\r\nset k 0 0 1\r\nv\r\n' | nc -N -w 60 127.0.0.1 "$1"
}

@test "ten thousand requests and a thousand errors are answered in order" {
    start_node
    { seq 10000 | sed 's/.*/ECHO &\r/'; printf 'QUIT\r\n'; } | nc -w 60 127.0.0.1 "$PORT" |
        tr -d '\r' | grep -v '^[$+]' >"$BATS_TEST_TMPDIR/got"
    seq 10000 | cmp - "$BATS_TEST_TMPDIR/got"
    { seq 1000 | sed 's/.*/NOSUCH &\r/'; printf 'QUIT\r\n'; } | nc -w 60 127.0.0.1 "$PORT" |
        grep -c "^-ERR unknown command 'NOSUCH', with args beginning with: '" >"$BATS_TEST_TMPDIR/errors"
    is 1000 cat "$BATS_TEST_TMPDIR/errors"
    { seq 1000 | sed 's/.*/nosuch &\r/'; printf 'quit\r\n'; } | nc -w 60 127.0.0.1 "$MC_PORT" |
        grep -c '^ERROR' >"$BATS_TEST_TMPDIR/errors"
    is 1000 cat "$BATS_TEST_TMPDIR/errors"
}

@test "a client that closes its sending half still gets its replies" {
    start_node
    { seq 2000 | sed 's/.*/PING\r/'; } | nc -N -w 60 127.0.0.1 "$PORT" | grep -c PONG >"$BATS_TEST_TMPDIR/n"
    is 2000 cat "$BATS_TEST_TMPDIR/n"
}

@test "many unfinished requests do not disturb other clients, and leave nothing behind" {
    start_node --maxmemory 64mb --maxclients $((crowd + 50))
    is OK cli SET k v
    for _ in $(seq "$crowd"); do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        (printf '*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$100000\r\nbegun' >&"$fd") || true # the node may close the connection before the end
        fds+=("$fd")
    done
    eventually crowd_is_there
    is v cli GET k
    for fd in "${fds[@]}"; do
        exec {fd}>&-
    done
    eventually nothing_held
    is v cli GET k
}

# Together, these requests may need more than maxmemory-clients, so some connections are closed at once.
crowd_is_there()
{
    [ $(($(info connected_clients) + $(info evicted_clients))) -gt "$crowd" ]
}

nothing_held()
{
    [ "$(info client_memory)" -lt 1000 ] && [ "$(info connected_clients)" -le 2 ]
}

# long_request COUNT FORMAT WORD...: prints a request with these words, and then two more words for each number up to
# COUNT, written by FORMAT.
long_request()
{
    local count=$1 format=$2

    shift 2
    printf '*%d\r\n' $(($# + 2 * count))
    printf '%s\n' "$@" | awk '{ printf "$%d\r\n%s\r\n", length($0), $0 }'
    seq "$count" | awk -v format="$format" \
        '{ split(sprintf(format, $1, $1), w, " "); for (i = 1; i <= 2; i++) printf "$%d\r\n%s\r\n", length(w[i]), w[i] }'
}

# Prints the processor time of the node in hundredths of a second. Other programs do not affect it.
worked()
{
    awk '{ print $14 + $15 }' "/proc/$PID/stat"
}

# Sends such a request and prints the reply. It may take two seconds of processor time, or twenty with a sanitizer.
answer_at_once()
{
    local before answer

    long_request "$@" >"$BATS_TEST_TMPDIR/request"
    before=$(worked)
    answer=$(timeout 300 nc -N 127.0.0.1 "$PORT" <"$BATS_TEST_TMPDIR/request" | head -c 300 | tr -d '\r')
    [ $(($(worked) - before)) -le $(sanitized && echo 2000 || echo 200) ] || printf 'it took long: '
    printf '%s\n' "$answer"
}

# bats test_tags=extended
@test "the node does not compare each of a hundred thousand words with all others" {
    start_node --client-watch-limit 1000000 --watch-limit 1000000 --tracking-max-prefixes 200000
    is +OK answer_at_once 100000 'watched:%d watched:%d' WATCH
    is +OK answer_at_once 100000 'PREFIX prefix:%06d' CLIENT TRACKING ON BCAST
    [[ $(answer_at_once 100000 'PREFIX x%d' CLIENT TRACKING ON BCAST) == "-ERR Prefix '"*" overlaps with another provided prefix"* ]]
    is '$0' answer_at_once 100000 '1%07d 2%d' CLIENT LIST ID
    is OK cli CONFIG SET tracking-max-prefixes 10
    [[ $(answer_at_once 100000 'PREFIX x%d' CLIENT TRACKING ON BCAST) == "-ERR too many prefixes"* ]]
    is 1 info subscriptions_refused
    is 0 info tracking_table_bytes
}

@test "random bytes close their own connection, and do nothing else" {
    start_node
    is OK cli SET k v
    for size in 1 10 1000 100000; do
        head -c "$size" /dev/urandom | nc -N -w 60 127.0.0.1 "$PORT" >/dev/null || true
        head -c "$size" /dev/urandom | nc -N -w 60 127.0.0.1 "$MC_PORT" >/dev/null || true
    done
    head -c 100000 /dev/zero | nc -N -w 60 127.0.0.1 "$PORT" >/dev/null || true
    head -c 100000 /dev/zero | nc -N -w 60 127.0.0.1 "$MC_PORT" >/dev/null || true
    printf '*1000000\r\n' | nc -N -w 60 127.0.0.1 "$PORT" >/dev/null || true
    is v cli GET k
}

@test "a value that the node has accepted is not refused later because of its own size" {
    start_node --maxmemory 64mb --maxmemory-clients 16mb
    head -c 12000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/big"
    # The limits are checked again while the value arrives, because it is slow.
    { printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$12000000\r\n'; head -c 10000000 "$BATS_TEST_TMPDIR/big"; sleep 0.5
      tail -c 2000000 "$BATS_TEST_TMPDIR/big"; printf '\r\n'; } | nc -N -w 60 127.0.0.1 "$PORT" >"$BATS_TEST_TMPDIR/answer"
    is $'+OK\r' cat "$BATS_TEST_TMPDIR/answer"
    is 12000000 cli STRLEN k
}
