#!/usr/bin/env bats
# `corral -u URL` reaches the server that the URL names, and never another one.

# The function `corral` passes -p for the second node, which stands for the one at the default port.
setup()
{
    load helper
    exec </dev/null # at a terminal, flush would ask
    start_node --unixsocket "$BATS_TEST_TMPDIR/socket"
    NAMED=$PORT PORT= MC_PORT=
    start_node
    is OK cli SET k local
}

teardown() { stop_all; }

named() { redis-cli -p "$NAMED" "$@"; }

# flushes_named WORD...
flushes_named()
{
    is OK named SET k named
    corral "$@"
    is 0 named DBSIZE
    is local cli GET k
}

@test "at a terminal, flush names the server and asks first" {
    needs python3
    typing() { python3 "$BATS_TEST_DIRNAME/tool/at_terminal.py" "$1" "$CORRAL_BIN/corral" -p "$PORT" flush "${@:2}"; }
    run -1 typing ''
    [[ $output == *"from 127.0.0.1:$PORT? [y/N]"* ]]
    is 1 cli DBSIZE
    typing y
    is 0 cli DBSIZE
    is 'all keys are gone' typing no --yes
}

@test "flush empties the server of the URL" {
    flushes_named -u "redis://127.0.0.1:$NAMED" flush
    flushes_named flush "redis://127.0.0.1:$NAMED"
    flushes_named flush --url="redis://127.0.0.1:$NAMED"
    flushes_named -h "redis://127.0.0.1:$NAMED" flush
    flushes_named flush -u "valkey://127.0.0.1:$NAMED"
    flushes_named -u "unix://$BATS_TEST_TMPDIR/socket" flush
    flushes_named -s /nonexistent -u "redis://127.0.0.1:$NAMED" flush
}

# The tool gets a network of its own, because a mistake would lead it to this machine's port 6379.
@test "a URL without a port keeps that of -p" {
    unshare -rn true || skip "no network namespace can be made here"
    run -1 unshare -rn "$CORRAL_BIN/corral" -p "$NAMED" -u redis://127.0.0.1 ping
    [[ $output == "corral: no node at 127.0.0.1 port $NAMED:"* ]]
}

@test "the user and the password come from the URL, or from the other options" {
    is OK named ACL SETUSER team:ops on '>p@ss' allkeys +@all
    is OK named CONFIG SET requirepass sesame
    is PONG corral -u "redis://team%3Aops:p%40ss@127.0.0.1:$NAMED" ping
    is PONG corral -u "redis://:sesame@127.0.0.1:$NAMED" ping
    is PONG corral -u "redis://sesame@127.0.0.1:$NAMED" ping
    is PONG corral -a sesame -u "redis://127.0.0.1:$NAMED/0" ping
    is PONG corral -u team:ops -a p@ss -u "redis://127.0.0.1:$NAMED" ping
    run -1 corral -u "redis://:mistaken@127.0.0.1:$NAMED" ping
    [[ $output == *WRONGPASS* && $output != *mistaken* ]]
}

@test "if the URL cannot be followed, no server is emptied" {
    is OK named SET k named
    for url in "redis://127.0.0.1:$NAMED"/{0,2} "http://127.0.0.1:$NAMED" "rediss://127.0.0.1:$NAMED" "127.0.0.1:$NAMED" \
        redis:// redis://127.0.0.1:99999; do
        run -1 corral -u "$url" flush
        [[ $output == 'corral: '* ]]
    done
    is named named GET k
    is local cli GET k
}
