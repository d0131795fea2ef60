#!/usr/bin/env bats
# Passwords, and limits on clients and requests.

setup() { load helper; }
teardown() { stop_all; }

# Prints what the memcached port replies to these lines, without a login.
stranger()
{
    printf '%s\r\n' "$@" | nc -N -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r'
}

@test "with requirepass, redis clients need the password" {
    start_node --requirepass secret
    is "NOAUTH Authentication required." cli GET k
    [[ $(cli --no-auth-warning -a wrong GET k 2>&1) == *WRONGPASS* ]]
    is OK cli --no-auth-warning -a secret SET k v
    is v cli --no-auth-warning -a secret GET k
    is 1 auth_failures
    grep 'warning event=auth_failed addr=127.0.0.1:[0-9]* protocol=resp user="default" tries=1$' "$LOG"
    for _ in {2..120}; do echo 'AUTH "x\" y=" wrong'; done | cli >/dev/null
    is 3 grep -c -F 'user="x\" y=" tries=1' "$LOG"
    grep -q -F 'user="x\" y=" tries=100' "$LOG"
    run corral status
    [ "$status" -eq 1 ]
    [[ $output == *NOAUTH*"-a"* ]]
    is PONG corral -a secret ping
    CORRAL_PASSWORD=secret is PONG corral ping
    CORRAL_PASSWORD=secret load_with --requests 100 --keys 100 >/dev/null
}

auth_failures()
{
    cli --no-auth-warning -a secret INFO stats | tr -d '\r' | sed -n 's/^auth_failures://p'
}

@test "with requirepass, memcached clients need the password" {
    start_node --requirepass secret
    is "CLIENT_ERROR unauthenticated" stranger "get k"
    is "CLIENT_ERROR authentication failure" stranger "set auth 0 0 10" "user wrong"
    is $'STORED\nSTORED\nVALUE k 0 1\nv\nEND' memcache "set auth 0 0 11" "user secret" "set k 0 0 1" v "get k"
    is 1 auth_failures
    grep 'event=auth_failed addr=127.0.0.1:[0-9]* protocol=memcached user="user"' "$LOG"
}

@test "a password that is set by CONFIG SET applies to new connections" {
    start_node
    is OK cli CONFIG SET requirepass secret
    is "NOAUTH Authentication required." cli GET k
    is OK cli --no-auth-warning -a secret CONFIG SET requirepass ""
    is "" cli GET k
}

clients_are()
{
    [ "$("$CORRAL_BIN/corral" -s "$BATS_TEST_TMPDIR/s" info clients | tr -d '\r' |
        sed -n 's/^connected_clients://p')" = "$1" ]
}

@test "clients beyond maxclients get an error, and a closed connection makes room again" {
    start_node --maxclients 3 --unixsocket "$BATS_TEST_TMPDIR/s"
    exec 5<>"/dev/tcp/127.0.0.1/$PORT" 6<>"/dev/tcp/127.0.0.1/$MC_PORT"
    eventually clients_are 3 # including the connection that asks
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'PING\r\n' >&7
    is $'+PONG\r' head -n 1 <&7
    is "-ERR max number of clients reached" turned_away "$PORT"
    is "ERROR Too many open connections" turned_away "$MC_PORT"
    is PONG redis-cli -s "$BATS_TEST_TMPDIR/s" PING # the operator can still find out why
    corral ping
    exec 5>&- 6>&- 7>&-
    eventually is PONG cli PING
    [ "$(info rejected_connections)" -ge 2 ]
    [ "$(info connected_clients)" -le 3 ]
}

turned_away()
{
    nc -w 60 127.0.0.1 "$1" </dev/null | tr -d '\r'
}

counts()
{
    [ "$(info "$1")" -ge "$2" ]
}

@test "a client that does not read its replies is closed at client-output-buffer-limit" {
    start_node --client-output-buffer-limit 1mb
    head -c 1000000 /dev/zero | tr '\0' x | cli -x SET big >/dev/null
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    # The node may close the connection before the last request, and then printf is killed.
    (printf 'GET big\r\n%.0s' $(seq 40) >&5) 2>/dev/null || true
    eventually counts client_output_limit_closed 1
    exec 5>&-
    grep -q 'event=client_output_limit ' "$LOG"
    is PONG cli PING
}

@test "MGET of large values is sent in pieces, so it may be longer than client-output-buffer-limit" {
    start_node --client-output-buffer-limit 4mb
    head -c 1000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/value"
    for key in {1..20}; do
        cli -x SET "$key" <"$BATS_TEST_TMPDIR/value" >/dev/null
    done
    is 20000020 eval 'cli MGET {1..20} | wc -c'
    is 20000000 eval '{ printf "get %s\r\nquit\r\n" "$(echo {1..20})"; } | nc -w 60 127.0.0.1 "$MC_PORT" | tr -cd x | wc -c'
    is 0 info client_output_limit_closed
}

