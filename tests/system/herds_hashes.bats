#!/usr/bin/env bats
# Herd protection of hashes, and of keys that scripts read. ASP.NET Core's distributed cache and FusionCache read with
# HMGET, and store with MULTI, HSET, EXPIRE, EXEC.

setup() { load helper; wait_for_nodes; }

teardown()
{
    exec 5>&- 6>&- 7>&- 8>&- 9>&-
    stop_all
}

ledger_is()
{
    [ "$(cli INFO herd | tr -d '\r' | sed -n "s/^$1://p")" = "$2" ]
}

# connect FD [PORT]: opens a connection that stays open.
connect()
{
    eval "exec $1<>/dev/tcp/127.0.0.1/${2:-$PORT}"
}

say()
{
    printf '%s\r\n' "${@:2}" >&"$1"
}

# hears FD LINE...: checks that these lines arrive next.
hears()
{
    local fd=$1 line want

    shift
    for want; do
        read -r -t 60 -u "$fd" line
        is "$want" printf %s "${line%$'\r'}"
    done
}

@test "one client loads a missing hash, and HGETALL, HMGET, HGET and scripts wait for it" {
    start_node --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000
    for fd in 5 6 7 8 9; do connect $fd; done
    load_begins
    say 5 'HMGET page:1 a b'
    hears 5 '*2' '$-1' '$-1'
    say 6 'HGETALL page:1'
    say 7 'HMGET page:1 b none'
    say 8 'HGET page:1 a'
    say 9 "EVAL \"pcall(redis.call,'HGET',KEYS[1],'a') return redis.pcall('HGET',KEYS[1],'a')\" 1 page:1"
    eventually ledger_is herd_parked_now 4
    outlast_burst
    say 5 MULTI 'HSET page:1 a 1 b 2' 'EXPIRE page:1 100' EXEC
    hears 5 +OK +QUEUED +QUEUED '*2' :2 :1
    hears 6 '*4' '$1' a '$1' 1 '$1' b '$1' 2
    hears 7 '*2' '$1' 2 '$-1'
    hears 8 '$1' 1
    hears 9 '$1' 1
    eventually ledger_is herd_parked_now 0
    ledger_is herd_fetches 1
    ledger_is herd_fetches_avoided 4
    ledger_is herd_fills 1
    # Each read counts once, although some were executed again after their wait.
    is 5 info keyspace_hits
    is 1 info keyspace_misses
}

@test "a script can get the miss, and can store the value" {
    start_node --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000
    for fd in 5 6 7; do connect $fd; done
    load_begins
    say 5 "EVAL \"return redis.call('HGETALL',KEYS[1])\" 1 page:1"
    hears 5 '*0'
    say 6 'HGET page:1 a'
    say 7 "EVAL \"return redis.call('MGET',KEYS[1],KEYS[2])\" 2 other page:1"
    eventually ledger_is herd_parked_now 2
    outlast_burst
    say 5 "EVAL \"redis.call('HSET',KEYS[1],'a',ARGV[1]) return redis.call('EXPIRE',KEYS[1],100)\" 1 page:1 x"
    hears 5 :1
    hears 6 '$1' x
    hears 7 '*2' '$-1' '$-1'
    ledger_is herd_fetches 1
}

@test "if the client that loads the hash disconnects, the next one gets the miss" {
    start_node --herd-protect 'page:* park 600000 lease 600000'
    for fd in 5 6 7; do connect $fd; done
    say 5 'HGETALL page:1'
    hears 5 '*0'
    say 6 'HGETALL page:1'
    eventually ledger_is herd_parked_now 1
    say 7 'HGETALL page:1'
    eventually ledger_is herd_parked_now 2
    exec 5>&-
    hears 6 '*0'
    ledger_is herd_parked_now 1
    say 6 'HSET page:1 a 1'
    hears 6 :1
    hears 7 '*2' '$1' a '$1' 1
}

@test "no command bypasses a rule" {
    python3 "$CORRAL_ROOT/tests/system/herds/every_command.py"
}

@test "a late fill of a hash is refused" {
    start_node --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000 # the node remembers a miss for that long
    for fd in 5 6; do connect $fd; done
    say 5 'HGETALL page:1'
    hears 5 '*0'
    cli DEL page:1
    say 5 'HSET page:1 a old'
    hears 5 :0
    is 0 cli EXISTS page:1
    ledger_is herd_late_fills 1
    say 5 'HSET page:1 a new' # only one fill after each miss is refused
    hears 5 :1
    is new cli HGET page:1 a
    # If another client has stored the same fields in the meantime, they stay.
    say 5 'HGETALL page:2'
    hears 5 '*0'
    cli DEL page:2
    say 6 'HINCRBY page:2 a 1' 'HINCRBY page:2 b 2'
    hears 6 :1 :2
    say 5 'HMSET page:2 b 2'
    hears 5 +OK
    is 2 cli HLEN page:2
}

@test "without a rule, a hash that is filled field by field is never stored in part" {
    start_node
    connect 5
    say 5 'HGETALL user:1'
    hears 5 '*0'
    cli INVALIDATE PREFIX user: # the client may have read its fields before
    say 5 'HSET user:1 name Ann' 'HSET user:1 role guest'
    hears 5 :1 :1
    is $'name\nAnn\nrole\nguest' cli HGETALL user:1
    # If another client has stored something since, it stays.
    say 5 'HGETALL user:2'
    hears 5 '*0'
    cli INVALIDATE PREFIX user:
    cli HINCRBY user:2 visits 1
    say 5 'HSET user:2 name Ann role guest'
    hears 5 :2
    is 3 cli HLEN user:2
    # All fields at once are a complete copy, which may be old.
    say 5 'HGETALL user:3'
    hears 5 '*0'
    cli INVALIDATE PREFIX user:
    say 5 'HSET user:3 name Ann role guest'
    hears 5 :0
    is 0 cli EXISTS user:3
}

@test "a script does not wait after it has written something, nor in a transaction" {
    start_node --herd-protect 'page:* park 600000 lease 600000'
    for fd in 5 6; do connect $fd; done
    say 5 'HGETALL page:1'
    hears 5 '*0'
    say 6 "EVAL \"redis.call('INCR','n') return redis.call('HGET',KEYS[1],'a')\" 1 page:1"
    hears 6 '$-1'
    is 1 cli GET n
    say 6 MULTI "EVAL \"return redis.call('HGET',KEYS[1],'a')\" 1 page:1" 'HGET page:1 a' EXEC
    hears 6 +OK +QUEUED +QUEUED '*2' '$-1' '$-1'
}

@test "readers of a hash wait for its value at all nodes of a cluster" {
    local i

    start_cluster 3 --cluster-drain-timeout 0 --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000 \
        --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    for i in 0 1 2; do connect $((5 + i)) "${PORTS[i]}"; done
    load_begins
    say 5 'HGETALL page:1'
    hears 5 '*0'
    say 6 'HMGET page:1 a'
    say 7 "EVAL \"return redis.call('HGET',KEYS[1],'a')\" 1 page:1"
    waits_anywhere()
    {
        [ "$(for i in 0 1 2; do info_at "$i" herd_parked_now; done | awk '{ n += $1 } END { print n }')" = "$1" ]
    }
    eventually waits_anywhere 2
    outlast_burst
    say 5 MULTI 'HSET page:1 a 1' 'EXPIRE page:1 100' EXEC
    hears 5 +OK +QUEUED +QUEUED '*2' :1 :1
    hears 6 '*1' '$1' 1
    hears 7 '$1' 1
}
