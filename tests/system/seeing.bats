#!/usr/bin/env bats
# CONFIG REWRITE, commandstats, the slowlog, LATENCY and INFO prefixes.

setup() { load helper; }
teardown() { stop_all; }

@test "CONFIG REWRITE keeps comments, order and unchanged lines, and adds new options at the end" {
    local conf=$BATS_TEST_TMPDIR/conf

    printf '%s\n' "# mine" "maxmemory 64mb   " "" "  Hz 20" "timeout 0" "# twice" "hz 30" >"$conf"
    chmod 640 "$conf"
    NODE_FILE=("$conf")
    start_node
    is OK cli CONFIG SET maxclients 77 timeout 9 requirepass 'a "b\c' client-query-buffer-limit 2mb
    export REDISCLI_AUTH='a "b\c'
    is OK cli CONFIG REWRITE
    is "# mine
maxmemory 64mb   

hz 30
timeout 9
# twice

# Added by CONFIG REWRITE
port $PORT
memcache-port $MC_PORT
requirepass \"a \\\"b\\\\c\"
threads 1
maxclients 77
client-query-buffer-limit 2mb
self-check yes" cat "$conf"
    is 640 stat -c %a "$conf"
    is OK cli CONFIG SET maxclients 78
    is OK cli CONFIG REWRITE
    is 1 grep -c '# Added by' "$conf"
    is 1 grep -c maxclients "$conf"
    stop_node
    start_node
    is $'maxclients\n78' cli CONFIG GET maxclients
    is $'client-query-buffer-limit\n2097152' cli CONFIG GET client-query-buffer-limit
    is conf ls "$BATS_TEST_TMPDIR" --hide 'log.*'
}

@test "if CONFIG REWRITE fails, it says why and changes nothing" {
    local conf=$BATS_TEST_TMPDIR/sub/conf

    start_node
    is "ERR The server is running without a config file" cli CONFIG REWRITE
    stop_node
    mkdir "$BATS_TEST_TMPDIR/sub"
    echo "hz 20" >"$conf"
    NODE_FILE=("$conf")
    start_node
    echo "hz twenty" >"$conf"
    run cli CONFIG REWRITE
    [[ $output == "ERR Rewriting config file: 'hz' cannot be 'twenty'"* ]]
    is "hz twenty" cat "$conf"
    rm "$conf"
    is "ERR Rewriting config file: No such file or directory" cli CONFIG REWRITE
    is "" ls "$BATS_TEST_TMPDIR/sub"
}

@test "INFO commandstats counts every request of a pipeline, on all workers" {
    start_node --threads 2
    load_with --connections 8 --pipeline 64 --ratio 1:1 --keys 1000 --requests 20000 --seconds 60
    cli INFO commandstats | tr -d '\r' | awk -F'[:=,]' '/^cmdstat_(get|set):/ { calls += $3; usec += $5 }
        END { if (calls < 20000 || usec == 0) { print calls, usec; exit 1 } }'
    cli CONFIG RESETSTAT
    ! cli INFO commandstats | grep -q cmdstat_get
}

# APPEND of 8 MiB has to copy the value, so it is slow.
@test "a slow request appears in SLOWLOG and in LATENCY" {
    start_node --slowlog-log-slower-than 2000 --latency-monitor-threshold 1
    head -c 8388608 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/big"
    for i in 1 2 3 4 5; do
        cli -x APPEND big <"$BATS_TEST_TMPDIR/big" >/dev/null
    done
    cli SLOWLOG GET | grep -qi append
    # KEYS takes turns with other requests. All turns together are slow.
    seq 200000 | sed 's/.*/SET k:& 1/' | cli --pipe >/dev/null
    is "" cli KEYS 'none*'
    cli SLOWLOG GET | grep -qx keys
    cli LATENCY LATEST | grep -q command
    cli LATENCY DOCTOR | grep -q command
    is OK cli CONFIG SET latency-monitor-threshold 0 # on a busy machine, these two commands may take a millisecond
    [ "$(cli LATENCY RESET)" -ge 1 ]
    is "" cli LATENCY LATEST
}

@test "redis-cli as a cluster client works against one node" {
    start_member 0
    eventually together 1
    is OK cli -c SET '{a}b' 1
    is 1 cli -c GET '{a}b'
    is OK cli -c -n 0 MSET x 1 y 2
    cli CLUSTER INFO | grep -q cluster_state:ok
    redis-cli --cluster check "127.0.0.1:$PORT" | grep -q 'All 16384 slots covered'
}

