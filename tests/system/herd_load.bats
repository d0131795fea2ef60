#!/usr/bin/env bats
# Runs corral-load herd against servers whose behaviour is known, and checks its statistics. If a busy machine may
# have disturbed a run, the run is repeated: see spells().

setup() { load helper; }
teardown() { stop_all; }

start_redis()
{
    needs redis-server
    PORT=$(free_port)
    LOG=$BATS_TEST_TMPDIR/redis.log
    redis-server --bind 127.0.0.1 --port "$PORT" --dir "$BATS_TEST_TMPDIR" --save '' --appendonly no \
        >"$LOG" 2>&1 3>&- </dev/null &
    STARTED+=("$!")
    eventually nc -z 127.0.0.1 "$PORT"
}

start_memcached()
{
    local user=()

    needs memcached
    [ "$(id -u)" != 0 ] || user=(-u root)
    MC_PORT=$(free_port)
    LOG=$BATS_TEST_TMPDIR/memcached.log
    memcached "${user[@]}" -l 127.0.0.1 -p "$MC_PORT" -U 0 -t 1 >"$LOG" 2>&1 3>&- </dev/null &
    STARTED+=("$!")
    eventually nc -z 127.0.0.1 "$MC_PORT"
}

# herd ARGUMENTS...: runs a herd and sets FOUND to its result, one line of JSON.
herd()
{
    FOUND=$(timeout 300 "$CORRAL_BIN/corral-load" herd --port "${PORT:-1}" --memcache-port "${MC_PORT:-1}" \
        --json "$@")
}

figure()
{
    sed -n "s/.*[{,]\"$1\":\([^,}]*\).*/\1/p" <<<"$FOUND"
}

