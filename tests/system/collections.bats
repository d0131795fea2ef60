#!/usr/bin/env bats
# Hashes, sets, sorted sets and lists when they are evicted, watched, full, or moved to another node, and what
# memcached clients see of them.
#
# The transcripts in tests/wire/ contain the reply to each command.

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

# fields KEY N: prints HSET requests for the fields 1 to N, with 100 fields in each. The values have 30 bytes.
fields()
{
    awk -v key="$1" -v n="$2" 'BEGIN {
        for (i = 1; i <= n; i++)
            printf "%s field:%d %030d%s", i % 100 == 1 ? "HSET " key : "", i, i, i % 100 == 0 ? "\n" : ""
    }'
}

# requests COMMAND N EACH [PREFIX]: prints requests for the numbers 1 to N, with EACH numbers in each request.
requests()
{
    awk -v command="$1" -v n="$2" -v each="$3" -v prefix="${4:-}" 'BEGIN {
        for (i = 1; i <= n; i++)
            printf "%s %s%d%s", i % each == 1 ? command : "", prefix, i, i % each == 0 || i == n ? "\n" : ""
    }'
}

there() { is 1 cli HGET h a; }

@test "memcached clients do not see hashes, and only set and delete replace them" {
    start_node
    cli HSET h a 1
    is "$(printf 'END\nEN')" memcache 'get h' 'mg h v'
    is "$(printf 'NOT_STORED\nNOT_STORED\nNOT_STORED\nNOT_FOUND')" \
        memcache 'add h 0 0 1' x 'append h 0 0 1' x 'replace h 0 0 1' x 'cas h 0 0 1 5' x
    is "$(printf 'NF\nNOT_FOUND\nNOT_FOUND')" memcache 'ma h' 'incr h 1' 'touch h 100'
    there
    is DELETED memcache 'delete h'
    is none cli TYPE h
    cli HSET h a 1
    is STORED memcache 'set h 0 0 3' abc
    is abc cli GET h
}

# bats test_tags=extended
@test "a hash can grow up to maxmemory, evicts other keys, and releases its memory when it shrinks" {
    start_node --maxmemory 32mb
    cli HSET h a 1
    fields h 100000 | cli | sort | uniq -c | grep '1000 100'
    is 100001 cli HLEN h
    [ "$(info store_memory)" -le $((32 << 20)) ]
    before=$(cli MEMORY USAGE h)
    requests "HDEL h" 100000 1000 field: | cli >/dev/null
    is 1 cli HLEN h
    there
    [ "$(cli MEMORY USAGE h)" -lt $((before / 1000)) ]
    for i in $(seq 40); do fields "other:$i" 20000; done | cli | sort | uniq -c | grep '8000 100'
    [ "$(info evicted_keys)" -gt 5 ]
    [ "$(info store_memory)" -le $((32 << 20)) ]
}

@test "each request of a pipeline for a large hash gets its own reply" {
    start_node
    fields h 5000 | cli >/dev/null
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf '%s\r\n' "HSTRLEN h field:7" "HEXISTS h field:4999" "HEXISTS h none" "HEXISTS h field:1" "HEXISTS other field:1" \
        "HDEL h field:1 field:2 none" "HEXISTS h field:1" "HSET h field:1 a field:3 b" "HEXISTS h field:1" >&7
    is "$(printf ':%d\n' 30 1 0 1 0 2 0 1 1)" lines 7 9
    fields other 5000 | cli >/dev/null
    cli HSET small field:1 a
    printf '%s\r\n' "HSTRLEN h field:7" "HEXISTS other field:4999" "HDEL other field:4999" "HEXISTS other field:4999" \
        "HEXISTS small field:1" "HLEN h" "HEXISTS none field:1" "HEXISTS h field:2" "HEXISTS other field:2" >&7
    is "$(printf ':%d\n' 30 1 1 0 1 4999 0 0 1)" lines 7 9
}

