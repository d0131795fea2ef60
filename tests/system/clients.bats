#!/usr/bin/env bats
# Real clients that send many requests at once, and the programs of Corral.

setup() { load helper; }
teardown() { stop_all; }

# Prints what connection 5 receives before PONG, without the lengths of strings.
replies_up_to_pong()
{
    local line

    while IFS= read -r -t 60 line <&5 && [[ $line != +PONG* ]]; do
        [[ $line == \$* ]] || printf '%s\n' "${line%$'\r'}"
    done
}

# bats test_tags=extended
@test "KEYS of half a million keys does not delay other clients, and its own replies stay in order" {
    local keys=500000
    sanitized && keys=100000
    start_node --maxmemory 512mb
    load_with --keys "$keys" --value-size 10 --preload --seconds 0 --pipeline 32 >/dev/null
    cli -n 1 SET lonely 1
    exec 5<>"/dev/tcp/127.0.0.1/$PORT" 6<>"/dev/tcp/127.0.0.1/$PORT"
    eventually is_overtaken
    is $'*0\n:'"$keys"$'\n+OK\n*1\nlonely\nlonely' replies_up_to_pong
    # In a transaction, KEYS runs without a break.
    printf 'MULTI\r\nKEYS l*\r\nRANDOMKEY\r\nEXEC\r\nCLIENT REPLY OFF\r\nKEYS *\r\nCLIENT REPLY ON\r\nPING\r\n' >&5
    is $'+OK\n+QUEUED\n+QUEUED\n*2\n*1\nlonely\nlonely\n+OK' replies_up_to_pong
    is "$keys" keys_listed
    # If a client disconnects, its KEYS ends as well.
    for _ in 1 2 3 4 5; do
        printf 'KEYS *\r\n' >&6
        exec 6>&-
        exec 6<>"/dev/tcp/127.0.0.1/$PORT"
    done
    exec 5>&- 6>&-
    eventually is 1 info connected_clients
    is "" cli -n 2 RANDOMKEY
    is "" cli -n 2 KEYS '*'
}

# Checks that a PING is answered before another client's KEYS ends. If this test freezes for longer than KEYS takes,
# it sees nothing, and has to try again.
is_overtaken()
{
    if [ -n "${walked:-}" ]; then
        replies_up_to_pong
        printf 'SELECT 0\r\nPING\r\n' >&5
        replies_up_to_pong
    fi
    walked=yes
    printf 'KEYS nothing\r\nDBSIZE\r\nSELECT 1\r\nKEYS l*\r\nRANDOMKEY\r\nPING\r\n' >&5
    printf 'PING\r\n' >&6
    read -r -t 60 -u 6
    not read -t 0 -u 5 # KEYS has not ended yet
}

keys_listed()
{
    cli KEYS '*' | sort -u | wc -l
}

@test "if KEYS returns more than client-output-buffer-limit, only its own connection is closed" {
    start_node --client-output-buffer-limit 1mb
    load_with --keys 100000 --value-size 10 --preload --seconds 0 --pipeline 32 >/dev/null
    [[ $(cli KEYS '*' 2>&1) == *"closed the connection"* ]]
    is 1 info client_output_limit_closed
    is 100000 scanned
}

# Lists all keys by SCAN. The node limits the number of keys in each reply, whatever COUNT says.
scanned()
{
    local cursor=0 part=$BATS_TEST_TMPDIR/part

    while :; do
        cli SCAN "$cursor" COUNT 100000000 >"$part"
        cursor=$(head -n 1 "$part")
        tail -n +2 "$part"
        [ "$cursor" != 0 ] || break
    done | sort -u | wc -l
}

