#!/usr/bin/env bats
# corral record writes the requests of a running server to a trace, which corral-sim reads.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
}

teardown() { stop_all; }

sim() { "$CORRAL_BIN/corral-sim" --quiet "$@"; }

start_redis() # [OPTION]...
{
    needs redis-server
    choose_port PORT
    "${REDIS:-redis-server}" --bind 127.0.0.1 --port "$PORT" --save '' "$@" >redis.log 2>&1 3>&- &
    STARTED+=("$!")
    eventually cli PING
}

start_memcached()
{
    needs memcached
    choose_port MC_PORT
    memcached -u "$(id -un)" -l 127.0.0.1 -p "$MC_PORT" 3>&- &
    STARTED+=("$!")
    eventually memcache version
}

start_recording() # ADDRESS [OPTION]...
{
    "$CORRAL_BIN/corral" record "$@" >said 2>&1 3>&- &
    RECORDER=$!
    STARTED+=("$RECORDER")
    eventually grep -q '^Recording' said
}

# stop_recording PATTERN: waits for this row, and presses Ctrl-C.
stop_recording()
{
    eventually grep -q "$1" trace.csv
    kill -INT "$RECORDER"
    ended "$RECORDER"
}

# rows [OPERATIONS]: prints the operation, key, size and TTL of the requests in the trace.
rows() { awk -F, -v ops="^(${1:-get|miss|set|add|change|expire|delete})$" '$2 ~ ops { print $2, $3, $4 + 0, $5 + 0 }' trace.csv; }

fact() { sed -n "s/^# $1=//p" trace.csv | tail -n 1; }

records_all_kinds()
{
    start_recording "127.0.0.1:$PORT"
    cli <<'END'
SET user:1 secret-value EX 60
MGET user:1 "=a,\"b\"\n"
HSET h f secret
HGETALL h
PEXPIRE h 1500
EVAL "return redis.call('GET', KEYS[1])" 1 scripted
PING
SELECT 2
SET user:1 secret NX
DEL user:1 last
END
    stop_recording delete,last
    is 'set user:1 18 60000
get user:1 0 0
get %3Da%2C%22b%22%0A 0 0
change h 12 0
get h 0 0
expire h 0 1500
get scripted 0 0
add user:1@2 12 0
delete user:1@2 0 0
delete last@2 0 0' rows
    not grep secret trace.csv
    grep '^trace.csv has 4 reads, 4 writes and 2 deletes' said
    grep '^The server sent .*B, buffered up to ' said
    sim trace.csv | grep '^trace.csv: recording, 10 requests (4 reads), 6 distinct keys'
}

@test "all kinds of requests of a node are recorded, without their values" {
    start_node
    records_all_kinds
    is corral fact server
}

@test "all kinds of requests of redis are recorded, without their values" {
    start_redis
    records_all_kinds
    is redis fact server
}

@test "a node's memcached clients are recorded at its redis port" {
    start_node
    run -1 "$CORRAL_BIN/corral" record "127.0.0.1:$MC_PORT"
    [[ $output == *'it refuses watch'*'name its redis port'* ]]
    [ ! -e trace.csv ]
    start_recording "127.0.0.1:$PORT"
    # The binary protocol: set b to xy for 70 s, and quit.
    printf '\x80\x01\0\x01\x08\0\0\0\0\0\0\x0b\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x46bxy\x80\x07\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0' |
        nc 127.0.0.1 "$MC_PORT" >/dev/null
    memcache 'set a 5 100 3' abc 'get a b' 'ms YWJj 2 b T20' xy 'mg abc v' 'delete a'
    stop_recording delete,a
    is $'set b 3 70000\nset a 4 100000\nget a 0 0\nget b 0 0\nset abc 5 20000\nget abc 0 0\ndelete a 0 0' rows
}

@test "memcached is recorded with its hits and sizes, and without the lookups of its writes" {
    start_memcached
    start_recording "127.0.0.1:$MC_PORT"
    memcache 'get a:1' 'set a:1 0 100 3' abc 'get a:1' 'add a:1 0 0 1' x 'delete a:1' 'set last 0 0 1' x
    stop_recording set,last
    [[ $(rows) == $'miss a:1 0 0\nset a:1 6 100000\nget a:1 6 0\n'*$' a:1 '[06]$' 0\nset last 5 0' ]]
    # Only newer versions log deletes.
    grep ,delete,a:1 trace.csv || grep '^1 deletes count as reads' said
    sim trace.csv | grep 'The server (memcached) counted'
}

@test "each request of a cluster is recorded once, whichever node gets it" {
    start_cluster 3
    start_recording "127.0.0.1:$PORT"
    for i in {1..30}; do printf 'SET k%d v\nGET k%d\n' "$i" "$i"; done | at 1
    at 2 MGET k{1..30}
    at 0 DEL k{1..30}
    all_deleted() { [ "$(rows delete | wc -l)" = 30 ]; }
    eventually all_deleted
    stop_recording delete
    grep '^trace.csv has 60 reads, 30 writes and 30 deletes' said
    is 3 fact nodes
}

