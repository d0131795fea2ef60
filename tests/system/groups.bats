#!/usr/bin/env bats
# INVALIDATE PREFIX and TAG drop groups of keys at all nodes of a cluster.

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

keys_of()
{
    local group=$1 n

    for n in {1..60}; do
        echo "SET $group:$n value"
    done
}

# found_at I GROUP: prints how many keys of the group exist, as seen by node I
found_at()
{
    at "$1" EXISTS "$2":{1..60}
}

# filled I GROUP [OPTIONS]: stores all keys of the group through node I. Returns false if some are refused, because a
# node may be frozen.
filled()
{
    keys_of "$2" | sed "s/\$/ ${3:-}/" | at "$1" >/dev/null
    is 60 found_at "$1" "$2"
}

@test "when one node has replied, the keys of a prefix are gone at every node, and later ones stay" {
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    for round in 1 2 3; do
        eventually filled 0 user:7
        eventually filled 1 user:8
        is 60 found_at 2 user:7
        is OK at "$((round % 3))" INVALIDATE PREFIX user:7:
        for i in 0 1 2; do
            is 0 found_at "$i" user:7
            is 60 found_at "$i" user:8
        done
        eventually at_ok 1 SET user:7:1 new
        is new at 2 GET user:7:1
    done
    # Cluster clients can drop groups, too.
    is OK redis-cli -p "${CLIENT_PORTS[2]}" INVALIDATE PREFIX user:8:
    is 0 found_at 0 user:8
}

@test "a node that joins does not bring dropped keys back" {
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    keys_of user:7 | at 0 >/dev/null
    start_member 2
    for _ in $(seq 20); do # before the node is there, while it receives keys, and after that
        keys_of user:7 | at 0 >/dev/null
        eventually at_ok 1 INVALIDATE PREFIX user:7:
        for i in 0 1 2; do
            is 0 found_at "$i" user:7
        done
    done
    eventually together 3
    is 0 found_at 2 user:7
}

at_ok()
{
    is OK at "$@"
}

@test "a tag drops its keys at every node, even if they have moved" {
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    eventually filled 0 user:7 "TAGS blue red"
    eventually filled 0 user:8 "TAGS blue"
    start_member 2
    eventually together 3
    eventually has_all_of 2
    eventually at_ok 1 INVALIDATE TAGS red
    for i in 0 1 2; do
        is 0 found_at "$i" user:7
        is 60 found_at "$i" user:8
    done
}

has_all_of()
{
    is 0 info_at "$1" cluster_granules_pulling
}

@test "memcached clients set tags with the flag L, which memcached ignores" {
    start_node
    is HD memcache "ms a 1 Lred,big" 1
    is HD memcache "ms b 1 Lbig" 1
    is HD memcache "ms c 1 L" 1
    is OK cli INVALIDATE TAG red green
    is "" cli GET a
    is 2 cli EXISTS b c
    is "CLIENT_ERROR too many tags" memcache "ms d 1 L$(seq -s , 65)" 1
}

@test "tags stay in the save-file when the node restarts" {
    start_node --save-file "$BATS_TEST_TMPDIR/saved"
    is OK cli SET a 1 TAGS red
    is OK cli SET b 1 TAGS blue
    stop_node
    start_node --save-file "$BATS_TEST_TMPDIR/saved"
    is 2 cli EXISTS a b
    is OK cli INVALIDATE TAG red
    is "" cli GET a
    is 1 cli GET b
}

# The other nodes still know the drop when they get keys that were stored after it. They must not drop these.
@test "keys that were stored after a drop stay when their node leaves" {
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    eventually has_all_of 0
    eventually has_all_of 1
    eventually has_all_of 2
    for round in prefix tag; do
        eventually filled 0 "$round" "TAGS red"
        [ "$round" = tag ] || eventually at_ok 1 INVALIDATE PREFIX prefix:
        [ "$round" = prefix ] || eventually at_ok 1 INVALIDATE TAG red
        is 0 found_at 0 "$round"
        eventually filled 0 "$round" "TAGS red"
        kill -TERM "${PIDS[2]}"
        ended "${PIDS[2]}"
        eventually together 2
        is 60 found_at 0 "$round"
        is 60 found_at 1 "$round"
        start_member 2
        eventually together 3
        is 60 found_at 2 "$round"
    done
}

# answered_with FILE TEXT: succeeds if a client in the background has written this reply to the file.
answered_with()
{
    [ "$(cat "$1")" = "$2" ]
}

