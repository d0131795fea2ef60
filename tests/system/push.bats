#!/usr/bin/env bats
# Publish and subscribe, MONITOR, tracking and keyspace events, and clients that wait.

setup() { load helper; }
teardown() { stop_all; }

# listen_to WORDS...: starts redis-cli in the background. Its output is in the file $HEARD.
listen_to()
{
    HEARD=$BATS_TEST_TMPDIR/heard.$#.$RANDOM
    cli "$@" >"$HEARD" 2>&1 3>&- </dev/null &
    STARTED+=("$!")
}

subscribers_are()
{
    [ "$(cli PUBSUB NUMSUB "$1" | tail -n 1)" = "$2" ]
}

has_line()
{
    grep -q -- "$2" "$1"
}

@test "subscribers on two workers receive a published message" {
    local first second

    start_node --threads 2
    listen_to SUBSCRIBE news
    first=$HEARD
    listen_to PSUBSCRIBE 'n*'
    second=$HEARD
    eventually subscribers_are news 1
    eventually is 1 cli PUBSUB NUMPAT
    is 2 cli PUBLISH news 'something happened'
    eventually has_line "$first" 'something happened'
    eventually has_line "$second" 'something happened'
    is 1 info pubsub_channels
    is 1 info pubsub_patterns
    is 2 info pubsub_clients
}

@test "MONITOR shows the requests of both protocols" {
    start_node --threads 2
    listen_to MONITOR
    eventually has_line "$HEARD" OK
    cli SET a 'b c' >/dev/null
    memcache "set m 0 0 3" "xyz" "get m" >/dev/null
    eventually has_line "$HEARD" '"SET" "a" "b c"'
    eventually has_line "$HEARD" '"set" "m" "0" "0" "3" "xyz"'
    eventually has_line "$HEARD" '"get" "m"'
}

@test "if a client disconnects during CLIENT PAUSE, its waiting request is not executed" {
    start_node
    is OK cli CLIENT PAUSE 60000 WRITE
    exec 5<>"/dev/tcp/127.0.0.1/$PORT" 6<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf 'SET gone 1\r\n' >&5
    printf 'set gone 0 0 1\r\n1\r\n' >&6
    eventually is 2 info blocked_clients
    exec 5>&- 6>&-
    eventually is 0 info blocked_clients
    eventually is 1 info connected_clients
    is OK cli CLIENT UNPAUSE
    is 0 cli EXISTS gone
}

@test "CLIENT PAUSE WRITE delays the writes of memcached clients, but not their reads" {
    start_node
    cli CLIENT PAUSE 60000 WRITE >/dev/null
    printf 'set p 0 0 1\r\n1\r\nget p\r\n' | nc -w 60 127.0.0.1 "$MC_PORT" >"$BATS_TEST_TMPDIR/answers" 3>&- &
    STARTED+=("$!")
    eventually is 1 info blocked_clients
    is END memcache 'get p'
    is 0 cli EXISTS p
    cli CLIENT UNPAUSE >/dev/null
    eventually has_line "$BATS_TEST_TMPDIR/answers" VALUE
    is 0 info blocked_clients
}

@test "a waiting request ends when its client disconnects" {
    start_node
    printf 'WAIT 1 0\r\n' | timeout 60 nc -N 127.0.0.1 "$PORT"
    eventually is 1 info connected_clients
    exec 4<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'WAIT 1 0\r\n' >&4
    eventually is 1 info blocked_clients
    exec 4>&-
    eventually is 0 info blocked_clients
    eventually is 1 info connected_clients
}

@test "pubsub-max-subscriptions limits the subscriptions of a client, and refused ones are counted" {
    start_node --pubsub-max-subscriptions 3
    is 3 subscribed_of a b c d e
    is 2 info subscriptions_refused
}

# Prints how many of these channels a client can subscribe to.
subscribed_of()
{
    printf 'SUBSCRIBE %s\r\nQUIT\r\n' "$*" | nc -w 60 127.0.0.1 "$PORT" | grep -c '^:'
}

@test "a subscriber that does not read its messages is disconnected" {
    start_node --client-output-buffer-limit-pubsub 1mb
    exec 4<>"/dev/tcp/127.0.0.1/$PORT" # nothing reads from this connection
    printf 'SUBSCRIBE flood\r\n' >&4
    eventually subscribers_are flood 1
    eventually flooded
    is 1 info client_output_limit_closed
    is 0 info pubsub_clients
    is PONG cli PING
    exec 4>&-
}

flooded()
{
    local big

    big=$(head -c 30000 /dev/zero | tr '\0' x)
    seq 300 | sed "s/.*/PUBLISH flood $big/" | cli --pipe >/dev/null
    subscribers_are flood 0
}