@test "the reads that near copies answer are counted, too" {
    start_cluster 2
    at 0 SET hot v
    start_recording "127.0.0.1:$PORT"
    printf 'GET hot\r\n%.0s' {1..3000} >reads
    for node in 0 1; do at "$node" --pipe <reads; done
    [ "$({ at 0 INFO && at 1 INFO; } | grep -c '^cluster_near_hits:[1-9]')" = 1 ]
    at 0 DEL hot
    stop_recording delete
    is 6000 fact reads
}

@test "keys that are only read are looked up once, and the server counts no misses for that" {
    start_node
    cli SET old "$(printf '%05000d' 1)" EX 1000
    start_recording "127.0.0.1:$PORT"
    cli MGET old old none
    stop_recording absent,none
    rows 'found|absent' | xargs | grep -Ex 'found old 50[01][0-9] 9[0-9]{5} absent none 0 0'
    grep '^trace.csv has 3 reads' said
    is 1 info keyspace_misses
}

@test "keys can be hashed and sampled" {
    start_node
    start_recording "127.0.0.1:$PORT" --hash --sample 0.25 --no-lookups
    cli MGET user:{1..2000} user:{1..2000} >/dev/null
    cli DEL user:{1..100}
    stop_recording ,delete,
    not grep -e user -e absent trace.csv
    keys=$(rows get | sort -u | wc -l)
    [ "$keys" -gt 350 ]
    [ "$keys" -lt 650 ]
    is $((2 * keys)) fact reads_written
    is 4000 fact reads
    sim trace.csv --policies lru | grep '^a sample of 0.25 of the keys'
}

@test "a recording says how well the values pack" {
    start_redis
    write() { seq "$1" "$2" | awk '{ printf "SET k%d \"", $1; for (i = 0; i < 20; i++) printf "{price: %d, currency: EUR}", $1 + i; print "\"" }' | cli; }
    # One row is no proof, because the last one may be incomplete and end with a digit, too.
    is_estimated() { write $((next += 100)) $((next + 99)) && [ "$(grep -c ',set,.*[0-9]$' trace.csv)" -ge 50 ]; }
    start_recording "127.0.0.1:$PORT"
    write 1 1500 >/dev/null
    next=2000
    eventually is_estimated
    stop_recording set
    sim trace.csv --policies lru | grep '^values are packed: each item takes 0\.[0-4]'
}

@test "the recording ends after its time, and never overwrites a file" {
    start_node --requirepass sesame
    run -1 "$CORRAL_BIN/corral" record "127.0.0.1:$PORT"
    [[ $output == *NOAUTH* ]]
    run -1 "$CORRAL_BIN/corral" record "redis://:sesame@127.0.0.1:$PORT" --seconds 1
    [[ $output == *'no key was used in 1 s, so there is no trace' ]]
    [ ! -e trace.csv ]
    echo precious >trace.csv
    run -1 "$CORRAL_BIN/corral" record "127.0.0.1:$PORT" -a sesame
    [[ $output == *'trace.csv: this file exists already'* ]]
    is precious cat trace.csv
    for wrong in '--seconds 0' '--seconds 5x' '--sample 2' --frob --out another; do
        read -ra words <<<"$wrong"
        run -1 "$CORRAL_BIN/corral" record "127.0.0.1:$PORT" "${words[@]}"
        [[ $output == 'corral: record'[:\ ]*"${words[0]}"* ]]
    done
}

@test "if the server goes away, the trace is kept, and the exit code is 1" {
    start_node
    start_recording "127.0.0.1:$PORT"
    cli GET a
    eventually grep -q get,a trace.csv
    stop_node
    not ended "$RECORDER"
    grep 'the recording has ended early' said
    sim trace.csv --warm-up 0 | grep '(1 reads)'
}

@test "Ctrl-Z ends the recording, so that the server does not buffer for it" {
    start_redis
    start_recording "127.0.0.1:$PORT"
    cli GET a
    eventually grep -q get,a trace.csv
    kill -TSTP "$RECORDER"
    ended "$RECORDER"
}

@test "a recorder that falls behind stops before redis has buffered much" {
    needs python3
    start_redis --maxmemory 100mb
    choose_port PROXY
    python3 "$CORRAL_ROOT/tests/system/record/slow_network.py" "$PROXY" "$PORT" 3>&- &
    STARTED+=("$!")
    eventually redis-cli -p "$PROXY" PING
    start_recording "127.0.0.1:$PROXY"
    write_until_stopped() { head -c 500000 /dev/zero | cli -x SET large && gone "$RECORDER"; }
    eventually write_until_stopped
    not wait "$RECORDER"
    grep 'the recorder could not keep up, and the server had to buffer' said
    not eval "cli CLIENT LIST | grep cmd=monitor"
}

@test "the census finds the keys that the trace lacks, in all databases, and changes none" {
    start_node
    for db in 0 3; do echo "SELECT $db" && seq 100 | sed "s/.*/SET k& secret$(printf '%0500d' 0) EX 900/"; done | cli --pipe
    start_recording "127.0.0.1:$PORT"
    cli MGET k{1..100} >/dev/null
    stop_recording get,k100
    is 200 fact keys
    is 0.5 fact unused
    fact census_packed | grep '^0\.[01]'
    rows census | grep -qE '^census k[0-9]{2} 509 [89][0-9]{5}$'
    not grep -e secret -e @3 trace.csv
    is 0 info keyspace_misses
    sim trace.csv --policies lru | grep '% of the bytes were not used during the recording. They expire within '
}

