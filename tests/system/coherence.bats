#!/usr/bin/env bats
# No client may get an old value, or keep an old copy, when keys move or are read at other nodes.

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

# answers FD N: reads N lines, and prints how often each of them came.
answers()
{
    lines "$1" "$2" | sort | uniq -c | sed 's/^ *//'
}

@test "a late fill is refused after a delete, even if the key has moved to another node since the miss" {
    rules=(--herd-protect 'page:* lease 600000' --lease-max-ms 600000)
    start_cluster 2 "${rules[@]}"
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}" 8<>"/dev/tcp/127.0.0.1/${MC_PORTS[0]}"
    for i in {1..40}; do
        printf 'GET page:%d\r\n' "$i" >&7
    done
    is '40 $-1' answers 7 40
    printf 'MGET%s\r\n' "$(printf ' page:%d' {41..60})" >&7
    is '*20' lines 7 1
    is '20 $-1' answers 7 20
    for i in {61..80}; do
        printf 'get page:%d\r\n' "$i" >&8
    done
    printf 'get%s\r\n' "$(printf ' page:%d' {81..100})" >&8
    is '21 END' answers 8 21

    # About a third of the keys move to the new node, from both others.
    start_member 2 "${rules[@]}"
    eventually together 3
    at 1 DEL $(printf ' page:%d' {1..100})
    for i in {1..60}; do
        printf 'SET page:%d old\r\n' "$i" >&7
    done
    is '60 $-1' answers 7 60
    for i in {61..100}; do
        printf 'set page:%d 0 0 3\r\nold\r\n' "$i" >&8
    done
    is '40 NOT_STORED' answers 8 40
    # Only one fill after each miss is late. The next values are stored.
    for i in {1..60}; do
        printf 'SET page:%d new\r\n' "$i" >&7
    done
    is '60 +OK' answers 7 60
    exec 7>&- 8>&-
}

@test "EXEC returns null if a watched key has moved to another node" {
    start_cluster 1
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}" 8<>"/dev/tcp/127.0.0.1/${CLIENT_PORTS[0]}"
    for fd in 7 8; do
        printf 'WATCH key:%d\r\n' {1..30} >&"$fd"
        printf 'MULTI\r\nSET key:1 1\r\n' >&"$fd"
        is $'1 +QUEUED\n31 +OK' eval 'answers "$fd" 32 | sort -n'
    done
    start_member 1
    eventually together 2
    for fd in 7 8; do
        printf 'EXEC\r\n' >&"$fd"
        is '*-1' lines "$fd" 1
    done
    exec 7>&- 8>&-
}

knows_members() # I N: the log of node I says that N nodes are there
{
    grep -q "event=placement .* members=$2 " "${LOGS[$1]}"
}

@test "a node follows changes of its cluster while a script runs for a long time" {
    start_cluster 2 --threads 2 --busy-reply-threshold 1000000 --loglevel verbose
    at 0 EVAL 'while true do end' 0 >"$BATS_TEST_TMPDIR/script" 2>&1 3>&- &
    STARTED+=("$!")
    start_member 2
    eventually knows_members 0 3
    start_member 3
    eventually knows_members 0 4
    eventually is 4 info_at 1 cluster_members_alive
    kill -KILL "${PIDS[0]}" # nothing else ends this script
}

# ---- a client tracks keys of all nodes at one of them ----

track() # MODE
{
    python3 "$BATS_TEST_DIRNAME/coherence/tracking.py" "$1" "${PORTS[@]}"
}

@test "a client that tracks keys at one node gets an invalidation when a client of another node changes them" {
    needs python3
    start_cluster 3 --threads 2
    track get
    track mget
    track exec
    track optin
    track noloop
    track redirect
    track bcast
    track quiet
}

@test "a client that tracks keys gets the invalidation behind the reply of EXEC" {
    needs python3
    start_cluster 3 --threads 2
    track overtaken
}

@test "a client that tracks keys leaves out only one request with CLIENT CACHING NO" {
    needs python3
    start_cluster 3
    track optout
}

@test "a client that tracks keys gets invalidations for what its scripts read at any node" {
    needs python3
    start_cluster 3 --threads 2
    track scripts
}

@test "SORT finds the keys of its patterns if they, or the sorted key, are at the joint node" {
    local joint tag n

    start_cluster 2
    joint=$(holder_of '{06S}') # this is slot 0
    for n in {1..100}; do
        tag="{$n}"
        [ "$(holder_of "$tag")" = "$joint" ] || break
    done
    is 2 at 0 RPUSH "${tag}list" a b
    is OK at 0 MSET "${tag}weight:a" 2 "${tag}weight:b" 1
    for n in weight:a list; do
        eventually is 0 info_at $((1 - joint)) cluster_joined_away
        is 1 at 0 EVAL 'return 1' 2 "$tag$n" '{06S}'
        is $'b\na' at 0 SORT "${tag}list" BY "${tag}weight:*"
    done
}

@test "INVALIDATE returns the error of the node that was asked, also if the others have done their part" {
    local prefix= id

    # A node remembers drops of 256 lengths of prefixes, for three times its cluster-forward-timeout.
    start_cluster 1
    for _ in {1..256}; do
        echo "INVALIDATE PREFIX a$prefix"
        prefix+=x
    done >"$BATS_TEST_TMPDIR/drops"
    is 256 grep -c OK <(at 0 <"$BATS_TEST_TMPDIR/drops")
    start_member 1
    eventually together 2
    exec 7<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    printf '%s\r\n' 'CLIENT ID' "INVALIDATE PREFIX $prefix$prefix" >&7
    id=$(lines 7 1)
    waits_for_room() { [[ $(at 0 CLIENT LIST ID "${id#:}") == *waits=memory* ]]; }
    eventually waits_for_room
    is 1 at 0 CLIENT UNBLOCK "${id#:}"
    is '-ERR too many different groups were dropped within a moment; try again' lines 7 1
    exec 7>&-
}

# ---- scans while keys move ----

@test "HSCAN, SSCAN and ZSCAN return each member once, although the collection moves or is restored" {
    needs python3
    start_cluster 3 --threads 2
    python3 -B "$BATS_TEST_DIRNAME/coherence/scans.py" members "${PORTS[@]}"
}

@test "SCAN returns each key, although keys move to the joint node and back" {
    needs python3
    start_cluster 3 --threads 2
    python3 -B "$BATS_TEST_DIRNAME/coherence/scans.py" keys "${PORTS[@]}"
}
