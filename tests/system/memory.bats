#!/usr/bin/env bats
# maxmemory, eviction, and memory that returns to the system.

setup() { load helper; }
teardown() { stop_all; }

# Prints all policies. The error for a wrong name lists them.
policies()
{
    cli CONFIG SET maxmemory-policy nonsense | sed -n 's/.*the following: //p' | tr -d ','
}

# fill COUNT [corral-load options]: stores COUNT values of 1000 bytes.
fill()
{
    load_with --connections 4 --pipeline 16 --keys "$1" --value-size 1000 --preload --seconds 0 "${@:2}"
}

@test "a maxmemory whose unit is missing leads to a warning" {
    start_node --maxmemory 12mb
    is "" sed -n /maxmemory_tiny/p "$LOG"
    stop_node
    start_node --maxmemory 12
    grep -q 'warning event=maxmemory_tiny maxmemory=12:' "$LOG"
}

@test "a small node starts few threads by itself, and many threads cost only the memory that they use" {
    start_node --maxmemory 31mb --threads 0
    grep -q 'event=ready .* workers=1 ' "$LOG"
    is "" sed -n /threads_too_many/p "$LOG"
    stop_node
    start_node --maxmemory 24mb --threads 24 --pack no
    grep -q 'warning event=threads_too_many threads=24 ' "$LOG"
    fill 24000 >/dev/null
    # With one thread, about 21,000 fit.
    [ "$(cli DBSIZE)" -gt 10000 ]
}

@test "replies in the sockets of clients that do not read are limited, and count as memory of these clients" {
    needs python3
    start_node --maxmemory-clients 0
    python3 -B "$BATS_TEST_DIRNAME/memory/unread.py" "$PORT"
}

# The process may take up to 48 MB more than maxmemory.
rss_within()
{
    sanitized || [ "$(rss_kb)" -le $(($1 * 1024 + 48000)) ] || {
        echo "resident: $(rss_kb) kB with maxmemory ${1}mb" >&2
        return 1
    }
}

# Each policy gets a new node, so that the memory of the process is comparable.
evicts_within()
{
    local policy=$1

    shift
    start_node --maxmemory 24mb --maxmemory-policy "$policy"
    fill 60000 "$@" >/dev/null
    echo "$policy: $(info evicted_keys) evicted, $(cli DBSIZE) kept, $(rss_kb) kB resident"
    [ "$(info evicted_keys)" -gt 20000 ]
    # 24 MB have room for about 22000 such items. The policy must use most of it.
    [ "$(cli DBSIZE)" -gt 12000 ]
    is 0 info oom_refused
    rss_within 24
    stop_node
}

# bats test_tags=extended
@test "each allkeys policy evicts items when memory is full, and the process stays within its limit" {
    start_node
    names=$(policies | tr ' ' '\n' | grep ^allkeys-)
    stop_node
    [ "$(wc -w <<<"$names")" -ge 7 ]
    for policy in $names; do
        evicts_within "$policy"
    done
}

@test "each volatile policy evicts keys with a time to live when memory is full" {
    start_node
    names=$(policies | tr ' ' '\n' | grep ^volatile-)
    stop_node
    [ "$(wc -w <<<"$names")" -ge 4 ]
    for policy in $names; do
        evicts_within "$policy" --ttl 1000
    done
}

@test "a volatile policy never evicts a key without a time to live" {
    start_node --maxmemory 24mb --maxmemory-policy volatile-lru
    seq 1000 | sed 's/.*/SET stays:& &/' | cli --pipe >/dev/null
    fill 60000 --ttl 1000 >/dev/null
    [ "$(info evicted_keys)" -gt 0 ]
    seq 1000 | sed 's/.*/GET stays:&/' | cli >"$BATS_TEST_TMPDIR/got"
    seq 1000 | cmp - "$BATS_TEST_TMPDIR/got"
}

oom_keeps_what_is_there() # WHAT-MEMORY-DOCTOR-SAYS
{
    value=$(printf '%01000d' 0)
    seq 40000 | sed "s/.*/SET key:& $value/" | cli --pipe >"$BATS_TEST_TMPDIR/pipe" 2>&1 || true
    kept=$(cli DBSIZE)
    echo "$kept kept, $(info oom_refused) refused"
    [ "$kept" -gt 12000 ]
    [ "$kept" -lt 40000 ]
    is 0 info evicted_keys
    # This is much more than a connection's buffers may release in the meantime.
    head -c 2000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/big"
    is "OOM command not allowed when used memory > 'maxmemory'." cli -x SET one <"$BATS_TEST_TMPDIR/big"
    is "OOM command not allowed when used memory > 'maxmemory'." cli -x APPEND key:1 <"$BATS_TEST_TMPDIR/big"
    is "SERVER_ERROR out of memory storing object" memcache_set_big
    [ "$(info oom_refused)" -ge 3 ]
    for key in key:1 key:2 "key:$((kept / 2))"; do
        is "$value" cli GET "$key"
    done
    rss_within 24
    [[ $(cli MEMORY DOCTOR) == *"The memory is full"*"$1"* ]]
    # Reads and deletes still work, and deletes make room.
    seq 2000 | sed 's/.*/DEL key:&/' | cli --pipe >/dev/null
    is $((kept - 2000)) cli DBSIZE
    eventually is OK cli SET one "$value"
}