@test "clients on several threads change the same large sets with pipelines" {
    local i clients=()

    start_node --threads 2
    for i in 1 2 3; do requests "SADD set:$i" 10000 100 member: | cli; done >/dev/null
    # Each client adds 3000 members of its own to each set, and removes 1000 of them again.
    for i in a b c d; do
        awk -v name="$i" 'BEGIN {
            for (n = 1; n <= 4000; n++)
                for (set = 1; set <= 3; set++)
                    print n <= 3000 ? "SADD" : "SREM", "set:" set, name ":" (n <= 3000 ? n : n - 3000)
        }' | cli --pipe >/dev/null &
        clients+=($!)
    done
    wait "${clients[@]}"
    for i in 1 2 3; do is 18000 cli SCARD "set:$i"; done
}

@test "ZREMRANGEBYRANK works and releases memory when no memory is left" {
    start_node --maxmemory 16mb --maxmemory-policy noeviction --pack no
    seq 20000 | awk '{ print "ZADD z", $1, "member:" $1 }' | cli --pipe >/dev/null
    before=$(cli MEMORY USAGE z)
    seq 40000 | awk '{ printf "SET k%d %0500d\n", $1, $1 }' | cli --pipe 2>&1 | grep -m 1 OOM
    is 19900 cli ZREMRANGEBYRANK z 50 19949
    is "$(printf 'member:50\nmember:19951')" cli ZRANGE z 49 50
    is 100 cli ZCARD z
    [ "$(cli MEMORY USAGE z)" -lt $((before / 50)) ]
}

@test "a list releases memory when its elements are removed, and a queue does not grow over time" {
    start_node --maxmemory 32mb
    requests "RPUSH l" 400000 2000 | cli >/dev/null
    is 400000 cli LLEN l
    is 200001 cli LINDEX l 200000
    before=$(cli MEMORY USAGE l)
    [ "$before" -lt $((400000 * 8)) ]
    is OK cli LTRIM l 100 99
    is 0 cli EXISTS l
    requests "RPUSH l" 1000 1000 | cli
    before=$(cli MEMORY USAGE l)
    requests "RPUSH l" 100000 1000 | sed 'a LPOP l 1000' | cli >/dev/null
    is 1000 cli LLEN l
    [ "$(cli MEMORY USAGE l)" -le $((before * 2)) ]
}