@test "all 10000 commands of a pipeline are answered in order" {
    start_node
    seq 10000 | sed 's/.*/SET key:& value:&/' | cli --pipe >"$BATS_TEST_TMPDIR/pipe"
    grep -q 'errors: 0, replies: 10000' "$BATS_TEST_TMPDIR/pipe"
    is 10000 cli DBSIZE
    seq 10000 | sed 's/.*/GET key:&/' | cli >"$BATS_TEST_TMPDIR/got"
    seq 10000 | sed 's/^/value:/' | cmp - "$BATS_TEST_TMPDIR/got"
}

@test "10000 memcached commands sent at once are answered in order" {
    start_node
    { seq 10000 | awk '{ printf "set k%d 0 0 %d\r\n%d\r\n", $1, length($1), $1 }'; printf 'quit\r\n'; } |
        nc -w 60 127.0.0.1 "$MC_PORT" >"$BATS_TEST_TMPDIR/stored"
    is 10000 grep -c '^STORED' "$BATS_TEST_TMPDIR/stored"
    { seq 10000 | awk '{ printf "get k%d\r\n", $1 }'; printf 'quit\r\n'; } |
        nc -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r' >"$BATS_TEST_TMPDIR/got"
    seq 10000 | awk '{ printf "VALUE k%d 0 %d\n%d\nEND\n", $1, length($1), $1 }' |
        cmp - "$BATS_TEST_TMPDIR/got"
}

@test "memcached's get of several keys returns those that exist, in the order of the request" {
    start_node
    cli MSET a 1 b 22 c 333 >/dev/null
    is $'VALUE c 0 3\n333\nVALUE a 0 1\n1\nVALUE b 0 2\n22\nEND' memcache "get c nowhere a b"
}

@test "quiet mg commands return only hits, and mn ends them" {
    start_node
    cli MSET a 1 c 3 >/dev/null
    is $'VA 1 ka\n1\nVA 1 kc\n3\nMN' memcache "mg a k v q" "mg b k v q" "mg c k v q" mn
}

@test "redis-cli --scan finds all 10000 keys, and with a pattern only the matching ones" {
    start_node
    seq 10000 | sed 's/.*/SET key:& x/' | cli --pipe >/dev/null
    cli --scan | sort -u >"$BATS_TEST_TMPDIR/found"
    seq 10000 | sed 's/^/key:/' | sort | cmp - "$BATS_TEST_TMPDIR/found"
    is 1112 count_matching 'key:1*' # 1, 10 to 19, 100 to 199, 1000 to 1999, 10000
}

count_matching()
{
    cli --scan --pattern "$1" | sort -u | wc -l
}

# bats test_tags=extended
@test "redis-benchmark and corral-load use two workers with several threads, and no value is wrong" {
    start_node --threads 2
    is 2 info worker_threads
    redis-benchmark -h 127.0.0.1 -p "$PORT" --threads 4 -c 20 -n 20000 -r 1000 -P 4 -t set,get,incr,mset -q \
        >"$BATS_TEST_TMPDIR/bench" 2>&1
    [ "$(tr '\r' '\n' <"$BATS_TEST_TMPDIR/bench" | grep -c 'requests per second')" -ge 4 ]
    load_with --threads 2 --connections 20 --keys 5000 --ratio 3:1 --pipeline 4 --preload --seconds 1 --verify \
        >"$BATS_TEST_TMPDIR/load"
    is 0 wrong_values
}

# Many clients send single requests, at a rate at which pauses save CPU time.
has_paused()
{
    load_with --connections 50 --keys 100 --rate 40000 --seconds 0.5 >/dev/null
    [ "$(info worker_pauses)" -gt 0 ]
}

# bats test_tags=alone,extended
@test "workers pause between their turns only with worker-pauses yes" {
    start_node --threads 1
    not has_paused
    is 0 info worker_pauses
    is OK cli CONFIG SET worker-pauses yes
    for _ in 1 2 3 4 5 6; do has_paused && return; done
    skip 'this machine is too busy or too slow for 25,000 requests a second'
}

