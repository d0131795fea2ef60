#!/usr/bin/env bats
# corral advise recommends a size for running nodes, or says why it cannot. bench/predict measures its accuracy.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
}

teardown() { stop_all; }

start_advising()
{
    "$CORRAL_BIN/corral" advise -p "$PORT" --seconds 1h >said 2>&1 3>&- &
    ADVISER=$!
    STARTED+=("$ADVISER")
    eventually grep -q '^Watching' said
}

stop_advising()
{
    kill -INT "$ADVISER"
    ended "$ADVISER"
}

store() { seq "$1" | sed "s/.*/SETRANGE k& $2 x/" | cli --pipe; } # KEYS BYTES

# read_keys EXPRESSION: reads 12,000 keys, whose numbers awk computes from i.
read_keys() { awk "BEGIN { for (i = 0; i < 12000; i++) print \"GETRANGE k\" ($1), 0, 0 }" | cli --pipe; }

@test "a cluster whose data fits into less memory is told so" {
    start_cluster 2 --maxmemory 128mb
    store 3000 100
    start_advising
    read_keys 'i % 3000 + 1' # too seldom for near copies, whose reads are not sampled
    stop_advising
    cat said
    grep -E '^> +32mb +0.0% +adaptive +0.0% +0$' said
    grep '^Each of the 2 nodes' said
    is $'maxmemory 32mb\nmaxmemory-policy allkeys-adaptive' grep '^maxmemory' said
}

@test "a cache is not shrunk below data that was not read, and the status page gets the curve" {
    needs_web
    choose_port HTTP_PORT
    start_node --maxmemory 32mb --pack no --http-port "$HTTP_PORT"
    store 1000 16000
    start_advising
    read_keys 'i % 10 + 1'
    stop_advising
    grep -x 'maxmemory 32mb' said
    curl -s "127.0.0.1:$HTTP_PORT/metrics" | grep -x 'corral_mrc_hit_ratio{times="2"} 1'
    cli CONFIG SET maxmemory 64mb
    curl -s "127.0.0.1:$HTTP_PORT/metrics" | not grep mrc_hit_ratio
}

@test "if rare keys have not come again, there is no advice, but a time to wait" {
    start_node --maxmemory 32mb --pack no
    store 1000 16000
    start_advising
    read_keys 'i % 100 ? 1 : i / 100 + 2'
    not stop_advising
    cat said
    grep -E '^ +16mb +0.0+% to [01]\.[0-9]+% ' said
    grep 'have not warmed up. It must watch about [0-9]*[smh] longer: --seconds' said
    not grep '^maxmemory' said
}

readers() { cli INFO mrc | sed -n 's/^mrc_sample_readers:\(.\).*/\1/p'; }

@test "a node samples only while one tool reads" {
    start_node
    is 0 readers
    start_advising
    is 1 readers
    run -1 corral advise --seconds 1
    [[ $output == *'another client reads the sample'* ]]
    is 1 readers
    not stop_advising
    grep 'no key was read' said
    is 0 readers
    run -1 corral advise --policies lru,best
    [[ $output == *'there is no policy allkeys-best'* ]]
}

# bats test_tags=extended
@test "a reader that falls behind or goes away leaves nothing behind" {
    start_node
    { echo CORRAL SAMPLE START 0 && echo "MGET $(seq -s ' ' 70000)" && echo CORRAL SAMPLE READ; } |
        redis-cli -p "$PORT" | grep OVERFLOW
    eventually is 0 readers
}
