#!/usr/bin/env bats
# The tools of libmemcached, passwords, dumps and auto-discovery.

setup() { load helper; }
teardown() { stop_all; }

@test "memccapable accepts the binary protocol" {
    needs memccapable
    start_node
    run timeout 300 memccapable -h 127.0.0.1 -p "$MC_PORT" -b -t 60 3>&-
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *"binary getkq"*"[pass]"*"All tests passed"* ]]
}

@test "the tools of libmemcached also work with the binary protocol" {
    needs memccp
    start_node
    servers=127.0.0.1:$MC_PORT
    printf hello >"$BATS_TEST_TMPDIR/note"
    memccp --binary --servers="$servers" "$BATS_TEST_TMPDIR/note"
    is hello cli GET note
    is hello memccat --binary --servers="$servers" note
    memcexist --binary --servers="$servers" note
    memctouch --binary --servers="$servers" --expire=100 note
    memcrm --binary --servers="$servers" note
    is 0 cli EXISTS note
    memcstat --binary --servers="$servers" >"$BATS_TEST_TMPDIR/stat"
    grep -q "pid: $PID" "$BATS_TEST_TMPDIR/stat"
    cli SET a 1 >/dev/null
    memcflush --binary --servers="$servers"
    is_empty
}

@test "memcslap and memcaslap run with both protocols" {
    needs memcslap
    start_node --threads 2
    for protocol in "" --binary; do
        timeout 300 memcslap $protocol --servers="127.0.0.1:$MC_PORT" --concurrency=2 --execute-number=200 \
            --initial-load=100 --test=get 3>&- >"$BATS_TEST_TMPDIR/slap"
        grep -q "Time" "$BATS_TEST_TMPDIR/slap"
    done
    if command -v memcaslap >/dev/null; then
        local config=$BATS_TEST_TMPDIR/aslap.cnf # without it, memcaslap writes one into the home folder

        printf '%s\n' key '64 64 1' value '1024 1024 1' cmd '0 0.1' '1 0.9' >"$config"
        timeout 300 memcaslap -F "$config" -s "127.0.0.1:$MC_PORT" -T 2 -c 4 -x 2000 -v 0.5 3>&- >"$BATS_TEST_TMPDIR/aslap" 2>&1
        grep -q "get_misses: 0" "$BATS_TEST_TMPDIR/aslap"
        timeout 300 memcaslap -F "$config" -s "127.0.0.1:$MC_PORT" -T 2 -c 4 -x 2000 -B 3>&- >"$BATS_TEST_TMPDIR/aslap" 2>&1
        grep -q "get_misses: 0" "$BATS_TEST_TMPDIR/aslap"
    fi
}

@test "memcdump lists the keys" {
    needs memcdump
    start_node
    cli MSET one 1 two 2 >/dev/null
    is $'one\ntwo' dumped_keys
}

dumped_keys()
{
    memcdump --servers="127.0.0.1:$MC_PORT" | sort
}

# bats test_tags=extended
@test "a metadump lists every key, and other clients get replies meanwhile" {
    start_node --maxmemory 256mb
    seq 200000 | sed 's/.*/SET key:& x/' | cli --pipe >/dev/null
    memcache "lru_crawler metadump all" >"$BATS_TEST_TMPDIR/dump" &
    STARTED+=($!)
    dumper=$!
    is x cli GET key:77
    wait "$dumper"
    is END tail -n 1 "$BATS_TEST_TMPDIR/dump"
    sed -n 's/^key=key%3A\([0-9]*\) exp=-1 .* cls=1 size=[0-9]*$/\1/p' "$BATS_TEST_TMPDIR/dump" | sort -un |
        cmp - <(seq 200000 | sort -un)
    memcache "lru_crawler mgdump all" "get key:1" >"$BATS_TEST_TMPDIR/dump"
    is 200000 grep -c '^mg key:' "$BATS_TEST_TMPDIR/dump"
    is $'EN\nVALUE key:1 0 1\nx\nEND' tail -n 4 "$BATS_TEST_TMPDIR/dump"
}

