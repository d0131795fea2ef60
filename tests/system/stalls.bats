#!/usr/bin/env bats
# Requests that must not delay other clients. The tests measure work instead of time.

setup() { load helper; }
teardown() { stop_all; }

append_100_bytes()
{
    memcache "append $1 0 0 100" "$(printf '%0100d' 0)"
}

@test "APPEND to a large value does not copy it" {
    start_node
    is 1000000 cli SETRANGE long 999999 x
    is STORED append_100_bytes long
    room=$(info store_blobs) # it contains free space
    for _ in 1 2 3 4 5; do
        is STORED append_100_bytes long
    done
    is "$room" info store_blobs
    is 1000600 cli STRLEN long
}

@test "SET does not copy a large value because options follow it" {
    local size

    start_node
    for size in 600000 3000000; do
        {
            printf '*5\r\n$3\r\nSET\r\n$4\r\npage\r\n$%d\r\n' $size
            head -c $size /dev/zero
            printf '\r\n$2\r\nEX\r\n$3\r\n600\r\n'
        } | cli --pipe
        is $size cli STRLEN page
        [ "$(info store_blobs)" -gt $((size + 50)) ] # the value is still in the buffer of its request
    done
}

@test "CONFIG SET logs only real changes, and at most ten lines a second" {
    start_node
    is OK cli CONFIG SET hz 11
    for _ in 1 2 3; do
        is OK cli CONFIG SET hz 11 maxmemory 1gb
    done
    is OK memcache "cache_memlimit 1024"
    is 1 grep -c event=config_set "$LOG"
    for i in {1..100}; do
        printf 'CONFIG SET hz %s\r\n' 1$((i % 2))
    done | cli >/dev/null
    lines=$(grep -c event=config_set "$LOG")
    [ "$lines" -gt 1 ] && [ "$lines" -lt 100 ]
}
