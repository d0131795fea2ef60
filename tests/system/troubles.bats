#!/usr/bin/env bats
# An operator finds the cause of common troubles on the status page, and with `corral status`. web.bats tests this for
# slow commands.
# bats file_tags=extended

setup()
{
    load helper
    needs_web
}

teardown() { stop_all; }

status_says() { "$CORRAL_BIN/corral" -p "$PORT" status | grep -q "$1"; }

# says TEXT...: `corral status` says the first text, and the status page all of them.
says()
{
    eventually status_says "$1"
    browser --once "${1^}" "${@:2}" >/dev/null
}

@test "too little memory" {
    start_node --http-port "$HTTP_PORT" --maxmemory 32mb --pack no # packed, the values would all fit
    value=$(printf '%01000d' 0)
    seq 100000 | sed "s/.*/SET page:& $value/" | cli --pipe >/dev/null
    seq 20000 | sed 's/.*/GET page:&/' | cli --pipe >/dev/null
    says 'most missed keys were evicted: more memory would help' 'evicted: the memory was full'
    is "100 % of the missed keys begin with page: and were evicted" cli CORRAL WHY
}

@test "times to live that are too short" {
    start_node --http-port "$HTTP_PORT"
    seq 20000 | sed 's/.*/SET page:& 1 PX 1/' | cli --pipe >/dev/null
    seq 20000 | sed 's/.*/GET page:&/' | cli --pipe >/dev/null
    says 'most missed keys had expired: a longer time to live would help more than memory'
    is "100 % of the missed keys begin with page: and had expired after 1 ms" cli CORRAL WHY
}

@test "a program that deletes too much" {
    start_node --http-port "$HTTP_PORT"
    {
        echo CLIENT SETNAME importer
        seq 20000 | sed 's/.*/SET page:& 1\nDEL page:&/'
    } | cli --pipe >/dev/null
    seq 20000 | sed 's/.*/GET page:&/' | cli --pipe >/dev/null
    says 'most missed keys were deleted by clients'
    [[ $(cli CORRAL WHY) == "100 % of the missed keys begin with page: and were deleted by 127.0.0.1:"*" (importer) with DEL" ]]
    get() { curl -s --max-time 60 "http://127.0.0.1:$HTTP_PORT$1"; }
    get /keys | grep -q '"why":\["100 % .* (importer) with DEL"\]'
}

@test "a voter that is missing" {
    start_cluster 3
    stop_node "${PIDS[0]}"
    start_member 0 --http-port "$HTTP_PORT"
    eventually together 3
    kill -KILL "${PIDS[2]}"
    says "2 of 3 voters answer: start the node at 127.0.0.1:" 'failed'
}

@test "a client that does not read its replies" {
    start_node --http-port "$HTTP_PORT" --client-output-buffer-limit 1mb
    is OK cli SET big "$(printf '%0100000d' 0)"
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    seq 200 | sed 's/.*/GET big/' >&5
    says 'clients do not read their replies'
}

@test "changes of the database that do not arrive" {
    start_node --http-port "$HTTP_PORT" --max-age "shop 100ms product:"
    says 'NO CHANGES for' 'Copies of shop:' 'Copies of database rows' 'hidden'
}
