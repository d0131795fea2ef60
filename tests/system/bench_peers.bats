#!/usr/bin/env bats
# bench/run --peer adds a column for any other server to the tables. Also tests what bench/run needs of corral-load.
# bats file_tags=extended

setup() { load helper; }
teardown() { stop_all; }

# Runs the shortest possible benchmark, and sets $status and $output.
bench()
{
    needs redis-server
    needs memcached
    for _ in 1 2 3; do
        run env BENCH_QUICK=1 BENCH_ROUNDS=1 BENCH_SECONDS=0.5 BENCH_KEYS=100 BENCH_PORT="$(free_port)" \
            BENCH_CORRALD="$CORRAL_BIN/corrald" BENCH_LOAD="$CORRAL_BIN/corral-load" \
            "$CORRAL_ROOT/bench/run" "$@" 3>&-
        # Another test may have taken one of the ports in the meantime.
        [[ $output == *'already in use'* || $output == *'is taken'* ]] || break
    done
}

not_started() # WORDS ARGUMENTS...
{
    local words=$1

    shift
    bench "$@"
    [ "$status" -eq 1 ] || return 1
    [[ $output == *"$words"* ]] || { printf 'it did not say "%s": %s\n' "$words" "$output" >&2; return 1; }
}

# Prints the sum of one column in the first table. A single row may be 0, because on a busy machine a round can end
# before the first request.
column() # TITLE
{
    awk -F ' *[|] *' -v column="$1" '
        !head && /^[|] server CPU/ { for (i = 1; i <= NF; i++) if ($i == column) at = i; head = 1 }
        head && /^$/ { exit }
        at { sum += $at }
        END { print sum + 0 }' <<<"$output"
}

@test "bench/run finds mistakes in --peer before it starts a server" {
    not_started 'takes NAME=COMMAND' --peer
    not_started 'takes NAME=COMMAND' --peer server
    not_started 'takes NAME=COMMAND' --peer other=
    not_started 'lower-case letters and digits' --peer 'my-server=run {port}'
    not_started "already a server called 'redis'" --peer 'redis=run {port}'
    not_started "already a server called 'other'" --peer 'other=run {port}' --peer='other=run {port}'
    not_started 'needs {port}' --peer 'other=run -p 1234'
    not_started 'there is no process 99999999' --peer other=127.0.0.1:1234,99999999
    not_started "no option is called '--pear'" --pear 'other=run {port}'
    not_started "no experiment is called 'all'" all
}

@test "if a peer does not start, bench/run shows the peer's error" {
    not_started 'no such disk' --peer "other=sh -c 'echo no such disk' {port}" meta
    [[ $output == *'other does not answer'* ]]
}

@test "bench/run measures a peer that it starts itself, and one that is running already" {
    start_node
    bench --peer "started=$CORRAL_BIN/corrald --port 0 --memcache-port {port} --threads {threads}" \
        --peer "running=127.0.0.1:$MC_PORT,$PID" meta
    [ "$status" -eq 0 ]
    for name in started running; do
        [ "$(column "$name meta")" != 0 ]
        [ "$(column "Corral meta / $name meta")" != 0 ]
    done
    # bench/run does not stop a server that was running before.
    is PONG cli PING
}

@test "bench/run full compares full servers, and names their versions" {
    BENCH_VALUES=xml-1k not_started "not 'xml-1k'" full
    BENCH_LOADS=all not_started "not 'all'" full
    ! sanitized || skip "the sanitizer takes most of such a small memory"
    BENCH_VALUES=json-10k BENCH_LOADS=single BENCH_MEMORY=16 bench full
    [ "$status" -eq 0 ]
    [[ $output =~ "| Corral | Corral, \`io-uring no\` | Corral, \`pack no\` | redis "[0-9.]+" | ".*"memcached "[0-9.]+" |" ]]
    [[ $output =~ "| JSON, 10 KB: reads |"(" "[0-9]+\.[0-9]+" |"){8} ]]
    [[ $output =~ "| JSON, 10 KB: reads | CPU time |"(" "[0-9]+\.[0-9]+" |"){2} ]]
}

@test "corral-load --fill stores each key that it has missed, in each protocol" {
    start_node
    for way in "resp $PORT json" "memcache $MC_PORT html" "meta $MC_PORT random"; do
        read -r protocol port values <<<"$way"
        is OK cli FLUSHALL
        run -0 "$CORRAL_BIN/corral-load" --protocol "$protocol" --port "$port" --values "$values" --value-size 2000 --verify \
            --ratio 1:0 --fill --keys 100 --distribution uniform --connections 1 --requests 5000
        [[ $output == *"4800 hit, 100 missing, 100 stored"* ]]
    done
}

@test "corral-load --freeze lets the server run only during its requests" {
    start_node
    kill -STOP "$PID"
    run -0 "$CORRAL_BIN/corral-load" --port "$PORT" --pid "$PID" --freeze --keys 100 --requests 100
    eventually grep -q '^State:.T' "/proc/$PID/status"
    kill -CONT "$PID"
    run -2 "$CORRAL_BIN/corral-load" --port "$PORT" --freeze
}

@test "the JSON and HTML of corral-load shrink like real ones, and its random values not at all" {
    start_node --pack no
    for way in "json 25 40" "html 14 25" "random 100 100"; do
        read -r values least most <<<"$way"
        is OK cli FLUSHALL
        run -0 "$CORRAL_BIN/corral-load" --port "$PORT" --values "$values" --value-size 4000 --keys 1000 --preload --seconds 0
        run -0 corral pack-try "127.0.0.1:$PORT"
        percent=$(grep -oE '[0-9]+ %' <<<"$output")
        echo "$values: $percent"
        [ "${percent% %}" -ge "$least" ]
        [ "${percent% %}" -le "$most" ]
    done
}