# Adds up the errors of both parts of the run: filling the cache and measuring.
wrong_values()
{
    grep -o '[0-9]* refused, [0-9]* wrong' "$BATS_TEST_TMPDIR/load" | awk '{ n += $1 + $3 } END { print n + 0 }'
}

@test "redis and memcached clients use two workers at once, and no value is wrong" {
    start_node --threads 2
    for protocol in memcache meta; do
        "$CORRAL_BIN/corral-load" --port "$MC_PORT" --protocol "$protocol" --connections 8 --keys 2000 \
            --ratio 1:1 --preload --requests 10000 --seconds 10 --verify \
            >"$BATS_TEST_TMPDIR/load.$protocol" 3>&- &
        STARTED+=($!) pids="$pids $!"
    done
    load_with --connections 8 --keys 2000 --ratio 1:1 --preload --requests 10000 --seconds 10 --verify \
        >"$BATS_TEST_TMPDIR/load.resp"
    for pid in $pids; do
        wait "$pid"
    done
    cat "$BATS_TEST_TMPDIR"/load.* >"$BATS_TEST_TMPDIR/load"
    is 6 grep -c ' 0 refused, 0 wrong' "$BATS_TEST_TMPDIR/load"
    is 0 wrong_values
}

@test "memccapable accepts the text protocol" {
    needs memccapable
    start_node
    run timeout 300 memccapable -h 127.0.0.1 -p "$MC_PORT" -a -t 60 3>&-
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *"All tests passed"* ]]
}

@test "the tools of libmemcached can store, read and delete keys, and show statistics" {
    needs memccp
    start_node
    servers=127.0.0.1:$MC_PORT
    printf hello >"$BATS_TEST_TMPDIR/note"
    memccp --servers="$servers" "$BATS_TEST_TMPDIR/note"
    is hello cli GET note
    is hello memccat --servers="$servers" note
    memcrm --servers="$servers" note
    is 0 cli EXISTS note
    memcstat --servers="$servers" >"$BATS_TEST_TMPDIR/stat"
    grep -q "pid: $PID" "$BATS_TEST_TMPDIR/stat"
    grep -q "curr_items: 0" "$BATS_TEST_TMPDIR/stat"
}

@test "corral status compares maxmemory with the memory that it limits" {
    start_node --maxmemory 32mb --pack no
    seq 50000 | sed "s/.*/SET page:& $(printf '%01000d' 0)/" | cli --pipe >/dev/null
    is_full() { corral status | grep -E '^memory .* of 32.0 MiB \(([7-9][0-9]|100) %\), resident '; }
    eventually is_full
}

@test "corral: status, info, ping, config, flush" {
    start_node --maxmemory 64mb
    cli MSET a 1 b 2 >/dev/null
    corral status >"$BATS_TEST_TMPDIR/status"
    grep -q "pid $PID" "$BATS_TEST_TMPDIR/status"
    grep -q "of 64.0 MiB" "$BATS_TEST_TMPDIR/status"
    grep -q "^keys *2," "$BATS_TEST_TMPDIR/status"
    is PONG corral ping
    corral info keyspace | grep -q '^db0:keys=2,'
    is "maxmemory 67108864" corral config get maxmemory
    is "hz is now 20" corral config set hz 20
    is "hz 20" corral config get hz
    is "all keys are gone" corral flush </dev/null
    is 0 cli DBSIZE
}

