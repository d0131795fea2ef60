#!/usr/bin/env bats
# Setting the wall clock must not affect waits, leases and times to live. Only absolute times in requests refer to the
# new clock.

setup() { load helper; }
teardown() { stop_all; }

# LD_PRELOAD splits a path at spaces, and LD_LIBRARY_PATH does not.
with_clock()
{
    LD_LIBRARY_PATH=$CORRAL_ROOT/${OBJ:-obj}${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} LD_PRELOAD="fast_clock.so ${LD_PRELOAD:-}" "$@"
}

# Starts a node whose wall clock is ahead by the number of seconds that set_clock writes. Its steady clock is that of
# the machine.
start_steppable()
{
    ! sanitized || skip "a sanitizer wants to be loaded first"
    export CLOCK_STEP_FILE=$BATS_TEST_TMPDIR/step
    with_clock start_node "$@"
    unset CLOCK_STEP_FILE
}

set_clock()
{
    echo "$1" >"$BATS_TEST_TMPDIR/step.new"
    mv "$BATS_TEST_TMPDIR/step.new" "$BATS_TEST_TMPDIR/step"
}

# Prints how many seconds a command takes.
took()
{
    local began=$SECONDS

    "$@" >/dev/null
    echo $((SECONDS - began))
}

# Begins a pause, a lease and a fill that last less than a second. Then it sets the clock, and checks that all of them
# end soon.
check_waits()
{
    is OK cli CLIENT PAUSE 300 WRITE
    cli GETLEASE "key$1" | grep -q '^granted$'
    exec {held}<>"/dev/tcp/127.0.0.1/$PORT" # this client misses a protected key and never stores it
    printf 'GET page:%s\r\n' "$1" >&"$held"
    read -r -t 60 -u "$held" line
    set_clock "$1"
    [ "$(took cli GETLEASE "key$1" WAIT 600000)" -lt 60 ]
    [ "$(took cli GET "page:$1")" -lt 60 ]
    [ "$(took cli SET "k$1" v)" -lt 60 ]
    is v cli GET "k$1"
    # the idle timeout has not passed either
    printf 'PING\r\n' >&"$held"
    read -r -t 60 -u "$held" line
    [ "$line" = $'+PONG\r' ]
    exec {held}>&-
}

@test "setting the clock by an hour does not affect leases, waiting readers, pauses and idle clients" {
    start_steppable --lease-default-ms 300 --lease-max-ms 500 --herd-protect 'page:* park 600000' --timeout 600
    check_waits 3600
    check_waits -3600
    eventually grep -q -E 'event=clock_set step_ms=-7(199|200)' "$LOG"
    [ "$(info uptime_in_seconds)" -lt 600 ]
}

# Accepts a difference of a minute, because the machine may be busy. The clock is set by hours.
near() { [ "$1" -ge $(($2 - 60)) ] && [ "$1" -le "$2" ]; }

@test "setting the clock does not change times to live, and EXPIREAT uses the new clock" {
    start_steppable
    for step in 7200 -7200; do
        is OK cli SET resp 1 EX 600
        is OK cli SET old 1 EXAT $(($(date +%s) + 600))
        memcache "set mc 0 600 1" 1 >/dev/null
        [ "$(cli EXPIRETIME old)" -gt 0 ]
        before=$(grep -c event=clock_set "$LOG" || true)
        set_clock "$step"
        eventually eval '[ "$(grep -c event=clock_set "$LOG")" -gt "$before" ]'
        near "$(cli TTL resp)" 600
        near "$(cli TTL old)" 600
        near "$(cli TTL mc)" 600
        # Absolute times in new requests refer to the new clock.
        now=$(($(date +%s) + step))
        is OK cli SET new 1 EXAT $((now + 600))
        near "$(cli TTL new)" 600
        is $((now + 600)) cli EXPIRETIME new
        is 1 cli EXPIREAT new $((now - 10))
        is 0 cli EXISTS new
        memcache "set m2 0 $((now + 300)) 1" 1 >/dev/null
        near "$(cli TTL m2)" 300
        near "$(memcache "metaget resp" | sed -n 's/.*exptime: \([0-9]*\).*/\1/p')" $((now + 601))
        near "$(cli TIME | head -n 1)" $((now + 50))
        set_clock 0
        eventually eval '[ "$(grep -c event=clock_set "$LOG")" -gt "$((before + 1))" ]'
    done
}

@test "if a node restarts with its clock set back by an hour, the others still accept its packets" {
    ! sanitized || skip "a sanitizer wants to be loaded first"
    start_cluster 2
    kill -KILL "${PIDS[1]}"
    eventually together 1 0
    set_clock -3600
    export CLOCK_STEP_FILE=$BATS_TEST_TMPDIR/step
    with_clock start_member 1
    unset CLOCK_STEP_FILE
    eventually together 2
    is 0 info_at 0 cluster_refused_replayed
}

@test "a restart with appendonly changes no key after the clock was set" {
    options=(--keep '*' --appendonly yes --dir "$BATS_TEST_TMPDIR")
    start_steppable "${options[@]}"
    is OK cli SET untouched 1 EX 3600
    for step in 7200 -7200; do
        inline 'SET renewed 1 EX 3600' 'SET persisted 1 EX 3600' 'SET lock 1 PX 1'
        set_clock "$step"
        eventually grep -q "event=clock_set step_ms=${step%%[0-9]*}[0-9]" "$LOG"
        is $':1\n:1\n+OK' inline 'EXPIRE renewed 3600' 'PERSIST persisted'
        stop_node
        start_steppable "${options[@]}"
        is 3 cli EXISTS renewed persisted untouched
        is 0 cli EXISTS lock
        ttl=$(cli TTL untouched)
        ((ttl > 3300 && ttl <= 3600))
    done
}