# From version 7.4 on, Redis answers SCAN slot by slot. $REDIS can name such a program.
# bats test_tags=extended
@test "the census of a Redis Cluster is fair to all slots and all nodes" {
    local small bus

    bus=$(free_port)
    start_redis --cluster-enabled yes --cluster-port "$bus" --cluster-config-file small.conf
    is OK cli CLUSTER ADDSLOTSRANGE 8192 16383
    small=$PORT
    PORT=$(free_port)
    start_redis --cluster-enabled yes --cluster-port "$(free_port)" --cluster-config-file large.conf
    is OK cli CLUSTER ADDSLOTSRANGE 0 8191
    is OK cli CLUSTER MEET 127.0.0.1 "$small" "$bus"
    is_up() { cli CLUSTER INFO | grep cluster_state:ok; }
    eventually is_up
    PORT=$small eventually is_up
    each() { seq -f "$1" 10001 $((10000 + $2)) | cli --pipe; } # REQUEST COUNT
    PORT=$small each 'SET {a}%g v' 3000
    each 'SET {b}%g v' 3000 # this slot comes before that of {c}
    each 'SET {c}%g v' 24000
    start_recording "127.0.0.1:$PORT"
    PORT=$small each 'GET {a}%g' 3000
    eventually grep -q 'get,{a}13000' trace.csv
    each 'GET {b}%g' 3000
    stop_recording 'get,{b}13000'
    fact unused | grep -E '^0\.(7[5-9]|8[0-4]|8$)'
}

@test "the keys of two databases are looked up together" {
    start_node
    start_recording "127.0.0.1:$PORT"
    seq 100 | sed 's/.*/SELECT 0\nGET a&\nSELECT 1\nGET b&/' | cli --pipe
    stop_recording absent,b100
    [ "$(rows absent | cut -c 8 | uniq | wc -l)" -lt 100 ]
}

@test "the census of memcached says how well its values compress, and leaves a stale item to the application" {
    start_memcached
    mapfile -t lines < <(seq 300 | awk '{ printf "set k%d 0 0 500\n%0500d\n", $1, $1 }')
    memcache "${lines[@]}" 'set stale 0 0 1' x 'md stale I' 'set unread 0 0 1' x >/dev/null
    start_recording "127.0.0.1:$MC_PORT"
    memcache "get $(echo k{1..300})" 'set last 0 0 1' x >/dev/null
    stop_recording set,last
    sim trace.csv --policies lru >table
    grep '^values are packed: each item takes 0\.[01]' table
    grep 'short of CPU time, add --packed 1' table
    memcache 'mg stale s' | grep W
    memcache 'me unread' | grep fetch=no
}

@test "the census keeps the CAS number of a stale item" {
    start_memcached
    memcache 'set stale 0 0 500' "$(printf %0500d 0)" 'get stale' 'md stale I' | grep -x HD
    cas=$(memcache 'me stale' | grep -Po 'cas=\K[0-9]+')
    start_recording "127.0.0.1:$MC_PORT"
    memcache 'get last' 'set last 0 0 1' x >/dev/null
    stop_recording set,last
    [ "$(fact census_keys)" -ge 1 ]
    memcache 'mg stale c' | grep -w "c$cas" | grep -w W
}

@test "the census of memcached has sizes and TTLs, and takes no binary key for a command" {
    start_memcached
    key=$(printf 'a\r\nflush_all' | base64)
    memcache "ms $key 500 b" "$(printf %0500d 0)" "mg $key b s" | grep -w s500
    start_recording "127.0.0.1:$MC_PORT"
    memcache 'get last' 'set last 0 5500 3' xyz >/dev/null
    stop_recording set,last
    grep -E ',census,last,7,5[0-9]{3}' trace.csv
    memcache 'mg last s' | grep -w s3
}

@test "the reads at a replica of redis are recorded, and each write only once" {
    start_redis --repl-diskless-sync-delay 0
    master=$PORT
    unset PORT
    start_redis --replicaof 127.0.0.1 "$master"
    eventually is up info master_link_status
    start_recording "127.0.0.1:$master"
    printf '%s\n' 'SET a v' 'WAIT 1 0' | redis-cli -p "$master"
    cli GET a
    stop_recording get,a
    grep '^trace.csv has 1 reads, 1 writes' said
    is 1 fact nodes
}

@test "the memory that a node needs for its cluster is not expected to shrink with maxmemory" {
    start_cluster 2 --maxmemory 16mb --threads 1 --pack no
    seq 2500 | sed 's/.*/SETRANGE k& 8000 x/' | cli --pipe
    start_recording "127.0.0.1:$PORT" --no-lookups
    cli GET last
    stop_recording get,last
    [ "$(fact fixed)" -gt $(($(fact reserved) * 9 / 10)) ]
}