@test "every program explains its options, and suggests the right name after a typing mistake" {
    says() # exit code, beginning of standard output, beginning of the errors, program and arguments
    {
        local code=$1 out=$2 err=$3 status=0
        shift 3
        "$CORRAL_BIN/$@" >"$BATS_TEST_TMPDIR/out" 2>"$BATS_TEST_TMPDIR/err" </dev/null || status=$?
        echo "$* has ended with $status"
        [ "$status" = "$code" ]
        [[ $(cat "$BATS_TEST_TMPDIR/out") == "$out"* ]]
        [[ $(cat "$BATS_TEST_TMPDIR/err") == "$err"* ]]
        [ -n "$out" ] || [ ! -s "$BATS_TEST_TMPDIR/out" ]
        [ -n "$err" ] || [ ! -s "$BATS_TEST_TMPDIR/err" ]
    }
    local program

    for program in corral corrald corral-load 'corral-load herd' corral-sim 'corral up' 'corral status' 'corral keygen'; do
        # shellcheck disable=SC2086
        says 0 "$([[ $program == corral-load* ]] || echo 'usage: ')${program% [sk]*}" "" $program --help
    done
    for program in corral corrald corral-load corral-sim; do
        says 0 "$program " "" $program --version
        says 0 "$([ $program = corral-load ] || echo 'usage: ')$program" "" $program -h
    done
    says 0 "usage: corral " "" corral help
    says 1 "" "usage: corral " corral
    says 1 "" "corral: no such option: --prot; did you mean --port?" corral --prot 1 ping
    says 1 "" "corral: a port is a number from 1 to 65535, not '6379x'" corral -p 6379x ping
    says 1 "" "corral: what is 'statsu'? Did you mean 'status'?" corral statsu
    says 1 "" "corral: keygen has no option --hlp" corral keygen --hlp
    says 1 "" "corrald: option 'maxmemry': there is no such option; did you mean 'maxmemory'?" corrald --maxmemry 1gb
    says 2 "" "corral-load: no such option: --conections (did you mean --connections?)" corral-load --conections=3
    says 2 "" "corral-sim: no such option: --policy (did you mean --policies?)" corral-sim --policy lru trace
    says 2 "" "corral-sim: --out wants a value" corral-sim trace --out
}

@test "each command of corral explains itself, and says in one line what is missing" {
    local command

    "$CORRAL_BIN/corral" --help | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p' | sort -u >"$BATS_TEST_TMPDIR/commands"
    is 27 grep -c . "$BATS_TEST_TMPDIR/commands"
    while read -r command; do
        run "$CORRAL_BIN/corral" "$command" --help
        [ "$status" -eq 0 ]
        [[ $output == "usage: corral $command"*"Example: corral $command"* ]]
    done <"$BATS_TEST_TMPDIR/commands"

    # None of these reaches a node.
    for command in ring drain join forget import 'import --follow' up 'up 33' 'config get' 'config set hz' restart backup restore 'restore --replace' pack-try record 'protect --remove' 'protect no' 'protect a;b'; do
        # shellcheck disable=SC2086
        run "$CORRAL_BIN/corral" -p 1 $command
        [ "$status" -eq 1 ]
        [ "${#lines[@]}" -eq 1 ]
        [[ $output == "corral: ${command%% *} needs "*", for example: corral ${command%% *} "* ]]
    done
    for command in 'flush now' 'ping 10.0.0.1' 'ring a b' 'import a b' 'up 2 x'; do
        # shellcheck disable=SC2086
        run "$CORRAL_BIN/corral" -p 1 $command
        [ "$status" -eq 1 ]
        [ "$output" = "corral: ${command%% *}: '${command##* }' was not expected; see corral ${command%% *} --help" ]
    done
    cd "$BATS_TEST_TMPDIR"
    [[ $("$CORRAL_BIN/corral" keygen help) == "usage: corral keygen"* ]]
    [ ! -e help ]
}

@test "corral says what is wrong, and ends with exit code 1" {
    start_node
    run corral config get nothing-like-this
    [ "$status" -eq 1 ]
    run corral frobnicate
    [ "$status" -eq 1 ]
    [[ $output == *"what is 'frobnicate'?"* ]]
    for command in nodes voters 'ring key' 'join 127.0.0.1'; do
        run corral $command
        [ "$status" -eq 1 ]
        [ "$output" = "corral: this node is alone (cluster-enabled is no)" ]
    done
    stop_node
    run corral ping
    [ "$status" -eq 1 ]
    [[ $output == *"no node at 127.0.0.1 port $PORT"* ]]
}