# so EXPRESSION: true if this awk expression about the results is true
so()
{
    awk -v found="$FOUND" "BEGIN {
        gsub(/[{}\"]/, \"\", found)
        count = split(found, pairs, \",\")
        for (i = 1; i <= count; i++) { split(pairs[i], pair, \":\"); f[pair[1]] = pair[2] + 0 }
        exit !($(sed 's/[a-z][a-z0-9_]*/f["&"]/g' <<<"$1")) }" || {
        printf 'not so: %s\n  of: %s\n' "$1" "$FOUND" >&2
        return 1
    }
}

healthy()
{
    so 'errors == 0 && wrong == 0 && unfinished == 0'
}

# spells ALWAYS UNDISTURBED ARGUMENTS...: runs a herd until both expressions are true, at most 20 times. ALWAYS must
# be true after each run. UNDISTURBED may be false if a process was frozen for a moment.
spells()
{
    local always=$1 undisturbed=$2

    shift 2
    for _ in {1..20}; do
        herd "$@"
        healthy
        so "$always"
        if so "$undisturbed"; then
            return 0
        fi
    done
    return 1
}

@test "if plain clients miss a key of redis or memcached, each of them queries the database" {
    start_redis
    start_memcached
    for driver in plain-resp plain-text; do
        spells 'reads == 100 && rounds == 1 && fetches + hits == 100' \
            'fetches == 100 && peak == 100 && avoided == 0 && p50_ms >= 300 && met == 100' \
            --driver $driver --clients 100 --keys 1 --reads 1 --ttl 0 --fill-ms 300
    done
}

@test "with a lock, or memcached's flag W, one client queries the database and the others wait" {
    start_redis
    start_memcached
    for driver in lock meta meta-blind; do
        spells 'reads == 100 && rounds == 1 && fetches == 1 && peak == 1 && hits == 99' \
            'avoided == 99 && p50_ms >= 200 && requests > 200' \
            --driver $driver --clients 100 --keys 1 --reads 1 --ttl 0 --fill-ms 300 --lease-ms 60000
    done
}

@test "each expiry of a key counts as a new round" {
    start_redis
    spells 'cold_rounds == 2 && cold_fetches == 2 && expired_fetches == expired_rounds && updated_rounds == 0 && stale == 0' \
        'expired_rounds >= 4 && expired_rounds <= 8' \
        --driver lock --unlock eval --clients 20 --keys 2 --ttl 0.5 --fill-ms 20 --think-ms 20 --lease-ms 60000 --seconds 2
}

@test "a late fill after a delete leaves an old value, unless the client sends the cas number" {
    start_redis
    start_memcached
    for driver in plain-resp lock plain-text meta-blind; do
        spells 'late == 0' 'changes > 20 && updated_rounds > 5 && stale > 0' --driver $driver --clients 50 --keys 2 \
            --ttl 0 --fill-ms 50 --think-ms 10 --update-rate 40 --seconds 1.5
    done
    spells 'stale == 0' 'changes > 20 && updated_rounds > 5 && late > 0' --driver meta --clients 50 --keys 2 \
        --ttl 0 --fill-ms 50 --think-ms 10 --update-rate 40 --seconds 1.5
}

@test "if the writer stores the new value itself, no client has to load it" {
    start_redis
    spells 'updated_rounds == 0 && rounds <= 2' 'changes > 50' --driver plain-resp --clients 10 --keys 2 --ttl 0 \
        --fill-ms 5 --think-ms 10 --ramp-ms 1000 --update set --update-rate 50 --seconds 2
}

@test "if the owner of a lock dies, the others wait until the lock expires" {
    start_redis
    spells 'rounds == 1 && killed == 2 && reads == 18' 'fetches == 3 && p50_ms >= 800' \
        --driver lock --clients 20 --keys 1 --reads 1 --ttl 0 --fill-ms 50 --lease-ms 400 --kill-first 2
}

@test "the same seed leads to the same results" {
    local first

    start_redis
    set -- --driver plain-resp --clients 1 --keys 20 --reads 60 --ttl 0 --fill-ms 2 --think-ms 1 --kill-filler 0.5
    herd "$@" --seed 9
    first="$(figure fetches) $(figure killed) $(figure hits)"
    so 'fetches + hits == 60 && reads + killed == 60 && killed > 5'
    herd "$@" --seed 9
    [ "$(figure fetches) $(figure killed) $(figure hits)" = "$first" ]
    herd "$@" --seed 10
    [ "$(figure fetches) $(figure killed) $(figure hits)" != "$first" ]
}

@test "a node serves plain redis and memcached clients with the same keys" {
    start_node
    herd --driver plain-resp,plain-text --clients 60 --keys 3 --reads 3 --ttl 0 --fill-ms 30 --think-ms 20
    healthy
    so 'reads == 180 && cold_rounds == 3 && rounds == 3'
}

@test "clients with GETLEASE, lease-get and meta flags share one query, and get no old values" {
    start_node --lease-min-ms 60000 --lease-default-ms 60000 --lease-max-ms 60000
    spells 'reads == 90 && rounds == 1 && fetches == 1 && hits == 89' 'avoided == 89' \
        --driver getlease,lease-get,meta --clients 90 --keys 1 --reads 1 --ttl 0 --fill-ms 200 --lease-ms 60000
    spells 'stale == 0' 'changes > 20 && updated_rounds > 5 && late > 0' --driver getlease,lease-get,meta --clients 60 \
        --keys 3 --ttl 0 --fill-ms 50 --think-ms 10 --update-rate 40 --seconds 1.5
    # After the client with the lease has died, the next one gets a lease when the first has expired.
    is OK cli CONFIG SET lease-min-ms 500 lease-default-ms 500
    spells 'rounds == 1 && killed == 1 && reads == 59' 'fetches == 2' \
        --driver getlease --resp3 --clients 60 --keys 1 --reads 1 --ttl 0 --fill-ms 200 --kill-first 1
}

@test "with a herd-protect rule, only one plain client queries the database" {
    start_node --herd-protect '* park 60000 lease 60000'
    spells 'reads == 100 && rounds == 1 && fetches <= 2 && hits + fetches == 100' 'avoided == 99' \
        --driver plain-resp,plain-text --clients 100 --keys 1 --reads 1 --ttl 0 --fill-ms 200
}

# If a load is overdue, these hot keys take its value on probation (server/herd/README.md).
@test "with a herd-protect rule, plain clients get no old values, whether the writer deletes or stores keys" {
    start_node --herd-protect '* park 5000' --lease-max-ms 60000
    for update in delete set; do
        spells 'hits > 0' 'stale == 0 && changes > 20 && late > 0' --driver plain-resp,plain-text,lock --clients 60 \
            --keys 3 --ttl 0 --fill-ms 50 --think-ms 10 --update $update --update-rate 40 --key-prefix $update: \
            --seconds 1.5
    done
}

@test "corral-load herd explains wrong options and missing servers" {
    start_redis
    run timeout 300 "$CORRAL_BIN/corral-load" herd --port "$PORT" --driver getlease --clients 5
    [ "$status" = 1 ]
    [[ "$output" == *"no read ended with a value: -ERR unknown command"* ]]
    run timeout 300 "$CORRAL_BIN/corral-load" herd --port 1
    [ "$status" = 1 ]
    [[ "$output" == *"no server at 127.0.0.1 port 1"* ]]
    run "$CORRAL_BIN/corral-load" herd --driver plain
    [ "$status" = 2 ]
    run "$CORRAL_BIN/corral-load" herd --driver plain-text --ttl 0.5
    [ "$status" = 2 ]
    run "$CORRAL_BIN/corral-load" herd --driver lock --update invalidate --update-rate 1
    [ "$status" = 2 ]
    run "$CORRAL_BIN/corral-load" herd --help
    [ "$status" = 0 ]
    [[ "$output" == *"--kill-filler"* ]]
}

herd_waits()
{
    herd --clients 100 --keys 5 --reads 5 --fill-ms 20
    [ "$(info herd_parked)" -gt 0 ]
}

# The node first has to learn how long these keys take to load.
@test "the deletes with which a run begins do not turn off the protection without a rule" {
    start_node
    eventually herd_waits
}