@test "INFO prefixes shows which groups of keys take the memory" {
    start_node
    is "# Prefixes" echo "$(cli INFO prefixes | tr -d '\r')"
    value=$(printf '%0100d' 0)
    {
        seq 300 | sed "s/.*/SET shop:user:& $value/"
        seq 500 | sed "s/.*/SET shop:page:&:html 1/"
        echo 'SET "odd\r\n,name=x:1" 1'
        echo 'SET plain 1'
        seq 150 | sed 's/.*/GET shop:user:&/'
    } | cli --pipe >/dev/null
    run cli INFO prefixes
    [[ ${lines[1]} == "prefix0:keys=300,bytes="*",read_percent=50,name=shop:user"* ]]
    [[ ${lines[2]} == "prefix1:keys=500,bytes="*",read_percent=0,name=shop:page"* ]]
    [[ $output == *'name=odd\r\n,name=x'* ]]
    [[ $output == *'keys=1,bytes='*',read_percent=0,name='$'\r'* ]]
}

@test "corral why prints the answer of CORRAL WHY" {
    start_node
    is OK cli SET key value
    is 1 cli DEL key
    run -0 "$CORRAL_BIN/corral" -p "$PORT" why key
    [[ $output == "deleted "*" with DEL" ]]
    is "$(cli CORRAL WHY)" "$CORRAL_BIN/corral" -p "$PORT" why
}

@test "corral why finds a key in any database" {
    start_node
    is OK cli -n 2 SET key value
    is 1 cli -n 2 DEL key
    [[ $(corral why key) == "database 2: deleted "*" with DEL" ]]
    is OK cli SET key value
    run -0 corral why key
    [[ ${#lines[@]} = 2 && ${lines[0]} == "database 0: the key exists" && ${lines[1]} == "database 2: deleted "* ]]
    is "the key exists" corral why --db 0 key
    [[ $(corral -u "redis://127.0.0.1:$PORT/2" why key) == "deleted "* ]]
    run -1 corral why --db 200 key
    [[ $(corral why other) == "never stored, as far as this node remembers"* ]]
    is OK cli FLUSHALL
    run -0 corral why other
    [[ ${#lines[@]} = 1 && $output == "never stored since its database was emptied"* ]]

    is OK cli ACL SETUSER limited on '>secret' '~*' +@all -select
    run -0 corral -u limited -a secret why other
    [[ $output == *"does not cover database 1"* ]]
}

# memcached_stores KEY EXPIRY BYTES: prints the reply to a set.
memcached_stores()
{
    local link reply
    exec {link}<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf 'set %s 0 %d %d\r\n%0*d\r\n' "$1" "$2" "$3" "$3" 0 >&"$link"
    read -r -t 60 reply <&"$link"
    exec {link}>&-
    echo "${reply%$'\r'}"
}

@test "CORRAL WHY knows an expiry in the past, a value that was too large, and SWAPDB" {
    start_node --max-item-size 1mb
    is STORED memcached_stores days-60 5184000 1
    is OK cli SET exat 1 EXAT 3600
    for key in days-60 exat; do
        [[ $(cli CORRAL WHY "$key") == "expired "*" with an expiry in the past. "* ]]
    done

    # The first size is too large only together with the key.
    for size in 1048575 2000000; do
        is "SERVER_ERROR object too large for cache" memcached_stores "memcached-$size" 0 "$size"
        [[ $(printf '%0*d' "$size" 0 | cli -x SET "redis-$size") == *max-item-size* ]]
        for key in "memcached-$size" "redis-$size"; do
            [[ $(cli CORRAL WHY "$key") == "its value was refused "*" larger than max-item-size" ]]
        done
    done

    is OK cli SET swapped 1
    is OK cli SWAPDB 0 1
    [[ $(cli CORRAL WHY swapped) == "gone since SWAPDB "* ]]
    [[ $(cli -n 2 CORRAL WHY swapped) == "never stored"* ]]
    is OK cli SET swapped 2
    is 1 cli DEL swapped
    [[ $(cli CORRAL WHY swapped) == "deleted "* ]]
    is OK cli FLUSHDB
    [[ $(cli CORRAL WHY other) == "never stored since its database was emptied "* ]]
}

# With 100000 keys, it takes half a minute.
# bats test_tags=extended
@test "CORRAL WHY and INFO misses know why keys are gone, in whatever way they went" {
    wait_for_nodes
    start_cluster 3 --maxmemory 64mb --herd-grace-ms 60000
    python3 "$BATS_TEST_DIRNAME/seeing/causes.py" "${KEYS:-30000}" "$MC_PORT" "${PIDS[2]}" "${PORTS[@]}"
}