# The node prepares only one piece of the dump at a time.
@test "a dump that its client does not read takes no memory, and ends with the connection" {
    start_node --maxmemory 256mb
    seq 200000 | sed 's/.*/SET key:& x/' | cli --pipe >/dev/null
    before=$(rss_kb)
    for _ in 1 2 3 4 5 6 7 8; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$MC_PORT"
        printf 'lru_crawler metadump all\r\n' >&"$fd"
        fds="$fds $fd"
    done
    eventually dumps_asked_for 8
    [ $(($(rss_kb) - before)) -lt 4096 ] || sanitized
    is x cli GET key:1
    for fd in $fds; do
        exec {fd}>&-
    done
    eventually is 0 info_clients_of_memcached
}

dumps_asked_for()
{
    [ "$(cli CLIENT LIST | grep -c 'cmd=lru_crawler.*dialect=memcached')" = "$1" ]
}

info_clients_of_memcached()
{
    cli CLIENT LIST | grep -c 'dialect=memcached'
}

@test "with memcache-auth-file, clients of both protocols must log in" {
    printf 'alice:secret\nbob:pass:word\n' >"$BATS_TEST_TMPDIR/auth"
    start_node --memcache-auth-file "$BATS_TEST_TMPDIR/auth"
    is PONG cli PING
    is "CLIENT_ERROR unauthenticated" answer_to "get a"
    is $'STORED\nEND' memcache "set x 0 0 12" "alice secret" "get a"
    is $'STORED\nEND' memcache "set x 0 0 13" "bob pass:word" "get a"
    is "CLIENT_ERROR authentication failure" answer_to "set x 0 0 11" "alice secre"
    is "CLIENT_ERROR authentication failure" answer_to "set x 0 0 10" "bob secret"
    is "CLIENT_ERROR bad authentication token format" answer_to "set x 0 0 5" "alice"
    is 0020 binary_status 10 # a noop
    is 0000 binary_status 32 # asks for the SASL mechanisms
    is 0000 sasl 'alice\0secret'
    is 0020 sasl 'alice\0wrong'
    is 0020 sasl 'bob\0secret'
}

byte()
{
    printf "\\$(printf %03o "$1")"
}

# Prints the first line of the reply. A client that is not logged in cannot send quit, so this does not wait for the
# end.
answer_to()
{
    local fd line

    exec {fd}<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf '%s\r\n' "$@" >&"$fd"
    read -r -t 60 line <&"$fd"
    exec {fd}>&-
    printf '%s\n' "${line%$'\r'}"
}

# Sends a packet from standard input, and prints the status of the reply in hexadecimal.
answered_status()
{
    local fd

    exec {fd}<>"/dev/tcp/127.0.0.1/$MC_PORT"
    cat >&"$fd"
    head -c 8 <&"$fd" | od -An -tx1 -j6 -N2 | tr -d ' '
    exec {fd}>&-
}

# The same for an opcode without key and value.
binary_status()
{
    { byte 128; byte "$1"; printf '\0%.0s' {1..22}; } | answered_status
}

# The same for SASL PLAIN. The argument is USER\0PASSWORD, for printf.
sasl()
{
    local message="\\0$1" len

    len=$(printf "$message" | wc -c)
    {
        byte 128; byte 33; byte 0; byte 5; printf '\0%.0s' {1..7}; byte $((len + 5)); printf '\0%.0s' {1..12}
        printf "PLAIN$message"
    } | answered_status
}