@test "an unfinished request beyond client-query-buffer-limit closes its connection" {
    start_node --client-query-buffer-limit 1mb
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5000000\r\n' >&5
    head -c 2000000 /dev/zero >&5 2>/dev/null || true
    eventually counts client_query_limit_closed 1
    exec 5>&-
    is PONG cli PING
}

@test "an idle connection is closed after timeout seconds" {
    start_node --timeout 1
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    is "" timeout 60 cat <&5
    exec 5>&-
    is 1 info client_idle_closed
}

@test "the name of a client may have 512 bytes" {
    start_node
    longest=$(printf '%0512d' 0)
    is OK cli CLIENT SETNAME "$longest"
    is "ERR Client names cannot be longer than 512 bytes." cli CLIENT SETNAME "${longest}0"
    is "ERR Client names cannot be longer than 512 bytes." cli HELLO 2 SETNAME "${longest}0"
    is OK cli CLIENT SETINFO lib-name "$longest"
    is "ERR lib-ver cannot be longer than 512 bytes." cli CLIENT SETINFO lib-ver "${longest}0"
    is PONG cli PING
}

@test "a key may have 32767 bytes for redis clients and 250 for memcached clients" {
    start_node
    longest=$(printf '%032767d' 0)
    is OK cli SET "$longest" v
    is v cli GET "$longest"
    [[ $(cli SET "${longest}0" v) == ERR* ]]
    is STORED memcache "set $(printf '%0250d' 0) 0 0 1" v
    [[ $(stranger "get $(printf '%0251d' 0)") == CLIENT_ERROR* ]]
    is 2 cli DBSIZE
}

@test "a collection with the longest key can grow and shrink" {
    local key member i

    start_node --maxmemory 64mb
    member=$(printf '%0100d' 0)
    key=$(printf '%032766d' 0)
    for i in {1..40}; do
        printf '%s\n' "RPUSH l$key $member$i" "HSET h$key $i $member" "SADD s$key $member$i" "ZADD z$key $i $member$i" \
            "XADD x$key $i job $member"
    done | cli >/dev/null
    is $'40\n40\n40\n40\n40' cli <<<"LLEN l$key"$'\n'"HLEN h$key"$'\n'"SCARD s$key"$'\n'"ZCARD z$key"$'\n'"XLEN x$key"
    is OK cli LTRIM "l$key" -1 -1
    is 2 cli RPUSH "l$key" last
    is "${member}40"$'\nlast' cli LRANGE "l$key" 0 -1
}

# Sends the beginning of a request, and keeps the connection open until the process is killed.
announce()
{
    (printf '%s' "$1"; exec sleep 60) 3>&- | nc 127.0.0.1 "$2" >/dev/null 2>&1 3>&- &
    STARTED+=("$!")
}

big_buffer_seen()
{
    [ "$(cli CLIENT LIST | grep -c 'qbuf=[1-9]')" -ge 1 ]
}

@test "a request that announces a large value evicts no items" {
    start_node --maxmemory 64mb
    "$CORRAL_BIN/corral-load" --port "$PORT" --keys 30000 --value-size 1000 --preload --seconds 0 >/dev/null
    is 30000 cli DBSIZE
    announce $'*3\r\n$3\r\nSET\r\n$1\r\na\r\n$30000000\r\nx' "$PORT"
    eventually big_buffer_seen
    local before
    before=$(cli INFO server | tr -d '\r' | sed -n 's/^uptime_in_seconds://p')
    later() { [ "$(cli INFO server | tr -d '\r' | sed -n 's/^uptime_in_seconds://p')" -gt "$((before + 1))" ]; }
    eventually later # the node has measured its memory a dozen times by now
    is 30000 cli DBSIZE
}

@test "before the login, a memcached client may not send a long request" {
    start_node --requirepass secret
    [[ $( (printf 'set a 0 0 60000\r\n'; head -c 5000 /dev/zero) | nc -N -w 60 127.0.0.1 "$MC_PORT") == \
        *"CLIENT_ERROR unauthenticated"* ]]
}

@test "idle clients leave files for an origin and for a backup" {
    needs python3
    needs prlimit
    needs_web
    python3 "$BATS_TEST_DIRNAME/links/few_files.py" node
}

# bats test_tags=extended
@test "idle clients at all ports leave files for the links, also for those of a new node with more threads" {
    needs python3
    needs prlimit
    needs_web
    python3 "$BATS_TEST_DIRNAME/links/few_files.py" cluster
}