@test "LMOVE and LSET work on a list that has reached max-item-size" {
    start_node --max-item-size 20kb
    n=$(cli EVAL "local n = 0
        while type(redis.pcall('RPUSH', KEYS[1], ('%05d'):format(n))) == 'number' do n = n + 1 end
        return n" 1 list)
    [ "$n" -gt 2000 ]
    is "$n" cli EVAL "for i = 1, 5000 do
            redis.call('LMOVE', KEYS[1], KEYS[1], i % 700 < 400 and 'LEFT' or 'RIGHT', i % 3 < 2 and 'RIGHT' or 'LEFT')
            redis.call('LSET', KEYS[1], i * 7919 % ARGV[1], ('%05d'):format(i))
        end
        return redis.call('LLEN', KEYS[1])" 1 list "$n"
}

@test "HDEL of many fields releases all their memory" {
    start_node
    fields h 20000 | cli >/dev/null
    before=$(cli MEMORY USAGE h)
    requests "HDEL h" 8000 8000 field: | cli
    is 12000 cli HLEN h
    # 60 % of the fields are left, and up to an eighth of the memory may be free
    [ "$(cli MEMORY USAGE h)" -le $((before * 75 / 100)) ]
}

@test "expired fields release their memory, even if no client reads them" {
    start_node
    cli HSET h a 1
    fields h 20000 | cli >/dev/null
    before=$(cli MEMORY USAGE h)
    requests "HPEXPIRE h 300 FIELDS 1000" 20000 1000 field: | cli >/dev/null
    cli HSET other a 1 b 2
    cli HPEXPIRE other 300 FIELDS 2 a b
    is -1 cli HTTL h FIELDS 1 a
    shrunk() { [ "$(cli MEMORY USAGE h)" -lt $((before / 100)) ]; }
    eventually shrunk
    is 1 cli HLEN h
    there
    eventually is 1 cli DBSIZE
}

@test "if memory is full, new fields are refused, and existing ones stay" {
    start_node --maxmemory 16mb --maxmemory-policy noeviction --max-item-size 1mb
    cli HSET h a 1
    fields h 30000 | cli | grep -m 1 'max-item-size'
    there
    for i in $(seq 20); do fields "other:$i" 15000; done | cli | grep -m 1 OOM
    there
    is 0 cli HSET h a 1
}

@test "EXEC fails if a field of a watched hash has changed" {
    start_node
    cli HSET h a 1
    printf 'WATCH h\nHSET h a 2\nMULTI\nHGET h a\nEXEC\nHGET h a\n' | cli >"$BATS_TEST_TMPDIR/said"
    is "$(printf 'OK\n0\nOK\nQUEUED\n\n2')" cat "$BATS_TEST_TMPDIR/said"
}

# bats test_tags=extended
@test "any node executes commands on collections, and collections move when nodes join or leave" {
    carried()
    {
        local k
        for k in $(seq 10); do
            is "$k" at "$1" HGET "small:$k" a || return 1
            is 1000 at "$1" HLEN "large:$k" || return 1
            is $'1\n2\n3' at "$1" SMEMBERS "tags:$k" || return 1
            is $'a\n'"$k" at "$1" LRANGE "short:$k" 0 -1 || return 1
            is 3000 at "$1" LLEN "long:$k" || return 1
            is 2345 at "$1" LINDEX "long:$k" 2344 || return 1
            is 000000000000000000000000000777 at "$1" HGET "large:$k" field:777 || return 1
            capture at "$1" TTL "small:$k" && [ "$CAPTURED" -gt 90000 ] || return 1
            # The expiry of a field does not change when its hash moves.
            capture at "$1" HEXPIRETIME "small:$k" FIELDS 1 a && [[ $CAPTURED == 100000000[0-9][0-9] ]] || return 1
            capture at "$1" HEXPIRETIME "large:$k" FIELDS 1 field:1 && [[ $CAPTURED == 100000000[0-9][0-9] ]] || return 1
        done
    }
    start_cluster 3
    for k in $(seq 10); do
        at 0 HSET "small:$k" a "$k"
        at 1 EXPIRE "small:$k" 100000
        at 1 SADD "tags:$k" 3 1 2
        at 2 RPUSH "short:$k" a "$k"
        requests "RPUSH long:$k" 3000 1000 | at 0
        fields "large:$k" 1000 | at 2
        at 2 HEXPIREAT "small:$k" 10000000000 FIELDS 1 a
        at 0 HEXPIREAT "large:$k" 10000000000 FIELDS 1 field:1
    done
    eventually carried 0
    eventually carried 1
    start_member 3
    eventually together 4
    eventually carried 2
    eventually carried 3
    [ "$(at 3 -n 0 DBSIZE)" -gt 0 ]
    stop_node "${PIDS[0]}"
    eventually together 3 1 2 3
    eventually carried 3
}

# compare NODE...: compares these nodes with redis-server in the background until finish() is called. $COMPARED is its
# output.
compare()
{
    local redis

    redis=$(free_port)
    redis-server --port "$redis" --bind 127.0.0.1 --save '' --appendonly no --dir "$BATS_TEST_TMPDIR" \
        >"$BATS_TEST_TMPDIR/redis.log" 2>&1 3>&- </dev/null &
    STARTED+=("$!")
    eventually nc -z 127.0.0.1 "$redis"
    COMPARED=$BATS_TEST_TMPDIR/compared
    python3 -B "$BATS_TEST_DIRNAME/collections/compare.py" "$redis" "$BATS_TEST_TMPDIR/enough" "$@" \
        >"$COMPARED" 2>&1 3>&- </dev/null &
    COMPARING=$!
    STARTED+=("$COMPARING")
}

finish()
{
    touch "$BATS_TEST_TMPDIR/enough"
    wait "$COMPARING" || {
        cut -c1-2000 "$COMPARED"
        return 1
    }
}

# bats test_tags=extended
@test "keys disappear by eviction, and all other replies are those of redis-server" {
    needs_known_redis
    needs python3
    start_node --threads 2 --maxmemory 8mb
    KEYS=3000 MISSED=1 compare "$PORT"
    eventually eval '[ "$(info evicted_keys)" -gt 500 ]'
    finish
    [ "$(cut -d " " -f 2 "$COMPARED")" -gt 0 ]
}

# bats test_tags=extended
@test "all replies are those of redis-server while nodes join and leave" {
    needs_known_redis
    needs python3
    start_cluster 3
    compare "${PORTS[1]}" "${PORTS[2]}"
    start_member 3
    eventually together 4
    stop_node "${PIDS[0]}"
    eventually together 3 1 2 3
    finish
}

# fill_up COMMAND COUNT [twice]: adds 100 members at a time until the node refuses them.
fill_up()
{
    local members=0 words

    CAPTURED=0
    while [[ $CAPTURED =~ ^[0-9]+$ ]]; do
        words=($(seq "$members" $((members + 99)) | sed "${3:+p}"))
        capture cli "$1" "$1" "${words[@]}"
        members=$((members + 100))
    done
    [[ $CAPTURED == *"the collection is full"*max-item-size* ]]
    is $((members - 100)) cli "$2" "$1"
    is 1 grep -c "event=collection_nearly_full key=\"$1\"" "$LOG"
}

@test "a full collection adds all members of a request or none, and the log has a warning before that" {
    start_node --max-item-size 32kb
    fill_up SADD SCARD
    fill_up RPUSH LLEN
    fill_up ZADD ZCARD twice
    fill_up HSET HLEN twice
}

@test "a set is full if its index would not fit into max-item-size" {
    start_node --max-item-size 16kb
    is 1024 cli SADD ids $(seq 100001 101024)
    capture cli SADD ids 1
    [[ $CAPTURED == *"the collection is full"* ]]
    is 1024 cli SCARD ids
}

@test "a thousand ids need three bytes each, and survive a restart" {
    start_node --save-file "$BATS_TEST_TMPDIR/items"
    is 1000 cli SADD ids $(seq 100001 101000)
    [ "$(cli MEMORY USAGE ids)" -lt 3300 ]
    stop_all
    start_node --save-file "$BATS_TEST_TMPDIR/items"
    is "$(seq 100001 101000)" cli SMEMBERS ids
    [ "$(cli MEMORY USAGE ids)" -lt 3300 ]
}

# grow_beyond_64mb: makes a hash and a queue of 70 MB each.
grow_beyond_64mb()
{
    cli EVAL "local value = string.rep('x', 100000)
        for i = 1, 700 do redis.call('HSET', 'hash', i, value) redis.call('RPUSH', 'queue', value) end
        return 1" 0
}

# bats test_tags=extended
@test "collections grow beyond 64 MB, and survive a restart, unless max-item-size is set" {
    start_node --maxmemory 400mb --save-file "$BATS_TEST_TMPDIR/items"
    is 1 grow_beyond_64mb
    is 1 cli EXPIRE hash 900000000
    is OK cli RENAME queue jobs
    stop_node
    start_node --maxmemory 400mb --save-file "$BATS_TEST_TMPDIR/items"
    is 700 cli HLEN hash
    is 701 cli RPUSH jobs more
    is "ERR string exceeds maximum allowed size (max-item-size)" cli SETRANGE string 70000000 x
    start_node --maxmemory 400mb --max-item-size 64mb
    grow_beyond_64mb | grep 'the collection is full.*max-item-size'
}

@test "in a cluster, a collection grows only so far that it can still move" {
    local holder length

    start_cluster 2 --maxmemory 180mb --cluster-forward-timeout 60000
    eventually cli RPUSH queue first
    holder=$(holder_of queue)
    at "$holder" EVAL "local value = string.rep('x', 100000)
        for i = 1, 1000 do redis.call('RPUSH', KEYS[1], value) end" 1 queue | grep 'full.*40 % of maxmemory'
    length=$(cli LLEN queue)
    [ "$length" -gt 700 ]
    at "$holder" CLUSTER DRAIN
    eventually is 1 info_at $((1 - holder)) cluster_handover_taken
    is "$length" at $((1 - holder)) LLEN queue
}

# full_of COUNT KEY EACH: the node has refused requests for this key, and the number of members is a multiple of EACH.
full_of()
{
    local count

    grep -q '^OOM' "$BATS_TEST_TMPDIR/answers"
    count=$(cli "$1" "$2")
    [ "$count" -gt 50000 ]
    is 0 echo $((count % $3))
    cli DEL "$2"
}

# bats test_tags=extended
@test "with noeviction, a request adds all its members or none" {
    start_node --maxmemory 16mb --maxmemory-policy noeviction
    requests "SADD set" 800000 1000 member: | cli >"$BATS_TEST_TMPDIR/answers"
    full_of SCARD set 1000
    requests "RPUSH list" 1500000 1000 element: | cli >"$BATS_TEST_TMPDIR/answers"
    full_of LLEN list 1000
    fields hash 400000 | cli >"$BATS_TEST_TMPDIR/answers"
    full_of HLEN hash 100
}

# read_slowly REQUEST ANSWER: four clients send the request, but do not read the reply yet. Then the collections are
# changed and deleted. Each client must still get the old members.
read_slowly()
{
    local before clients=() fd i

    before=$(info used_memory)
    for i in {1..4}; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        clients+=("$fd")
        printf '%s\r\nPING\r\n' "$1" >&"$fd"
    done
    for fd in "${clients[@]}"; do
        read -r -t 60 -u "$fd" # when the reply begins, the node has executed the request
    done
    [ $(($(info used_memory) - before)) -lt 8000000 ] || sanitized
    cli ZADD sorted 0 new >/dev/null
    cli HSET hash new new >/dev/null
    cli SADD set new >/dev/null
    cli LSET list 0 new >/dev/null
    cli DEL sorted hash set list >/dev/null
    for fd in "${clients[@]}"; do
        timeout 60 sed '/^+PONG/q' <&"$fd" | tr -d '\r' | grep -v '^[$*+]' | sort | cmp - "$2"
        exec {fd}>&-
    done
}

# bats test_tags=extended
@test "clients that read a large collection slowly need little memory, and get it as it was when they asked" {
    local n=100000

    start_node --threads 2 --maxmemory 200mb
    seq -f 'member-%.0f-of-a-large-collection' $n | sort >"$BATS_TEST_TMPDIR/members"
    read_slowly_from() # REQUEST AWK: creates only the collection of the request
    {
        awk "{ print $2 }" "$BATS_TEST_TMPDIR/members" | cli --pipe >/dev/null
        read_slowly "$1" "$BATS_TEST_TMPDIR/members"
    }
    read_slowly_from 'ZRANGE sorted 0 -1' '"ZADD sorted", NR, $1'
    read_slowly_from 'HKEYS hash' '"HSET hash", $1, NR'
    read_slowly_from 'SMEMBERS set' '"SADD set", $1'
    read_slowly_from 'LRANGE list 0 -1' '"RPUSH list", $1'
    is 0 cli DBSIZE
    awk '{ print "XADD stream", NR "-0", "field", $1 }' "$BATS_TEST_TMPDIR/members" | cli --pipe >/dev/null
    cli --raw XRANGE stream - + | awk 'NR % 3 == 0' | cmp - "$BATS_TEST_TMPDIR/members"
    cli --raw XREVRANGE stream + - | awk 'NR % 3 == 0' | tac | cmp - "$BATS_TEST_TMPDIR/members"
}

@test "a small collection can have a very long key" {
    start_node
    key=$(printf '%032000d' 0)
    value=$(printf '%0900d' 1)
    is 1 cli HSET "$key" field "$value"
    is 900 cli HSTRLEN "$key" field
    is 2 cli RPUSH "$key:list" "$value" b
    is b cli LINDEX "$key:list" 1
}

@test "each command accepts and refuses the same types of values as redis-server" {
    local redis

    needs python3
    needs_known_redis
    start_node
    redis=$(free_port)
    redis-server --port "$redis" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" >/dev/null 3>&- &
    STARTED+=($!)
    eventually redis-cli -p "$redis" PING
    python3 -B "$BATS_TEST_DIRNAME/collections/kinds.py" "$PORT" "$redis"
}

# bats test_tags=extended
@test "collections that are built at once are like those that grow one by one" {
    needs python3
    start_node
    python3 -B "$BATS_TEST_DIRNAME/collections/at_once.py" "$PORT"
}
