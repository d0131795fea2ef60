#!/usr/bin/env bats
# What a new user tries first: redis and memcached clients that use the same keys.

setup() { load helper; }
teardown() { stop_all; }

# Starts three nodes like `make run`. Sets $UP to the process, and the array UP_WORDS to its arguments.
start_up() # [options in place of --dir]
{
    (($#)) || set -- --dir "$BATS_TEST_TMPDIR/up"
    MC_PORT=$(free_port 3)
    PORT=$(free_port 3)
    # The last options are for a busy machine, on which a node may freeze.
    UP_WORDS=(up 3 "$@" --port "$PORT" --memcache-port "$MC_PORT" --cluster-port "$(free_port 6)"
        --cluster-client-port "$(free_port 3)" --cluster-lease-ms "$LEASE_MS" --cluster-forward-timeout 60000 --cluster-hold-ms 60000)
    "$CORRAL_BIN/corral" "${UP_WORDS[@]}" >"$BATS_TEST_TMPDIR/out" 2>&1 3>&- &
    UP=$!
    STARTED+=("$UP")
    if ! PATIENCE_MS=150000 eventually grep -q 'Ctrl-C stops them all' "$BATS_TEST_TMPDIR/out"; then
        cat "$BATS_TEST_TMPDIR/out"
        return 1
    fi
}

# This is the example of the README.
@test "redis and memcached clients see the same keys at all three nodes" {
    start_up
    for i in 0 1 2 3 4 5 6 7 8 9; do
        is OK cli SET "greeting$i" "hello$i" EX 600
        is "VALUE greeting$i 0 6
hello$i
END" eval "MC_PORT=$((MC_PORT + 2)) memcache 'get greeting$i'"
        is "hello$i" redis-cli -p $((PORT + 1)) GET "greeting$i"
    done
    is 3 eval 'corral nodes | grep -c 127.0.0.1:'
    corral ring greeting | grep -q '^greeting is in slot 12714, which'
    eventually eval 'corral status | grep "^cluster   ok, 3 nodes"'
}

@test "a stampede causes one query, and each node reports the avoided ones" {
    start_up
    is OK cli CONFIG SET herd-protect 'page:* park 10000 lease 10000' # long enough for a busy machine
    corral protect 'page:*'
    run -0 "$CORRAL_BIN/corral-load" herd --port "$PORT" --clients 100 --keys 1 --reads 1 --key-prefix page: --fill-ms 3000
    [[ ${lines[0]} == '100 clients read 1 key: 1 database query, 99 avoided. p99 latency '* ]]
    for i in 0 1 2; do
        eventually eval 'corral status -p $((PORT + i)) | grep "^queries   99 avoided"'
    done
}

@test "a second corral up fails and leaves the first one alone, which ends with its last node" {
    start_up
    run -1 timeout 60 "$CORRAL_BIN/corral" "${UP_WORDS[@]}"
    [[ $output == "corral: port $PORT is taken"* ]]
    is 'cluster-drain-timeout 120' corral config get cluster-drain-timeout
    kill -KILL $(cat "$BATS_TEST_TMPDIR"/up/node-*.pid)
    eventually gone "$UP"
    not wait "$UP"
    grep "^127.0.0.1:$((PORT + 2)) was ended by signal 9" "$BATS_TEST_TMPDIR/out"
}

@test "corral up leaves no kept keys behind in its temporary directory" {
    mkdir "$BATS_TEST_TMPDIR/temporary"
    TMPDIR=$BATS_TEST_TMPDIR/temporary start_up --keep 'session:*'
    is OK cli SET session:1 secret
    kill -TERM "$UP"
    wait "$UP"
    is "" ls -A "$BATS_TEST_TMPDIR/temporary"
}

@test "a memcached client reads a value that redis-cli has stored" {
    start_node
    is OK cli SET greeting hello
    is hello cli GET greeting
    is $'VALUE greeting 0 5\nhello\nEND' memcache "get greeting"
}

@test "redis-cli reads a value that a memcached client has stored, and the flags stay" {
    start_node
    is STORED memcache "set colour 42 0 4" blue
    is blue cli GET colour
    is $'VALUE colour 42 4\nblue\nEND' memcache "get colour"
    is 1 cli DEL colour
    is END memcache "get colour"
}

@test "redis and memcached clients see the same times to live" {
    start_node
    is STORED memcache "set a 0 1000 1" x
    ttl=$(cli TTL a)
    [ "$ttl" -ge 940 ]
    [ "$ttl" -le 1000 ]
    is OK cli SET b y EX 1000
    left=$(memcache "mg b t" | sed -n 's/^HD t//p')
    [ "$left" -ge 940 ]
    [ "$left" -le 1000 ]
    is TOUCHED memcache "touch b 2000"
    [ "$(cli TTL b)" -gt 1000 ]
    is 1 cli PERSIST a
    is "HD t-1" memcache "mg a t"
}

@test "both kinds of client can count and append in the same value" {
    start_node
    is OK cli SET n 41
    is 42 memcache "incr n 1"
    is 40 cli DECRBY n 2
    is STORED memcache "append n 0 0 1" 5
    is 405 cli GET n
}

@test "both protocols keep all bytes of a value" {
    start_node
    printf 'a\0b\r\nc\377' >"$BATS_TEST_TMPDIR/value"
    is OK cli -x SET binary <"$BATS_TEST_TMPDIR/value"
    { printf 'get binary\r\nquit\r\n'; } | nc -w 60 127.0.0.1 "$MC_PORT" >"$BATS_TEST_TMPDIR/got"
    { printf 'VALUE binary 0 7\r\n'; cat "$BATS_TEST_TMPDIR/value"; printf '\r\nEND\r\n'; } |
        cmp - "$BATS_TEST_TMPDIR/got"
}

@test "a person can type inline commands, with quotes" {
    start_node
    is $'+PONG\n+OK\n$9\ntwo words\n:1\n+OK' inline PING 'SET k "two words"' "GET k" "DEL k"
}

@test "redis clients can use the Unix socket, which has the permissions of the option" {
    start_node --unixsocket "$BATS_TEST_TMPDIR/s" --unixsocketperm 0770
    is OK redis-cli -s "$BATS_TEST_TMPDIR/s" SET k v
    is v cli GET k
    is 770 stat -c %a "$BATS_TEST_TMPDIR/s"
    stop_node
    [ ! -e "$BATS_TEST_TMPDIR/s" ]
}

@test "memcached clients can use a Unix socket of their own, and it can be their only access" {
    local socket=$BATS_TEST_TMPDIR/m

    PORT=$(free_port)
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --memcache-unixsocket "$socket" \
        --memcache-unixsocketperm 0770 --threads 1 >"$BATS_TEST_TMPDIR/log" 2>&1 3>&- </dev/null &
    STARTED+=("$!")
    eventually ready_or_gone "$!" "$BATS_TEST_TMPDIR/log" # the socket exists before the node accepts connections
    is 770 stat -c %a "$socket"
    is $'STORED\r\nVALUE k 0 1\r\nv\r\nEND\r' eval \
        "printf 'set k 0 0 1\r\nv\r\nget k\r\nquit\r\n' | nc -U -w 60 '$socket'"
    is v cli GET k
    printf 'config get cluster\r\nquit\r\n' | nc -U -w 60 "$socket" | grep -q '^127.0.0.1|127.0.0.1|0'
    refused --port 0 --memcache-port 0 --memcache-unixsocket "$socket"
    [[ $output == *"memcache-unixsocket $socket is taken"* ]]
}

@test "each of the two protocols can be turned off" {
    start_node --memcache-port 0
    is PONG cli PING
    run nc -z 127.0.0.1 "$MC_PORT"
    [ "$status" -ne 0 ]
}
