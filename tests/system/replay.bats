#!/usr/bin/env bats
# corral-load replay sends traces to real servers. It reads each key, and stores it after a miss.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
}

teardown()
{
    stop_all
}

replay()
{
    "$CORRAL_BIN/corral-load" replay "$@" --json
}

# member NAME: prints this field of the JSON line on standard input
member()
{
    sed -n "s/.*[{,]\"$1\":\([^,}]*\).*/\1/p"
}

# some_keys REQUESTS KEYS: prints random keys, and some of them more often
some_keys()
{
    awk -v n="$1" -v k="$2" 'BEGIN { srand(4); for (i = 0; i < n; i++) print 1 + int(k * rand() * rand()) }'
}

@test "if everything fits into memory, each key misses once, with both protocols and any pipeline" {
    some_keys 20000 2000 >keys
    hits=$((20000 - $(sort -u keys | wc -l)))
    for pipeline in 1 64; do
        start_node --maxmemory 64mb
        [ "$(replay keys --port "$PORT" --pipeline $pipeline | member hits)" = $hits ]
        cli FLUSHALL
        replay keys --port "$MC_PORT" --protocol memcache --pipeline $pipeline --pid "$PID" >out
        [ "$(member hits <out)" = $hits ]
        [ "$(member corrupt <out)" = 0 ]
        [ "$(member rss_kib <out)" -gt 1000 ]
        stop_all
    done
}

@test "corral-load warns if the server was not empty" {
    some_keys 2000 200 >keys
    start_node --maxmemory 64mb
    replay keys --port "$PORT" 2>notes >out
    [ ! -s notes ]
    replay keys --port "$PORT" 2>notes >out
    [ "$(member hits <out)" = 2000 ]
    grep -q 'the server had keys of this trace before' notes
}

@test "if the newest request comes first, the trace is played backwards, with a warning" {
    some_keys 3000 200 >keys
    hits=$((3000 - $(sort -u keys | wc -l)))
    { echo time,key && awk '{ print 3000 - NR "," $1 }' keys; } >newest.csv
    { echo time,key && awk '{ print NR "," $1 }' keys; } >oldest.csv
    start_node --maxmemory 64mb
    [ "$(replay newest.csv --port "$PORT" 2>notes | member hits)" = $hits ]
    grep -q '^corral-load: newest.csv: its requests are not in the order of their times, ' notes
    cli FLUSHALL
    [ "$(replay oldest.csv --port "$PORT" 2>notes | member hits)" = $hits ]
    [ ! -s notes ]
}

@test "the server gets the sizes, writes and deletes of the trace" {
    cat >ops.csv <<'END'
time,key,size,op
0,a,1000,set
5,a,1000,get
6,b,70000,get
7,b,70000,get
8,a,1000,delete
9,a,1000,get
10,c,3,get
END
    start_node --maxmemory 64mb
    replay ops.csv --port "$PORT" --key-size 20 >out
    [ "$(member reads <out)" = 5 ]
    [ "$(member hits <out)" = 2 ]
    [ "$(member writes <out)" = 1 ]
    [ "$(member deletes <out)" = 1 ]
    is 3 cli DBSIZE
    for key in $(cli KEYS '*'); do cli STRLEN "$key"; done | sort -n >lengths
    [ "$(tr '\n' ' ' <lengths)" = "1 980 69980 " ]
}

@test "keys without sizes get them from a published table" {
    printf '| cluster | key size | value size |\n|:--:|:--:|:--:|\n| one | 40 | 300 |\n| two | N/A | N/A |\n' >sizes.md
    seq 1 100 >keys
    start_node --maxmemory 64mb
    replay keys --port "$PORT" --sizes-from sizes.md | member fills | grep -qx 100
    key=$(cli RANDOMKEY)
    [ ${#key} -eq 40 ]
    is 300 cli STRLEN "$key"
    sed 's/$/\r/' sizes.md | iconv -t UTF-16 >windows.md
    replay keys --port "$PORT" --sizes-from windows.md | member hits | grep -qx 100
    run "$CORRAL_BIN/corral-load" replay keys --port "$PORT" --sizes-from keys
    [ "$status" -eq 1 ]
    [[ "$output" == *"has no table with the columns"* ]]
}

# The simulator gets the number of items that the node could keep. maxmemory is large, so that the buffers of clients
# hardly matter.
# bats test_tags=extended
@test "the hit ratio of a node is the one that the simulator predicts" {
    some_keys 200000 40000 >keys
    for policy in adaptive s3fifo lru lfu; do
        start_node --maxmemory 64mb --maxmemory-policy allkeys-$policy
        live=$(replay keys --port "$PORT" --pipeline 32 --value-size 4000 | member hit_ratio)
        items=$(cli DBSIZE)
        stop_all
        misses=$("$CORRAL_BIN/corral-sim" keys --quiet --policies $policy --sizes "$items" |
            awk -v p=$policy '$1 == p { sub(/\*/, "", $2); print $2; exit }')
        echo "$policy: $live live with $items items, misses in the simulator: $misses"
        awk -v l="$live" -v m="$misses" 'BEGIN { d = l - (1 - m); exit !(l > .1 && d < .03 && d > -.03) }'
    done
}

@test "errors say why a trace cannot be replayed" {
    start_node --maxmemory 64mb
    printf '1 7 100\n2 8 -5\n' >negative.tr
    run "$CORRAL_BIN/corral-load" replay negative.tr --port "$PORT"
    [ "$status" -eq 1 ]
    [[ "$output" == *"negative.tr:2: column 3: a size cannot be negative"* ]]
    run "$CORRAL_BIN/corral-load" replay nowhere --port "$PORT"
    [ "$status" -eq 1 ]
    [[ "$output" == *"No such file"* ]]
    run "$CORRAL_BIN/corral-load" replay --port "$PORT"
    [ "$status" -eq 2 ]
    run "$CORRAL_BIN/corral-load" replay negative.tr --port "$PORT" --protocol meta
    [ "$status" -eq 2 ]
    stop_all
    seq 1 10 >keys
    run "$CORRAL_BIN/corral-load" replay keys --port "$PORT"
    [ "$status" -eq 1 ]
    [[ "$output" == *"no server at"* ]]
}

@test "corral-load reads numbers with k or m, and names a wrong one" {
    run -0 "$CORRAL_BIN/corral-load" --rate 50k --keys 2m --version
    run -2 "$CORRAL_BIN/corral-load" --connections 2m --version
    [[ $output == *"--connections wants a number from 1 to 100000, not '2m'"* ]]
}