@test "memcache-auth-file is read again after SIGHUP and CONFIG SET, and a bad file changes nothing" {
    printf 'alice:secret\n' >"$BATS_TEST_TMPDIR/auth"
    start_node --memcache-auth-file "$BATS_TEST_TMPDIR/auth"
    printf 'carol:new\n' >"$BATS_TEST_TMPDIR/auth"
    kill -HUP "$PID"
    eventually is STORED memcache "set x 0 0 9" "carol new"
    is "CLIENT_ERROR authentication failure" answer_to "set x 0 0 12" "alice secret"
    echo nonsense >"$BATS_TEST_TMPDIR/auth"
    kill -HUP "$PID"
    eventually grep -q event=auth_file_refused "$LOG"
    is STORED memcache "set x 0 0 9" "carol new"
    [[ $(cli CONFIG SET memcache-auth-file "$BATS_TEST_TMPDIR/nowhere") == *"cannot be opened"* ]]
    is STORED memcache "set x 0 0 9" "carol new"
    is OK cli CONFIG SET memcache-auth-file ""
    is END memcache "get a"
    stop_node
    refused --port 0 --memcache-port "$MC_PORT" --memcache-auth-file "$BATS_TEST_TMPDIR/auth"
    [ "$status" -eq 1 ]
    [[ $output == *"must be user:password"* ]]
}

@test "requirepass also protects the memcached port, with any user name" {
    start_node --requirepass sesame
    is "CLIENT_ERROR unauthenticated" answer_to "get a"
    is $'STORED\nEND' memcache "set x 0 0 10" "who sesame" "get a"
    is 0000 sasl 'who\0sesame'
    is 0020 sasl 'who\0barley'
}

@test "config get cluster lists this node with announce-host, or with the address that the client used" {
    start_node
    version=$(memcache "config get cluster" | sed -n 2p)
    [ "$version" -gt 1000000000 ]
    len=$((${#version} + 1 + ${#MC_PORT} + 21))
    is "CONFIG cluster 0 $len
$version
127.0.0.1|127.0.0.1|$MC_PORT

END" memcache "config get cluster"
    is "VALUE AmazonElastiCache:cluster 0 $len" first_line "get AmazonElastiCache:cluster"
    is OK cli CONFIG SET announce-host cache.example.org
    is "cache.example.org|127.0.0.1|$MC_PORT" third_line "config get cluster"
    is OK cli CONFIG SET announce-host 192.0.2.7
    is "192.0.2.7|192.0.2.7|$MC_PORT" third_line "config get cluster"
}

# binary_value OPCODE KEY: prints the value in the reply.
binary_value()
{
    local fd len

    exec {fd}<>"/dev/tcp/127.0.0.1/$MC_PORT"
    {
        byte 128; byte "$1"; byte 0; byte "${#2}"; printf '\0%.0s' {1..7}; byte "${#2}"; printf '\0%.0s' {1..12}
        printf %s "$2"
    } >&"$fd"
    len=$((16#$(head -c 24 <&"$fd" | od -An -tx1 -j8 -N4 | tr -d ' ')))
    head -c "$len" <&"$fd" | tail -c +5
    exec {fd}>&-
}

@test "binary clients get the same list, with Amazon's opcode and with the older key" {
    start_node
    list=$(memcache "config get cluster" | sed -n 2,3p)
    is "$list" binary_value 96 cluster
    is "$list" binary_value 0 AmazonElastiCache:cluster
    is "AmazonElastiCache:cluster$list" binary_value 12 AmazonElastiCache:cluster
    is "Not found" eval 'printf "Not "; binary_value 96 nothing | tail -c 5'
    is STORED memcache "set AmazonElastiCache:cluster 0 0 4" mine
    is mine binary_value 0 AmazonElastiCache:cluster
}

first_line()
{
    memcache "$@" | head -n 1
}

third_line()
{
    memcache "$@" | sed -n 3p
}

@test "cache_memlimit is CONFIG SET maxmemory" {
    start_node --maxmemory 128mb
    is OK memcache "cache_memlimit 64"
    is $'maxmemory\n67108864' cli CONFIG GET maxmemory
}

@test "with memcache-flush-enabled no, memcached clients cannot empty or shrink the cache" {
    start_node --maxmemory 64mb --memcache-flush-enabled no
    is "CLIENT_ERROR flush_all not allowed" memcache flush_all
    is "CLIENT_ERROR lowering cache_memlimit not allowed" memcache 'cache_memlimit 8'
    is OK memcache 'cache_memlimit 65'
    is OK cli CONFIG SET memcache-flush-enabled yes
    is OK memcache 'cache_memlimit 8'
}
