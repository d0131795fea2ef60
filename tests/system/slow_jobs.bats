#!/usr/bin/env bats
# A command that waits for a child process or a disk does not freeze the other clients of its worker: push/slow_job.h.
# A named pipe plays the slow part: opening it blocks until the test opens its other end.

setup()
{
    load helper
    PIPE=$BATS_TEST_TMPDIR/pipe
}

teardown()
{
    [ ! -p "$PIPE" ] || exec {RELEASE}<>"$PIPE" {RELEASE}>&-
    stop_all
}

have_begun_or_frozen() # N
{
    LIST=$(timeout 20 redis-cli -p "$PORT" CLIENT LIST) || return 0
    [ "$(grep -c waits=the-disk <<<"$LIST")" = "$1" ]
}

# until_waiting N: returns when so many requests wait for a job. Fails if the only worker of the node does not answer.
until_waiting()
{
    eventually have_begun_or_frozen "$1" && [ -n "$LIST" ]
}

# Starts a node, and then installs a program that waits for the pipe before it checks the configuration.
start_with_slow_check()
{
    local program=$BATS_TEST_TMPDIR/corrald

    cp "$CORRAL_BIN/corrald" "$program"
    CORRAL_BIN=$BATS_TEST_TMPDIR start_node
    rm "$program"
    mkfifo "$PIPE"
    printf '#!/bin/sh\ncase "$*" in *--check-config*) cat "%s" ;; esac\nexec "%s" "$@"\n' "$PIPE" "$CORRAL_BIN/corrald" >"$program"
    chmod +x "$program"
    exec {CLIENT}<>"/dev/tcp/127.0.0.1/$PORT"
    resp SHUTDOWN RESTART >&"$CLIENT"
    until_waiting 1
}

has_started() # TIMES
{
    [ "$(grep -c event=ready "$LOG")" = "$1" ]
}

@test "a node serves its clients while SHUTDOWN RESTART checks the installed program" {
    start_with_slow_check
    is OK cli SET key value
    : >"$PIPE"
    is +OK lines "$CLIENT" 1
    eventually has_started 2
}

@test "a node that gets SIGTERM during this check stops, and does not start again" {
    start_with_slow_check
    kill -TERM "$PID"
    [[ $(lines "$CLIENT" 1) == -ERR* ]]
    : >"$PIPE"
    ended "$PID"
    has_started 1
}

@test "a node serves its clients while CONFIG REWRITE waits for the disk, and the next one writes the later options" {
    : >"$PIPE"
    # shellcheck disable=SC2034 # start_node uses it
    NODE_FILE=("$PIPE")
    start_node
    rm "$PIPE"
    mkfifo "$PIPE"
    exec {FIRST}<>"/dev/tcp/127.0.0.1/$PORT" {SECOND}<>"/dev/tcp/127.0.0.1/$PORT"
    resp CONFIG REWRITE >&"$FIRST"
    until_waiting 1
    is OK cli CONFIG SET timeout 777
    resp CONFIG REWRITE >&"$SECOND"
    until_waiting 2
    : >"$PIPE"
    is +OK lines "$FIRST" 1
    is +OK lines "$SECOND" 1
    grep -qx 'timeout 777' "$PIPE"
    is $'OK\nQUEUED\nQUEUED\nOK\nOK' cli <<<$'MULTI\nCONFIG REWRITE\nCONFIG REWRITE\nEXEC'
}

@test "ACL SAVE does not freeze the node, and writes the file also if its wait is ended" {
    : >"$PIPE"
    start_node --aclfile "$PIPE"
    is OK cli ACL SETUSER reader on nopass
    rm "$PIPE"
    mkfifo "$PIPE"
    exec {CLIENT}<>"/dev/tcp/127.0.0.1/$PORT"
    { resp CLIENT ID && resp ACL SAVE; } >&"$CLIENT"
    id=$(lines "$CLIENT" 1)
    until_waiting 1
    is 1 cli CLIENT UNBLOCK "${id#:}"
    [[ $(lines "$CLIENT" 1) == "-ERR "*"outcome is unknown" ]]
    : >"$PIPE"
    is OK cli ACL LOAD
    grep -q '^user reader on' "$PIPE"
}
