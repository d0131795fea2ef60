#!/usr/bin/env bats
# CORRAL TRACE, and the field `waits` of CLIENT LIST.

setup() { load helper; }
teardown() { stop_all; }

trace()
{
    cli CORRAL TRACE "$@"
}

# Prints the names in the second column in one line.
steps()
{
    awk '$2 == "us" { printf "%s%s", n++ ? " " : "", $3 } END { print "" }'
}

# Prints what clients wait for, one on each line.
waits()
{
    cli CLIENT LIST | sed -n 's/.* waits=\(.\+\)/\1/p'
}

@test "CORRAL TRACE shows a hit, a miss and an error" {
    start_node
    is OK cli SET key hello
    [[ $(trace GET key) == *"handler "*"this node executes the command"*"answered "*" 5 bytes, hit" ]]
    [[ $(trace GET other) == *" no value, miss" ]]
    [[ $(trace MGET key other) == *" 2 elements" ]]
    [[ $(trace INCR key) == *" ERR value is not an integer or out of range" ]]
    [[ $(trace APPEND key " you") == *" 9" ]]
    is "hello you" cli GET key
}

@test "CORRAL TRACE shows that a read waits for the client that loads the value" {
    start_node --herd-protect '* park 60000' --lease-max-ms 600000
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    load_begins
    printf 'GET user:1\r\n' >&7
    is '$-1' lines 7 1
    trace GET user:1 >"$BATS_TEST_TMPDIR/way" 3>&- &
    eventually is a-fill waits
    outlast_burst
    printf 'SET user:1 hello EX 100\r\n' >&7
    is +OK lines 7 1
    wait $!
    is "handler waits answered" steps <"$BATS_TEST_TMPDIR/way"
    grep -q 'waits .* for a fill' "$BATS_TEST_TMPDIR/way"
    grep -q 'answered .* 5 bytes, hit' "$BATS_TEST_TMPDIR/way"
    is '' waits
}

@test "CLIENT LIST says what each client waits for" {
    start_node
    cli BLPOP list 0 >/dev/null 3>&- &
    eventually is an-element waits
    is 1 cli RPUSH list a
    is OK cli CLIENT PAUSE 60000 WRITE
    cli SET key 1 >/dev/null 3>&- &
    eventually is the-end-of-a-pause waits
    is OK cli CLIENT UNPAUSE
    cli WAIT 1 0 >/dev/null 3>&- &
    eventually is replicas waits
    is 1 cli CLIENT UNBLOCK "$(cli CLIENT LIST | sed -n 's/^id=\([0-9]*\) .* waits=replicas$/\1/p')"
    eventually is '' waits
}

@test "in a cluster, the stages come in the order of the table in ARCHITECTURE" {
    wait_for_nodes
    start_cluster 2
    local documented shown=' ' stage

    # try_local_first and ask_origins share a row of the table.
    documented=$(sed -n '/^| Stage |/,/^$/s/^| \(`[^|]*\) |.*/\1/p' "$CORRAL_ROOT/ARCHITECTURE.md" | tr -d '`,' | xargs)
    [[ $documented == "check_user "*" ask_origins" ]]
    is OK cli ACL SETUSER bob on nopass '~*' +@all -@dangerous
    for i in 0 1; do
        key=$(key_of "$i")
        is OK cli SET "$key" hello
        redis-cli -p "$PORT" --user bob --pass x --no-auth-warning CORRAL TRACE GET "$key" >"$BATS_TEST_TMPDIR/way.$i"
        grep -q 'answered .* 5 bytes, hit' "$BATS_TEST_TMPDIR/way.$i"
    done
    is "check_user find_nodes pass_on bring_keys call_in_loans handler answered" steps <"$BATS_TEST_TMPDIR/way.0"
    is "check_user find_nodes pass_on waits pass_on answered" steps <"$BATS_TEST_TMPDIR/way.1"
    grep -q "pass_on .* asked 127.0.0.1:${PORTS[1]}" "$BATS_TEST_TMPDIR/way.1"
    for stage in $documented; do
        ! grep -q " $stage " "$BATS_TEST_TMPDIR/way.0" || shown+="$stage "
    done
    is "$(echo $shown) handler answered" steps <"$BATS_TEST_TMPDIR/way.0"
}

