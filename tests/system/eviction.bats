#!/usr/bin/env bats
# allkeys-auto, allkeys-cost, and the estimated hit ratios for other sizes of memory.

setup() { load helper; }
teardown() { stop_all; }

# Reads a third more keys than fit into the cache, in a loop. LRU never hits here. With fewer keys, the sample might fit
# by chance. The cache holds more with a sanitizer, because it then counts only its items.
loop_trace()
{
    local keys=16000

    ! sanitized || keys=20000
    awk -v keys=$keys 'BEGIN { for (i = 0; i < 120000; i++) print "loop:" i % keys }'
}

# Each key is read often for a short time, and then never again.
shifting_trace()
{
    awk 'BEGIN { srand(1); for (i = 0; i < 300000; i++) print "new:" int(i / 8) + int(rand() * 9000) }'
}

replay()
{
    timeout 300 "$CORRAL_BIN/corral-load" replay "$1" --port "$PORT" --value-size 1000 --pipeline 64
}

hit_ratio()
{
    replay "$1" | sed -n 's/^hit ratio \([0-9.]*\),.*/\1/p'
}

followed()
{
    grep -c event=eviction_policy_followed "$LOG"
}

# replay_until TRACE COMMAND...: replays the trace until the command succeeds, at most 40 times.
replay_until()
{
    local trace=$1 tries

    shift
    for tries in $(seq 40); do
        replay "$trace" >/dev/null
        "$@" && return
    done
    echo "after $tries replays still not: $*" >&2
    cli INFO eviction >&2
    return 1
}

# follows_other_than POLICY: allkeys-auto uses another policy. Which one it is depends on the speed of the machine,
# because a slow one samples other requests.
follows_other_than()
{
    [ "$(info eviction_policy)" != "$1" ]
}

is_through()
{
    is 0 info eviction_handing_over && is 0 info auto_shards_to_change
}

# bats test_tags=extended
@test "allkeys-auto changes the policy when the traffic changes, and then hits more often" {
    loop_trace >"$BATS_TEST_TMPDIR/loop"
    shifting_trace >"$BATS_TEST_TMPDIR/shifting"
    start_node --maxmemory 16mb --maxmemory-policy allkeys-auto --shadow-items 512 --threads 1
    is clock2q info eviction_policy
    is 0 info auto_switches
    before=$(hit_ratio "$BATS_TEST_TMPDIR/loop")
    replay_until "$BATS_TEST_TMPDIR/loop" follows_other_than clock2q
    eventually is_through
    [ "$(followed)" -ge 1 ]
    info auto_why | grep -q 'missed [0-9.]*% less than [a-z0-9]* in [0-9]* sampled reads'
    after=$(hit_ratio "$BATS_TEST_TMPDIR/loop")
    looping=$(info eviction_policy)
    echo "$looping: $before before, $after now"
    awk "BEGIN { exit !($after > $before) }"

    replay_until "$BATS_TEST_TMPDIR/shifting" follows_other_than "$looping"
    eventually is_through
    [ "$(followed)" -ge 2 ]
    eventually eval '[ "$(info auto_switches)" = "$(followed)" ]'
    is allkeys-auto info maxmemory_policy
}

@test "allkeys-auto begins with the current policy, and an operator can choose another one later" {
    start_node --maxmemory 16mb --maxmemory-policy allkeys-arc
    is 0 info auto_enabled
    is 0 info shadow_bytes
    is OK cli CONFIG SET maxmemory-policy allkeys-auto
    is 1 info auto_enabled
    is arc info eviction_policy
    [ "$(info shadow_bytes)" -gt 100000 ]
    is OK cli CONFIG SET maxmemory-policy allkeys-fifo
    is 0 info auto_enabled
    is fifo info eviction_policy
    is 0 info shadow_bytes
    is OK cli CONFIG SET maxmemory-policy allkeys-auto
    is clock2q info eviction_policy
    for policy in volatile-auto volatile-s3fifo allkeys-ttl some-lru allkeys; do
        cli CONFIG SET maxmemory-policy "$policy" | grep -q 'must be one of'
    done
}

# mrc SCALE: prints the estimated hit ratio with SCALE times the memory
mrc()
{
    cli INFO mrc | tr -d '\r' | sed -n "s/^mrc_$1x:.*,hit_ratio=\([0-9.]*\),.*/\1/p"
}

# estimate: a node with 32 MB estimates its hit ratios with other sizes, from a new sample of keys
estimate()
{
    start_node --maxmemory 32mb --maxmemory-policy allkeys-lru --mrc-enabled yes
    replay "$BATS_TEST_TMPDIR/trace" >/dev/null
    [ "$(hit_ratio "$BATS_TEST_TMPDIR/trace")" != "" ]
    quarter=$(mrc 0.25) one=$(mrc 1) four=$(mrc 4)
    echo "said: $quarter, $one, $four"
    awk "BEGIN { exit !($quarter < $one && $one < $four) }"
    is 10 eval "cli CORRAL MRC | wc -l"
    is 8388608 eval "cli CORRAL MRC | head -1"
    capacity=$(info store_capacity)
    stop_node
    unset PORT MC_PORT
}