@test "tracking-table-max-keys limits the table, and clients get an invalidation for each removed key" {
    start_node --tracking-table-max-keys 10
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    cat <&5 >"$BATS_TEST_TMPDIR/told" 3>&- &
    STARTED+=("$!")
    { printf 'HELLO 3\r\nCLIENT TRACKING on\r\n'; seq 100 | sed 's/.*/GET key:&\r/'; } >&5
    eventually is 90 grep -c invalidate "$BATS_TEST_TMPDIR/told"
    is 90 info tracking_evicted
    is 10 info tracking_total_keys
    exec 5>&-
}

@test "a dropped group empties a large table of tracked keys at once, and its memory is freed later" {
    start_node
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    cat <&5 >"$BATS_TEST_TMPDIR/told" 3>&- &
    STARTED+=("$!")
    { printf 'HELLO 3\r\nCLIENT TRACKING on\r\n'; seq 20000 | sed 's/.*/EXISTS key:&\r/'; } >&5
    eventually is 20000 info tracking_total_keys
    printf 'MULTI\r\nINVALIDATE TAG red\r\nINFO stats\r\nEXEC\r\nEXISTS key:1\r\n' >&5
    eventually grep -q '^tracking_table_bytes:[1-9][0-9]\{6\}' "$BATS_TEST_TMPDIR/told"
    grep -q '^tracking_total_items:0' "$BATS_TEST_TMPDIR/told"
    eventually is 1 info tracking_total_keys
    is OK cli MSET key:1 new key:2 new
    eventually is 2 grep -c invalidate "$BATS_TEST_TMPDIR/told"
    eventually is 0 info tracking_table_bytes
    exec 5>&-
}

@test "a client that tracks keys holds no memory for the reads of its earlier scripts" {
    local script="for i = 1, 2000 do redis.call('GET', KEYS[1]) redis.call('GET', KEYS[2]) end return 1" before fd i

    not sanitized || skip "a sanitizer keeps freed memory"
    start_node
    before=$(rss_kb)
    for i in {1..40}; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        { resp CLIENT TRACKING on && resp EVAL "$script" 2 "$(printf 'a%0200d' "$i")" "$(printf 'b%0200d' "$i")"; } >&"$fd"
        is +OK lines "$fd" 1
        is :1 lines "$fd" 1
    done
    [ $(($(rss_kb) - before)) -lt 16000 ] # the names of all reads have 32 MB
}

# Prints the event and the key of each message. redis-cli writes four lines for a message, and three at the beginning.
events_heard()
{
    tail -n +4 "$HEARD" | paste -d ' ' - - - - | sed 's/.*@0__://'
}

heard_event()
{
    events_heard | grep -q -x -- "$1"
}

@test "keyspace events for memcached writes have the names of redis, with both protocols" {
    start_node --threads 2 --notify-keyspace-events EA
    listen_to PSUBSCRIBE '__keyevent@0__:*'
    eventually is 1 cli PUBSUB NUMPAT
    memcache "set m 0 0 1" 1 "incr m 1" "append m 0 0 1" 1 "touch m 100" "ms m 1 T0" 2 "md m" >/dev/null
    { printf '\x80\x02\0\x01\x08\0\0\0\0\0\0\x0a'; printf '\0%.0s' {1..20}; printf 'bx'; } |
        nc -N -w 60 127.0.0.1 "$MC_PORT" >/dev/null
    eventually heard_event "set b"
    is "set m
incrby m
append m
expire m
set m
del m
set b" events_heard
}

@test "evicted and expired keys cause keyspace events, even if no client reads them" {
    start_node --maxmemory 16mb --notify-keyspace-events Exe
    listen_to PSUBSCRIBE '__keyevent@0__:*'
    eventually is 1 cli PUBSUB NUMPAT
    is OK cli SET short 1 PX 50
    eventually heard_event "expired short"
    seq 30000 | awk '{ printf "SET key:%d %01000d\r\n", $1, 0 }' | cli --pipe >/dev/null
    eventually grep -q evicted "$HEARD"
}

@test "at cluster-client-port, only the node that has the key sends its events" {
    start_cluster 2 --notify-keyspace-events EA --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    for i in 0 1; do
        PORT=${CLIENT_PORTS[i]}
        listen_to PSUBSCRIBE '__keyevent@0__:*'
        eventually has_line "$HEARD" 1 # PUBSUB NUMPAT would also count the clients of the other node
        heard[i]=$HEARD
    done
    use 0
    for key in {1..20}; do
        eventually is OK cli SET "$key" 1
    done
    all_deleted() { cli DEL {1..20} && is 0 cli EXISTS {1..20}; }
    eventually all_deleted
    # Each event comes from one node. It may come twice if the node has frozen and got the request again.
    both_heard() { [ "$(for HEARD in "${heard[@]}"; do events_heard | sort -u; done | grep "^$1 " | sort | uniq -u | wc -l)" = 20 ]; }
    eventually both_heard set
    eventually both_heard del
    grep -q keyevent "${heard[0]}"
    grep -q keyevent "${heard[1]}"
}