memcache_set_big()
{
    { printf 'set one 0 0 2000000\r\n'; cat "$BATS_TEST_TMPDIR/big"; printf '\r\nquit\r\n'; } |
        nc -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r'
}

@test "noeviction refuses writes when memory is full, and keeps all items" {
    start_node --maxmemory 24mb --maxmemory-policy noeviction --pack no
    oom_keeps_what_is_there "noeviction removes nothing"
}

@test "a volatile policy does the same if no key has a time to live" {
    start_node --maxmemory 24mb --maxmemory-policy volatile-ttl --pack no
    oom_keeps_what_is_there "volatile-ttl evicts only keys with a time to live"
}

@test "the policy can be changed at any time, and all items stay" {
    start_node --maxmemory 64mb
    fill 20000 >/dev/null
    for policy in $(policies) allkeys-adaptive; do
        is OK cli CONFIG SET maxmemory-policy "$policy"
        is 20000 cli DBSIZE
    done
    load_with --connections 4 --keys 20000 --value-size 1000 --ratio 1:0 --distribution sequential \
        --pipeline 16 --requests 20000 --seconds 300 --verify >"$BATS_TEST_TMPDIR/load"
    grep -q ' 0 missing' "$BATS_TEST_TMPDIR/load"
    grep -q ' 0 refused, 0 wrong' "$BATS_TEST_TMPDIR/load"
}

store_within()
{
    [ "$(info store_memory)" -le "$1" ]
}

@test "maxmemory can be changed at any time: a lower value releases memory, a higher one keeps all items" {
    start_node --maxmemory 64mb
    fill 40000 >/dev/null
    is OK cli CONFIG SET maxmemory 96mb
    is 40000 cli DBSIZE
    is OK cli CONFIG SET maxmemory 16mb
    eventually store_within $((16 * 1024 * 1024))
    [ "$(cli DBSIZE)" -gt 5000 ]
    eventually rss_within 16
}

# Checks the highest memory of the process since its start.
peak_within()
{
    sanitized || [ "$(awk '/^VmHWM:/ { print $2 }' "/proc/$PID/status")" -le $(($1 * 1024 + 48000)) ] || {
        grep VmHWM "/proc/$PID/status" >&2
        return 1
    }
}

# bats test_tags=extended
@test "the process stays within maxmemory when values become larger in a full cache" {
    start_node --maxmemory 128mb
    load_with --connections 4 --pipeline 64 --keys 1100000 --value-size 100 --preload --seconds 0 >/dev/null
    [ "$(info evicted_keys)" -gt 0 ]
    load_with --connections 8 --pipeline 4 --keys 200 --value-size 1000000 --preload --seconds 0 >/dev/null
    peak_within 128
    [ "$(info store_blobs)" -gt 50000000 ]
}

# bats test_tags=extended
@test "the process stays within 3 % of maxmemory while the policy begins to remember evicted keys" {
    ! sanitized || skip "a sanitizer has its own allocator"
    start_node --maxmemory 256mb --pack no --self-check no
    load_with --connections 1 --pipeline 250 --keys 5000000 --value-size 30 --preload --seconds 0 >/dev/null
    [ "$(info evicted_keys)" -gt 500000 ]
    awk '{ kb[$1] = $2 } END { print kb["VmHWM:"], kb["RssFile:"]; exit kb["VmHWM:"] - kb["RssFile:"] > 256 * 1024 * 1.03 }' \
        "/proc/$PID/status"
}

# The allocator rounds each of these values up, and other values have touched the additional pages before.
# bats test_tags=extended
@test "with large values of mixed sizes, the process stays within 3 % of maxmemory" {
    ! sanitized || skip "a sanitizer has its own allocator"
    start_node --threads 2 --maxmemory 256mb --pack no
    [[ $(info mem_allocator) == jemalloc* ]] || skip "built without jemalloc"
    PYTHONPATH=$CORRAL_ROOT/tests python3 - "$PORT" "$PID" <<'END'
import random, sys
from lib.client import Client
dice, value = random.Random(1), bytes(200000)
with Client(sys.argv[1], 30) as node:
    for key in range(10000):
        size = dice.randrange(66000, 200000)
        assert node("SET", "%05d" % key, value[:size]) == b"OK"
        with open("/proc/%s/status" % sys.argv[2]) as status:
            without_files_kb = int(status.read().split("RssAnon:")[1].split()[0])
        assert without_files_kb < 256 * 1024 * 1.02, (key, without_files_kb)
END
    echo "$(rss_kb) kB resident, $(cli DBSIZE) keys"
    rss_below $((256 * 1024 * 103 / 100 + 8192)) # with the code of the libraries
    [ "$(cli DBSIZE)" -gt 1600 ]
}

