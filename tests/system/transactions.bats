#!/usr/bin/env bats
# Transactions and databases: limits, memory, watched keys and memcached clients.

setup() { load helper; }
teardown() { stop_all; }

# Opens a redis connection as file descriptor 5, which say() and hear_line() use.
open_connection()
{
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
}

say()
{
    printf '%s\r\n' "$@" >&5
}

# Reads one line, and not a byte more.
hear_line()
{
    local line

    IFS= read -r -t 60 line <&5
    printf '%s\n' "${line%$'\r'}"
}

expect()
{
    local want

    for want; do
        is "$want" hear_line
    done
}

@test "a transaction with too many requests or bytes is refused and counted" {
    start_node --client-multi-limit 3 --client-multi-bytes-limit 64kb
    open_connection
    say MULTI PING PING PING PING EXEC
    expect +OK +QUEUED +QUEUED +QUEUED \
        "-ERR transaction is over client-multi-limit or client-multi-bytes-limit" \
        "-EXECABORT Transaction discarded because of previous errors."
    say MULTI "SET k $(printf 'x%.0s' $(seq 10000))" "SET k $(printf 'x%.0s' $(seq 60000))" EXEC
    expect +OK +QUEUED "-ERR transaction is over client-multi-limit or client-multi-bytes-limit" \
        "-EXECABORT Transaction discarded because of previous errors."
    say MULTI PING PING PING EXEC
    expect +OK +QUEUED +QUEUED +QUEUED "*3" +PONG +PONG +PONG
    is 2 info multi_limit_refused
    is 2 info transactions_aborted
    is 1 info transactions_executed
}

@test "client-watch-limit and watch-limit limit the watched keys" {
    start_node --client-watch-limit 3 --watch-limit 4
    open_connection
    say "WATCH a b c" "WATCH a" "WATCH d"
    expect +OK +OK "-ERR too many watched keys (client-watch-limit, watch-limit)"
    [[ $(printf 'WATCH a\nWATCH b\n' | cli) == OK*"ERR too many watched keys (client-watch-limit, watch-limit)"* ]]
    say UNWATCH
    expect +OK
    is OK cli WATCH a b c
    is 2 info watch_limit_refused
}