ledger_is()
{
    is "$2" info "$1"
}

# A client misses the key and keeps its connection.
@test "with a grace rule, readers still get the old values of a dropped group" {
    start_node --herd-protect 'page:* park 60000 lease 60000 grace 60000' --herd-grace-ms 600000
    is OK cli SET page:1 old TAGS red
    is OK cli SET page:2 old
    is OK cli SET other:1 old
    is OK cli INVALIDATE TAG red
    is OK cli INVALIDATE PREFIX page: other:
    is 0 cli EXISTS page:1 page:2 other:1
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET page:1\r\n' >&7
    eventually ledger_is herd_fetches 1
    is old cli GET page:1
    is "" cli GET other:1 # no rule allows old values here
    is "EN" memcache "mg other:1 v"
    is 0 cli EXISTS page:1
    printf 'SET page:1 new\r\n' >&7
    eventually is new cli GET page:1
    exec 7>&-
    # Without a rule, old values are not kept.
    is OK cli CONFIG SET herd-protect ""
    is OK cli INVALIDATE PREFIX page:
    is "" cli GET page:1
}

@test "memcached clients read tags with the flag L, and drop groups with mi, which memcached does not have" {
    start_node
    is HD memcache "ms shirt:1 1 Lred,big" 1
    is "HD Lbig,red" memcache "mg shirt:1 Lbig,green,red"
    is "HD s1" memcache "mg shirt:1 Lgreen s"
    is "HD" memcache "mg shirt:1 L"
    is HD memcache "mi tag red blue"
    is EN memcache "mg shirt:1 v"
    is OK cli SET user:7:1 a
    is HD memcache "mi prefix user:7:"
    is 0 cli EXISTS user:7:1
    is "CLIENT_ERROR bad command line format" memcache "mi key user:7:"
    is ERROR memcache "mi tag"
}

@test "memcached clients can drop groups at every node" {
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    keys_of user:7 | at 0 >/dev/null
    use 1
    eventually is HD memcache "mi prefix user:7:"
    is 0 found_at 0 user:7
}

@test "the log says who drops groups, at most once a second, and the names cannot forge a line" {
    start_node
    is OK cli INVALIDATE PREFIX 'a" event="b' c
    grep -q 'event=groups_dropped addr=[^ ]* db=0 prefix="a\\" event=\\"b" groups=2 left_out=0' "$LOG"
    for _ in $(seq 200); do
        echo INVALIDATE TAG red
    done | cli >/dev/null
    eventually eval 'cli INVALIDATE TAG blue; grep -q "groups_dropped.* tag=\"blue\".* left_out=[1-9]" "$LOG"'
}

# Otherwise, self-check stops the node (server/store/visits.h).
# bats test_tags=extended
@test "writes in a full node do not search for the keys of a small group" {
    start_node --maxmemory 32mb --pack no
    "$CORRAL_BIN/corral-load" --port "$PORT" --preload --seconds 0 --keys 700000 --value-size 1 >/dev/null
    [ "$(info evicted_keys)" -gt 0 ]
    { echo "INVALIDATE TAG unused"; seq -f 'SET a-new-key-of-the-same-length:%.0f 1' 5000; } | cli --pipe
    is PONG cli PING
}

# An administrator ends the wait of the client $DROPPER.
unblocks()
{
    is 1 cli CLIENT UNBLOCK "$DROPPER" ERROR
}

# bats test_tags=extended
@test "a client that drops too many groups has to wait, and CLIENT UNBLOCK ends this" {
    start_node --threads 2 --hz 1 --maxmemory 48mb
    "$CORRAL_BIN/corral-load" --port "$PORT" --preload --seconds 0 --keys 500000 --value-size 1 >/dev/null
    exec 9<>"/dev/tcp/127.0.0.1/$PORT"
    cat <&9 >"$BATS_TEST_TMPDIR/told" 3>&- &
    STARTED+=("$!")
    echo CLIENT ID >&9
    # without waiting for the replies, because the node must not have time to drop the keys in between
    seq -f 'INVALIDATE PREFIX p%.0f:' 10000000 >&9 3>&- &
    STARTED+=("$!")
    eventually test -s "$BATS_TEST_TMPDIR/told"
    DROPPER=$(sed -n '1s/[^0-9]//gp' "$BATS_TEST_TMPDIR/told")
    eventually unblocks
    is PONG cli PING
    eventually grep "too many different groups were dropped" "$BATS_TEST_TMPDIR/told"
}