key_of() # I: prints a key that node I has
{
    local n=0

    until [ "$(holder_of "key$n")" = "$1" ]; do
        n=$((n + 1))
    done
    echo "key$n"
}

@test "commands that cannot be traced are refused, and the connection continues" {
    start_node
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    for command in 'EVAL "return 1" 0' 'EVALSHA 0 0' 'FCALL f 0' 'MULTI' 'EXEC' 'DISCARD' 'WATCH a' 'SUBSCRIBE a' 'MONITOR' \
        'CLIENT REPLY OFF' 'HELLO 3' 'QUIT' 'RESET' 'SHUTDOWN' 'WAIT 1 0' 'CORRAL TRACE GET a' 'NONSENSE'; do
        printf 'CORRAL TRACE %s\r\nPING\r\n' "$command" >&7
        [[ $(lines 7 1) == "-ERR CORRAL TRACE "* ]]
        is +PONG lines 7 1
    done
    printf 'MULTI\r\nCORRAL TRACE GET a\r\nEXEC\r\nPING\r\n' >&7
    is $'+OK\n+QUEUED\n*1\n-ERR CORRAL TRACE does not work in transactions and scripts\n+PONG' lines 7 5
    [[ $(cli EVAL "return redis.call('corral', 'trace', 'get', 'a')" 0) == *"does not work in transactions and scripts"* ]]
}

@test "a user can trace only commands that the user may send" {
    start_node
    is OK cli ACL SETUSER bob on nopass '~a*' +corral
    by_bob() { redis-cli -p "$PORT" --user bob --pass x --no-auth-warning CORRAL TRACE "$@"; }
    [[ $(by_bob GET a) == *"check_user "*" refused"*"NOPERM "*"'get' command" ]]
    is OK cli ACL SETUSER bob +get
    [[ $(by_bob GET a) == *"no value, miss" ]]
    [[ $(by_bob GET b) == *"NOPERM No permissions to access a key" ]]
    is OK cli ACL SETUSER bob -corral
    [[ $(by_bob GET a) == *"NOPERM "*"'corral|trace' command"* ]]
}

# A long reply is sent in pieces, and the trace needs only the first one.
# bats test_tags=extended
@test "CORRAL TRACE works with long replies and with CLIENT REPLY" {
    start_node
    head -c 3000000 /dev/zero | tr '\0' x | cli -x SET long
    [[ $(trace GET long) == *" 3000000 bytes, hit" ]]
    seq -f 'SADD set member%g' 100000 | cli >/dev/null
    [[ $(trace SMEMBERS set) == *" 100000 elements" ]]
    [[ $(trace KEYS '*') == *" 2 elements" ]]
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'CLIENT REPLY SKIP\r\nCORRAL TRACE GET long\r\nPING\r\nCLIENT REPLY OFF\r\nCORRAL TRACE GET long\r\nCLIENT REPLY ON\r\n' >&7
    is $'+PONG\n+OK' lines 7 2
}

@test "CORRAL TRACE works for a hot key of another node" {
    wait_for_nodes
    start_cluster 2
    for n in {1..200}; do
        [[ $(redis-cli -p "${CLIENT_PORTS[1]}" EXISTS "hot$n") == MOVED* ]] || break
    done
    is OK cli SET "hot$n" value
    near_hits() { [ "$(info cluster_near_hits)" -gt 0 ] || { yes "GET hot$n" | head -n 5000 | cli >/dev/null && false; }; }
    eventually near_hits
    [[ $(trace GET "hot$n") == *"answered "*" 5 bytes, hit" ]]
    is value cli GET "hot$n"
}

@test "the slowlog keeps no password of a refused trace" {
    start_node --slowlog-log-slower-than 0
    [[ $(trace AUTH bob secret) == "ERR "* ]]
    [[ $(trace CONFIG SET requirepass secret) == "ERR "* ]]
    [[ $(cli SLOWLOG GET 10) != *secret* ]]
}

@test "CORRAL TRACE shows the error TRYAGAIN" {
    start_node --herd-protect 'item:* park 100 lease 600000 fetches 1'
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET item:1\r\n' >&7
    is '$-1' lines 7 1
    [[ $(trace GET item:2) == *"answered "*"TRYAGAIN"* ]]
}