@test "the requests of a transaction count as memory of their client" {
    start_node --maxmemory 64mb
    open_connection
    say MULTI
    expect +OK
    for _ in 1 2 3 4; do
        say "SET k $(printf 'x%.0s' $(seq 60000))"
        expect +QUEUED
    done
    line=$(cli CLIENT LIST | grep " flags=x ")
    [[ $line == *" multi=4 "* ]]
    memory=${line#* multi-mem=}
    [ "${memory%% *}" -gt 240000 ]
    [ "${memory%% *}" -lt 360000 ] # the buffers may be a little larger than the requests
    say DISCARD
    expect +OK
    run grep -c " flags=x " <(cli CLIENT LIST)
    [ "$output" = 0 ]
}

@test "EXEC fails if a memcached client or an eviction has changed a watched key" {
    start_node --maxmemory 16mb --maxmemory-policy allkeys-lru
    open_connection
    say "SET k v" "WATCH k"
    expect +OK +OK
    is STORED memcache "set k 0 0 1" w
    say MULTI PING EXEC
    expect +OK +QUEUED "*-1"
    say "WATCH k"
    expect +OK
    is TOUCHED memcache "touch k 100"
    say MULTI PING EXEC
    expect +OK +QUEUED "*-1"
    say "WATCH k"
    expect +OK
    load_with --preload --seconds 0 --keys 40000 --value-size 1000
    is 0 cli EXISTS k
    say MULTI PING EXEC
    expect +OK +QUEUED "*-1"
    is 3 info transactions_conflicted
}

@test "flush_all empties database 0, even after SWAPDB, and no other database" {
    start_node
    cli -n 0 SET a 0
    cli -n 1 SET a 1
    is OK memcache flush_all
    is "" cli -n 0 GET a
    is 1 cli -n 1 GET a
    cli SWAPDB 0 1
    is $'VALUE a 0 1\n1\nEND' memcache "get a"
    cli -n 1 SET a 2
    is OK memcache "flush_all 1"
    eventually is "" cli -n 0 GET a
    is 2 cli -n 1 GET a
    [[ $(memcache "stats cachedump 1 0") == END ]]
}

@test "enable-debug-command says which clients may use DEBUG" {
    start_node
    [[ $(cli DEBUG SLEEP 0) == "ERR DEBUG command not allowed"* ]]
    stop_node
    start_node --enable-debug-command local
    is OK cli DEBUG SLEEP 0
    [[ $(cli DEBUG SLEEP x) == "ERR value is not a valid float" ]]
    [[ $(cli DEBUG JMAP) == "ERR unknown subcommand 'JMAP'. Try DEBUG HELP." ]]
}

@test "all clients wait during DEBUG SLEEP, and then see that keys have expired" {
    start_node --threads 3 --enable-debug-command yes
    open_connection
    # A client may get its reply before the node sleeps, and find the key. Then this is repeated.
    all_wait()
    {
        local start took waiting=()

        cli SET k v PX 300
        say "DEBUG SLEEP 0.8"
        start=$(date +%s%N)
        for i in 1 2 3 4; do
            cli GET k >"$BATS_TEST_TMPDIR/got.$i" 3>&- &
            waiting+=("$!")
        done
        wait "${waiting[@]}"
        took=$((($(date +%s%N) - start) / 1000000))
        expect +OK || return 1
        [ "$took" -gt 400 ] && is "" cat "$BATS_TEST_TMPDIR"/got.?
    }
    PATIENCE_MS=250 eventually all_wait # five times
}

@test "databases can be between 1 and 256" {
    start_node --databases 1
    is "ERR DB index is out of range" cli SELECT 1
    stop_node
    start_node --databases 256
    is OK cli -n 255 SET a 1
    cli info keyspace | grep -q '^db255:keys=1,'
    refused --databases 257
    [ "$status" -ne 0 ]
}

# bats test_tags=extended
@test "with noeviction, a refused command changes nothing, and RENAME works without free memory" {
    start_node --maxmemory 16mb --maxmemory-policy noeviction
    cli SET first 1
    head -c 20000000 /dev/zero | tr '\0' x | cli -x MSETNX a 1 b >"$BATS_TEST_TMPDIR/reply" || true
    grep -q '^OOM' "$BATS_TEST_TMPDIR/reply"
    is 0 cli EXISTS a b
    for i in {1..200}; do
        head -c 100000 /dev/urandom | cli -x SET "fill:$i"
    done >"$BATS_TEST_TMPDIR/reply"
    grep -q '^OOM' "$BATS_TEST_TMPDIR/reply"
    before=$(cli DBSIZE)
    is OK cli RENAME fill:1 renamed
    is 1 cli MOVE fill:2 1
    is 1 cli RENAMENX fill:3 renamed:3
    [[ $(cli COPY renamed copied) == OOM* ]]
    [[ $(cli MSETNX c "$(printf 'x%.0s' $(seq 50000))" d "$(printf 'x%.0s' $(seq 70000))") == OOM* ]]
    is 0 cli EXISTS copied c d fill:1 fill:2 fill:3
    is 100000 cli STRLEN renamed
    is $((before - 1)) cli DBSIZE
}

@test "if EXEC is refused, the transaction ends" {
    start_node
    is OK cli ACL SETUSER bob on nopass '~*' +@all -exec
    printf 'AUTH bob x\nMULTI\nSET k 1\nEXEC\nPING\n' | cli >"$BATS_TEST_TMPDIR/told"
    grep NOPERM "$BATS_TEST_TMPDIR/told"
    is PONG tail -1 "$BATS_TEST_TMPDIR/told"
    is "" cli GET k
}