# bats test_tags=extended
@test "the estimated hit ratio for a smaller node is that of a real one" {
    awk 'BEGIN { srand(1); for (i = 0; i < 400000; i++) print "user:" int(exp(rand() * log(60000))) }' \
        >"$BATS_TEST_TMPDIR/trace"
    estimate
    # The process itself needs the same memory in a small node as in a large one. The estimate is only about the
    # memory for items.
    start_node --maxmemory 8mb --maxmemory-policy allkeys-lru
    cli CORRAL MRC | grep -q 'CONFIG SET mrc-enabled yes'
    replay "$BATS_TEST_TMPDIR/trace" >/dev/null
    is OK cli CONFIG SET maxmemory $((8388608 + capacity / 4 - $(info store_capacity)))
    replay "$BATS_TEST_TMPDIR/trace" >/dev/null
    real=$(hit_ratio "$BATS_TEST_TMPDIR/trace")
    stop_node
    unset PORT MC_PORT
    # One sample in seven may be further off than the node says. Three in a row are not.
    for sample in 1 2 3; do
        echo "8mb: said $quarter, is $real"
        if awk "BEGIN { d = $quarter - $real; exit !(d < .06 && d > -.06) }"; then return; fi
        [ "$sample" = 3 ] || estimate
    done
    false
}

# bats test_tags=extended
@test "wtinylfu-doorkeeper can be changed at any time, and affects only allkeys-wtinylfu" {
    start_node --maxmemory 16mb --maxmemory-policy allkeys-wtinylfu --wtinylfu-doorkeeper yes
    is wtinylfu-doorkeeper info eviction_policy
    cli SET kept yes
    is OK cli CONFIG SET wtinylfu-doorkeeper no
    is wtinylfu info eviction_policy
    is OK cli CONFIG SET maxmemory-policy allkeys-lru
    is OK cli CONFIG SET wtinylfu-doorkeeper yes
    is lru info eviction_policy
    is OK cli CONFIG SET maxmemory-policy allkeys-wtinylfu
    is wtinylfu-doorkeeper info eviction_policy
    is yes cli GET kept
    timeout 300 "$CORRAL_BIN/corral-load" --port "$PORT" --preload --keys 60000 --value-size 500 --requests 60000 >/dev/null
    [ "$(info evicted_keys)" -gt 10000 ]
}

# filled PREFIX COUNT SECONDS: misses COUNT keys, and stores them SECONDS later.
filled()
{
    python3 - "$PORT" "$@" <<'END'
import socket, sys, time
port, prefix, count, seconds = int(sys.argv[1]), sys.argv[2], int(sys.argv[3]), float(sys.argv[4])
server = socket.create_connection(("127.0.0.1", port))
replies = server.makefile("rb")
for start in range(0, count, 50):
    keys = [f"{prefix}:{i}" for i in range(start, min(start + 50, count))]
    gets = "".join(f"GET {key}\r\n" for key in keys).encode()
    sets = "".join(f"SET {key} {'x' * 1000}\r\n" for key in keys).encode()
    server.sendall(gets)
    if seconds > 0:
        for _ in keys:
            assert replies.readline() == b"$-1\r\n"
        time.sleep(seconds)
    server.sendall(sets)
    if seconds == 0:
        for _ in keys:
            assert replies.readline() == b"$-1\r\n"
    for _ in keys:
        assert replies.readline() == b"+OK\r\n"
END
}

# filled_together PREFIX SECONDS: misses 100 keys with one MGET, and stores them after so many seconds
filled_together()
{
    local value key
    printf -v value '%01000d' 0
    cli MGET "$1":{1..100} >/dev/null
    sleep "$2"
    for key in "$1":{1..100}; do
        echo "SET $key $value"
    done | cli >/dev/null
}

# left PREFIX: prints how many keys with this prefix exist
left()
{
    cli --scan --pattern "$1:*" | wc -l
}

# bats test_tags=extended
@test "allkeys-cost divides the time of a query among the keys of one MGET" {
    start_node --maxmemory 8mb --maxmemory-policy allkeys-cost --threads 1 --pack no
    filled_together row 1
    filled list 100 0.3
    # A row costs about 10 ms, and a list 300 ms. Keys of 1 ms slowly push out both, the cheaper ones first.
    local round
    for round in {1..100}; do
        filled "quick$round" 5000 0
        [ "$(left row)" -ge 50 ] || break
    done
    [ "$(left row)" -lt 50 ]
    [ "$(left list)" -ge 90 ]
}

# bats test_tags=extended
@test "allkeys-cost keeps keys that took long to load" {
    start_node --maxmemory 8mb --maxmemory-policy allkeys-cost --threads 1 --pack no
    filled slow 500 0.3
    filled quick 30000 0
    echo "slow: $(left slow), quick: $(left quick)"
    [ "$(left slow)" -ge 450 ]
    [ "$(left quick)" -lt 10000 ]
    # Other policies evict these keys first, because they are the oldest and were not read again.
    cli CONFIG SET maxmemory-policy allkeys-lru
    filled more 30000 0
    [ "$(left slow)" -lt 100 ]
    # A running node measures the costs from the moment at which it gets this policy.
    cli CONFIG SET maxmemory-policy allkeys-cost
    filled late 500 0.3
    filled again 30000 0
    echo "late: $(left late)"
    [ "$(left late)" -ge 450 ]
}