# bats test_tags=extended
@test "if many requests are unfinished, the node evicts items to make room for them" {
    ! sanitized || skip "sanitizers have a malloc of their own, which says nothing of the heap"
    start_node --maxmemory 128mb
    load_with --connections 4 --pipeline 64 --keys 1000000 --value-size 100 --preload --seconds 0 >/dev/null
    { printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$600000\r\n'; head -c 500000 /dev/zero; } >"$BATS_TEST_TMPDIR/half"
    for _ in {1..100}; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        cat "$BATS_TEST_TMPDIR/half" >&$fd
    done
    heap_is_large() { [ "$(info used_memory_heap)" -gt 45000000 ]; }
    eventually heap_is_large
    peak_within 128
}

# bats test_tags=extended
@test "a full node stays within maxmemory with many kinds of clients, and its own figures are right" {
    sanitized && skip "sanitizers have a malloc of their own, which says nothing of the heap"
    needs python3
    start_node --maxmemory 128mb
    load_with --connections 4 --pipeline 64 --keys 1000000 --value-size 100 --preload --seconds 0 >/dev/null
    python3 "$BATS_TEST_DIRNAME/memory/crowds.py" "$PORT" "$PID" 128
}

# start_node_with_only KB [options]: starts a node that gets only that much more memory from the system than it needs
# at the start.
start_node_with_only()
{
    local more=$1

    shift
    needs prlimit
    start_node "$@"
    prlimit --pid "$PID" --as=$((1024 * ($(awk '/^VmSize:/ { print $2 }' "/proc/$PID/status") + more))):
}

@test "if the system gives less memory than maxmemory, large values replace each other" {
    sanitized && skip "sanitizers need the addresses"
    start_node_with_only 100000
    load_with --connections 4 --keys 300 --value-size 1000000 --preload --seconds 0 >/dev/null
    [ "$(info memory_short)" -gt 0 ]
    [ "$(info evicted_keys)" -gt 0 ]
    grep -q event=memory_short "$LOG"
}

# bats test_tags=extended
@test "a worker thread without clients can start to serve when the system has no more memory" {
    sanitized && skip "sanitizers need the addresses"
    start_node_with_only 100000 --threads 2
    head -c 1000000 /dev/zero >"$BATS_TEST_TMPDIR/value"
    for i in $(seq 150); do
        printf 'set k%d 0 0 1000000\r\n' "$i"
        cat "$BATS_TEST_TMPDIR/value"
        printf '\r\n'
    done | { cat; printf 'quit\r\n'; } | nc -w 60 127.0.0.1 "$MC_PORT" >"$BATS_TEST_TMPDIR/got"
    is 150 grep -c STORED "$BATS_TEST_TMPDIR/got"
    for _ in 1 2 3; do
        is PONG cli PING
    done
    [ "$(info memory_short)" -gt 0 ]
}

@test "if the system has no memory for a value, the node refuses it, and the connection continues" {
    sanitized && skip "sanitizers need the addresses"
    start_node_with_only 30000
    { printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$60000000\r\n'; head -c 60000000 /dev/zero; printf '\r\nPING\r\nQUIT\r\n'; } |
        nc -w 60 127.0.0.1 "$PORT" | tr -d '\r' >"$BATS_TEST_TMPDIR/got"
    printf '%s\n' "-OOM command not allowed when used memory > 'maxmemory'." +PONG +OK | cmp - "$BATS_TEST_TMPDIR/got"
    { printf 'set k 0 0 60000000\r\n'; head -c 60000000 /dev/zero; printf '\r\nget k\r\nquit\r\n'; } |
        nc -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r' >"$BATS_TEST_TMPDIR/got"
    printf '%s\n' "SERVER_ERROR object too large for cache" END | cmp - "$BATS_TEST_TMPDIR/got"
    [ "$(info memory_short)" -ge 2 ]
}

vanished()
{
    is 0 cli EXISTS resp && [ "$(memcache "get mc")" = END ]
}

@test "an expired key disappears for both protocols" {
    start_node
    is STORED memcache "set mc 0 1 1" x
    is OK cli SET resp y PX 500
    eventually vanished
    is "" cli GET mc
    is END memcache "get resp"
    is -2 cli PTTL resp
}

@test "expired items are freed, even if no client reads them" {
    start_node --maxmemory 128mb
    fill 50000 --ttl 1 >/dev/null
    eventually is_empty
    is 50000 info expired_keys
    is 0 info keyspace_hits
    eventually store_within 4000000
    eventually rss_within 1
}

@test "FLUSHALL and flush_all empty the cache and release its memory" {
    start_node --maxmemory 128mb
    for how in "cli FLUSHALL" "memcache flush_all"; do
        fill 50000 >/dev/null
        is OK $how
        is 0 cli DBSIZE
        eventually store_within 4000000
    done
}

# The allocator returns free pages only while the node is busy. By default, it waits for ten seconds.
@test "a quiet node returns the memory of large values" {
    ! sanitized || skip "a sanitizer has its own allocator"
    MALLOC_CONF=dirty_decay_ms:500 start_node --threads 1 --maxmemory 512mb --pack no
    [[ $(info mem_allocator) == jemalloc* ]] || skip "built without jemalloc"
    head -c 4000000 /dev/urandom >"$BATS_TEST_TMPDIR/value"
    for i in {1..30}; do
        cli -x SET "v$i" <"$BATS_TEST_TMPDIR/value" >/dev/null
    done
    [ "$(rss_kb)" -gt 120000 ]
    is OK cli FLUSHALL
    eventually rss_below 40000
    [ "$(info mem_clients_normal)" -lt 1000000 ]
}

rss_below()
{
    [ "$(rss_kb)" -lt "$1" ]
}

# bats test_tags=extended
@test "a value of 60 MB is the same in both protocols" {
    start_node --maxmemory 256mb
    head -c 60000000 /dev/urandom >"$BATS_TEST_TMPDIR/big"
    is OK cli -x SET big <"$BATS_TEST_TMPDIR/big"
    is 60000000 cli STRLEN big
    cli GET big | head -c 60000000 | cmp - "$BATS_TEST_TMPDIR/big"
    printf 'get big\r\nquit\r\n' | nc -w 60 127.0.0.1 "$MC_PORT" | tail -c +23 | head -c 60000000 |
        cmp - "$BATS_TEST_TMPDIR/big"
    is 1 cli DEL big
    eventually rss_within 1
}

# Each value is a quarter of maxmemory. A value must not be refused because of the memory that the last request of the
# same client has used.
@test "a small node can store one large value after the other from the same connection" {
    local size=12500000 request=$BATS_TEST_TMPDIR/request fd answer

    start_node --threads 2 --maxmemory 50mb
    {
        printf '*3\r\n$3\r\nSET\r\n$5\r\nvalue\r\n$%d\r\n' $size
        head -c $size /dev/zero
        printf '\r\n'
    } >"$request"
    exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
    for _ in {1..30}; do
        cat "$request" >&"$fd"
        read -r -t 60 answer <&"$fd"
        [ "$answer" = $'+OK\r' ]
    done
}

@test "a value over max-item-size is refused, and the old value stays" {
    start_node --maxmemory 64mb --max-item-size 1mb
    is OK cli SET k old
    head -c 1100000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/big"
    is "ERR string exceeds maximum allowed size (max-item-size)" cli -x SET k <"$BATS_TEST_TMPDIR/big"
    is old cli GET k
    { printf 'set other 0 0 1100000\r\n'; cat "$BATS_TEST_TMPDIR/big"; printf '\r\nget k\r\nquit\r\n'; } |
        nc -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r' >"$BATS_TEST_TMPDIR/got"
    printf '%s\n' "SERVER_ERROR object too large for cache" "VALUE k 0 3" old END | cmp - "$BATS_TEST_TMPDIR/got"
    [ "$(info too_large)" -ge 2 ]
}

@test "a new flush_all replaces one that is due later" {
    start_node
    is $'OK\nOK\nSTORED' memcache "flush_all 1" "flush_all" "set a 0 0 1" 1
    local before
    before=$(cli TIME | head -n 1)
    later() { [ "$(cli TIME | head -n 1)" -gt "$((before + 1))" ]; }
    eventually later
    is 1 cli GET a
}

# used_memory may differ by 3 % from the memory of the process, because it can change between the two looks.
used_is_true()
{
    local rss used

    rss=$(($(rss_kb) * 1024))
    used=$(info used_memory)
    [ "$used" -gt $((rss - rss / 33)) ] && [ "$used" -lt $((rss + rss / 33)) ]
}

@test "used_memory is the memory of the process, and unused tables leave their room to items" {
    ! sanitized || skip "a sanitizer fills all that is asked for"
    start_node --maxmemory 32mb
    eventually used_is_true
    # At the start, the node uses 5 MB, mostly for tables of a fixed size.
    [ "$(info store_capacity)" -gt 28200000 ]
    fill 20000 >/dev/null
    eventually used_is_true
}
