#!/usr/bin/env bats
# corral import copies the keys of another server, while clients use both.

setup()
{
    load helper
    needs redis-server
    OLD=$(free_port)
    redis-server --port "$OLD" --save '' --dir "$BATS_TEST_TMPDIR" "$@" >"$BATS_TEST_TMPDIR/old.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually old ping
    start_node
}

teardown() { stop_all; }

old() { redis-cli -h 127.0.0.1 -p "$OLD" "$@"; }

@test "all keys are copied with their times to live, and existing keys stay" {
    for i in {1..1500}; do echo "SET key:$i $i EX 5000"; done | old >/dev/null
    old RPUSH list a b c
    old ZADD sorted 1 a
    old FUNCTION LOAD "#!lua name=lib
redis.register_function('three', function() return 3 end)"
    old -n 3 SET $'strange\r\n"name"' "$(printf '%0100000d' 7)"
    is OK cli SET key:7 newer

    is "1502 keys copied, 1 were here already" corral import "redis://127.0.0.1:$OLD"
    is newer cli GET key:7
    is 1499 cli GET key:1499
    [ "$(cli TTL key:1499)" -gt 4000 ]
    is $'a\nb\nc' cli LRANGE list 0 -1
    is 100000 cli -n 3 STRLEN $'strange\r\n"name"'
    is 3 cli FCALL three 0

    # Functions that the node has already stay, too, and the others are copied.
    cli FUNCTION LOAD REPLACE "#!lua name=lib
redis.register_function('three', function() return 'newer' end)"
    old FUNCTION LOAD "#!lua name=more
redis.register_function('four', function() return 4 end)"
    is "0 keys copied, 1503 were here already" corral import "redis://127.0.0.1:$OLD"
    is newer cli FCALL three 0
    is 4 cli FCALL four 0

    old FUNCTION DELETE more # so that another library can have a function with the same name
    old FUNCTION LOAD "#!lua name=another
redis.register_function('four', function() return 4 end)"
    run corral import "redis://127.0.0.1:$OLD"
    [ "$status" = 1 ]
    [[ $output == "A library of functions was not copied: ERR "*"four"* ]]
}

@test "keys with the latest possible expiry are copied" {
    for i in {1..3000}; do echo "SET far:$i 1 PXAT 9223372036854775807"; done | old >/dev/null
    is "3000 keys copied, 0 were here already" corral import "redis://127.0.0.1:$OLD"
    [ "$(cli TTL far:1)" -gt 1000000000000000 ]
}

# Each server gets the changes of the other. A change must not return to the server where it was made.
@test "with --follow, clients may use either server" {
    old SET both 1
    old RPUSH list a
    old SET mine other
    cli SET mine older
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    import=$!
    STARTED+=("$import")
    eventually grep -q 'clients can move' "$BATS_TEST_TMPDIR/import.log"
    grep -q 'The keys that were here have kept their values' "$BATS_TEST_TMPDIR/import.log"

    # Each INCR depends on the one before, so it must have arrived.
    for i in 2 4 6; do
        here() { [ "$(cli GET both)" = $((i - 1)) ]; }
        there() { [ "$(old GET both)" = "$i" ]; }
        eventually here
        is "$i" cli INCR both
        eventually there
        is $((i + 1)) old INCR both
    done
    is 2 cli RPUSH list b
    came() { [ "$(old LRANGE list 0 -1)" = $'a\nb' ]; }
    eventually came
    old DEL list
    gone_here() { is 0 cli EXISTS list; }
    eventually gone_here
    is OK cli SET short x
    came() { [ "$(old GET short)" = x ]; }
    eventually came
    is 1 cli EXPIRE short 1000
    lives() { [ "$(old TTL short)" -gt 900 ]; }
    eventually lives

    kill -INT "$import"
    eventually gone "$import"
    is "notify-keyspace-events" old CONFIG GET notify-keyspace-events
    [[ $(cat "$BATS_TEST_TMPDIR/import.log") == *"changes sent back" ]]
}

@test "refused keys are named and counted, and all others are copied" {
    stop_node
    start_node --max-item-size 1mb
    old SET "$(printf 'n%.0s' {1..40000})" long
    old SETRANGE large 1100000 x
    for i in {1..500}; do echo "SET key:$i $i"; done | old >/dev/null

    run corral import "127.0.0.1:$OLD"
    [ "$status" -eq 1 ]
    [[ $output == *"the key large of database 0: ERR string exceeds"* ]]
    [[ $output == *"the key nnnn"*": ERR key is longer"* ]]
    [ "${lines[-1]}" = "500 keys copied, 0 were here already; 2 refused" ]
    is 500 cli DBSIZE

    # The command must not say that all clients can move. If a new value is refused, the old one must not stay.
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    import=$!
    STARTED+=("$import")
    eventually grep -q 'clients that move miss 2 refused keys' "$BATS_TEST_TMPDIR/import.log"
    old SETRANGE key:1 1100000 x
    gone_here() { is 0 cli EXISTS key:1; }
    eventually gone_here
    kill -INT "$import"
    eventually gone "$import"
    not wait "$import"
    is 1 old EXISTS key:1
}

# Checks how many keys were evicted during the import, and sets $evicted. A moment later, a full node may evict a few more,
# so there can be more now.
says_evicted() # NOW
{
    [[ $output =~ "20000 keys copied, 0 were here already; "([0-9]+)" evicted" ]]
    evicted=${BASH_REMATCH[1]}
    [ "$evicted" -le "$1" ] && [ "$evicted" -gt $(($1 - 100)) ]
}

# Writes 20 MB to the old server.
fill_old()
{
    seq 20000 | sed "s/.*/SET key:& $(printf '%01000d' 0)/" | old >/dev/null
}

# bats test_tags=extended
@test "if the node has no room for all keys, the import says so, and what to raise" {
    fill_old
    stop_node
    start_node --maxmemory 10mb --pack no
    run corral import "127.0.0.1:$OLD"
    echo "$output"
    [ "$status" -eq 1 ]
    says_evicted $((20000 - $(cli DBSIZE)))
    [ "$evicted" -gt 5000 ]
    [[ $output =~ "$evicted were evicted. To keep them all, raise maxmemory from 10.0 MiB to about "([0-9]+).[0-9]" MiB" ]]
    enough=${BASH_REMATCH[1]}
    # Copying a key is no use of it.
    is 0 info keyspace_hits
    is 0 info keyspace_misses

    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually grep -q 'clients that move miss [0-9]* evicted keys' "$BATS_TEST_TMPDIR/import.log"
    is 0 info keyspace_hits
    kill -INT "${STARTED[-1]}"
    eventually gone "${STARTED[-1]}"

    is OK cli CONFIG SET maxmemory "${enough}mb"
    corral import "127.0.0.1:$OLD"
    is 20000 cli DBSIZE
}

# bats test_tags=extended
@test "in a cluster, the keys that other nodes have evicted count, too" {
    fill_old
    start_cluster 2 --maxmemory 8mb --pack no --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    run corral import "127.0.0.1:$OLD"
    [ "$status" -eq 1 ]
    [ "$(info_at 1 evicted_keys)" -gt 0 ]
    says_evicted $(($(info_at 0 evicted_keys) + $(info_at 1 evicted_keys)))
}

@test "after a broken connection, both servers get the same keys again" {
    old MSET changed 1 deleted 1 same 1
    is OK cli SET ours 1
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    import=$!
    STARTED+=("$import")
    alike() { [ "$(grep -c 'clients can move' "$BATS_TEST_TMPDIR/import.log")" = "$1" ]; }
    eventually alike 1

    # No connection receives these changes, so the import can find them only by comparing all keys.
    freeze "$import"
    is 1 old CLIENT KILL TYPE pubsub
    old MSET changed 2 new 1
    is 1 old DEL deleted
    is OK cli SET here 1
    kill -CONT "$import"
    eventually alike 2
    is $'2\n\n1\n1\n1' cli MGET changed deleted same new ours
    is $'\n1' old MGET ours here

    # The same for changes on this node, when the connections that copy keys are broken as well.
    freeze "$import"
    is 1 cli CLIENT KILL TYPE pubsub
    is 1 old CLIENT KILL TYPE normal
    is OK cli SET changed 3
    is 1 cli DEL new
    kill -CONT "$import"
    eventually alike 3
    is 3 old GET changed
    is 1 cli GET new # a key that is deleted here before both servers are the same comes back

    kill -INT "$import"
    ended "$import"
}

@test "errors name the source if it cannot be reached or needs a password" {
    old CONFIG SET requirepass secret
    run corral import "127.0.0.1:$OLD"
    [ "$status" -ne 0 ]
    [[ $output == *NOAUTH* ]]
    is "0 keys copied, 0 were here already" corral import "redis://:secret@127.0.0.1:$OLD"
    run corral import "127.0.0.1:$(free_port)"
    [ "$status" -ne 0 ]
    [[ $output == *"no node at 127.0.0.1"* ]]
}

@test "a hosted server without CONFIG can be followed if it publishes all changes" {
    local silent=$OLD

    OLD=$(free_port)
    redis-server --port "$OLD" --save '' --dir "$BATS_TEST_TMPDIR" --rename-command CONFIG '' \
        --notify-keyspace-events AE >"$BATS_TEST_TMPDIR/hosted.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually old ping
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually grep -q 'clients can move' "$BATS_TEST_TMPDIR/import.log"
    old SET a 1
    eventually is 1 cli GET a
    is a old KEYS '*'

    redis-cli -p "$silent" ACL SETUSER default -config
    run corral import "127.0.0.1:$silent" --follow
    [ "$status" -eq 1 ]
    [[ $output == *"set notify-keyspace-events to AE"* ]]
}

@test "a source is a URL, and may name one database" {
    old SET a 1
    old -n 2 SET b 1
    is "1 keys copied, 0 were here already" corral import "redis://made-up:@127.0.0.1:$OLD/2"
    is 1 cli -n 2 GET b
    is "1 keys copied, 1 were here already" corral import "valkey://127.0.0.1:$OLD/"
    run corral import dump.rdb
    [ "$status" -eq 1 ]
    [[ $output == *"dump.rdb is a file"* ]]
    run corral import "http://127.0.0.1"
    [[ $output == *"is no url of a redis server"* ]]
    run corral import "redis://127.0.0.1:$OLD:1"
    [[ $output == *"has a port that is no number"* ]]
}

@test "--follow receives the changes at all nodes of a cluster" {
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually grep -q 'clients can move' "$BATS_TEST_TMPDIR/import.log"
    for i in {1..12}; do eventually is OK at 1 SET "new:$i" "$i"; done
    all_there() { [ "$(old DBSIZE)" = 12 ]; }
    eventually all_there
    is OK old MSET old:1 x old:2 y old:3 z
    all_here() { [ "$(at 2 MGET old:1 old:2 old:3)" = $'x\ny\nz' ]; }
    eventually all_here

    # A node that joins later is followed, too.
    start_member 3
    eventually together 4
    alike() { [ "$(grep -c 'clients can move' "$BATS_TEST_TMPDIR/import.log")" -gt 1 ]; }
    eventually alike
    for i in {1..12}; do eventually is OK at 3 SET "later:$i" "$i"; done
    all_there() { [ "$(old KEYS 'later:*' | wc -l)" = 12 ]; }
    eventually all_there
}

# Starts the import with --follow, and waits until clients can move. Sets $import, and $SAYS to the file with its output.
follow() # SOURCE
{
    SAYS=$BATS_TEST_TMPDIR/import.${#STARTED[@]}.log
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$1" --follow >"$SAYS" 2>&1 3>&- &
    import=$!
    STARTED+=("$import")
    eventually grep -q 'clients can move' "$SAYS"
}

# Ends the import, and checks its exit code.
ends_with() # CODE
{
    local code=0

    kill -INT "$import"
    ended "$import" || code=$?
    cat "$SAYS"
    [ "$code" = "$1" ]
}

# Starts another server, and makes it the old one.
start_old() # PROGRAM [OPTIONS]
{
    OLD=$(free_port)
    mkdir "$BATS_TEST_TMPDIR/$OLD"
    "$1" --port "$OLD" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR/$OLD" "${@:2}" \
        >"$BATS_TEST_TMPDIR/$OLD/log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually old ping
}

# Makes the node the old server, and starts another one.
start_new_node()
{
    OLD=$PORT OLD_MC=$MC_PORT PORT= MC_PORT=
    start_node --threads 2
}

# Starts a redis cluster with two masters. Sets $MASTERS to their ports.
start_old_cluster() # [OPTIONS]
{
    local i buses=()

    MASTERS=()
    for i in 0 1; do
        buses[i]=$(free_port)
        start_old "${REDIS:-redis-server}" --cluster-enabled yes --cluster-port "${buses[i]}" "$@"
        MASTERS[i]=$OLD
        is OK old CLUSTER ADDSLOTSRANGE $((i * 8192)) $((i * 8192 + 8191))
    done
    is OK old CLUSTER MEET 127.0.0.1 "${MASTERS[0]}" "${buses[0]}"
    serves() { [[ $(redis-cli -p "$1" CLUSTER INFO) == *cluster_state:ok* ]]; }
    eventually serves "${MASTERS[0]}"
    eventually serves "${MASTERS[1]}"
}

# IMPORT_SEED is the first seed, IMPORT_SEEDS their number, and IMPORT_REQUESTS the length of each story.
with_writers() # SOURCE_PORTS [OPTIONS]
{
    needs python3
    python3 -B "$BATS_TEST_DIRNAME/import/writers.py" "$CORRAL_BIN/corral" "$1" "$PORT" "${@:2}" \
        --seeds "${IMPORT_SEED:-1}" "${IMPORT_SEEDS:-1}" --requests "${IMPORT_REQUESTS:-600}" 3>&-
}

@test "seeded writers at both servers: redis" {
    with_writers "$OLD"
}

# bats test_tags=extended
@test "seeded writers at both servers: redis 8" {
    [ -n "${REDIS:-}" ] || skip "optional: set REDIS to the redis-server of version 8"
    start_old "$REDIS"
    with_writers "$OLD"
}

# bats test_tags=extended
@test "seeded writers at both servers: Valkey 9" {
    [ -n "${VALKEY:-}" ] || skip "optional: set VALKEY to the valkey-server of version 9"
    start_old "$VALKEY"
    with_writers "$OLD"
}

# bats test_tags=extended
@test "seeded writers at both servers: a redis cluster" {
    start_old_cluster
    with_writers "${MASTERS[*]}"
}

@test "seeded writers at both servers: another node" {
    start_new_node
    with_writers "$OLD" --memcache "$OLD_MC" "$MC_PORT"
}

@test "a key stays at the source if the source refuses its new value" {
    old HSET session user ada
    follow "$OLD"
    is OK old ACL SETUSER default -restore
    is 1 cli HSET session page 2
    ends_with 1
    grep -q 'refused the key session of database 0: NOPERM' "$SAYS"
    is ada old HGET session user
}

@test "a client of the node cannot replace a value that the node has refused" {
    stop_node
    start_node --max-item-size 1mb
    old SET large x
    follow "$OLD"
    old SETRANGE large 1100000 x
    eventually is 0 cli EXISTS large
    is 1 cli APPEND large y
    ends_with 1
    is 1100001 old STRLEN large
}

@test "keys that the node had before never go to the source, and those that differ are named" {
    old MSET same 1 other 1
    is OK cli MSET same 1 other 2 ours 3
    follow "$OLD"
    is 1 cli CLIENT KILL TYPE pubsub
    alike() { [ "$(grep -c 'clients can move' "$SAYS")" = 2 ]; }
    eventually alike
    ends_with 1
    is "corral: the key other of database 0 was here already, and may have another value" grep 'the key ' "$SAYS"
    is $'1\n1' old MGET same other ours
}

@test "FLUSHALL deletes nothing at the other server, and the import names the missing keys" {
    old SET a 1
    follow "$OLD"
    is OK cli FLUSHALL
    ends_with 1
    grep -q 'the key a of database 0 is missing at this node' "$SAYS"
    is 1 old GET a
}

@test "jobs of a stream that were read or acknowledged do not come again" {
    old XADD jobs 1-1 mail 1
    old XADD jobs 1-2 mail 2
    old XGROUP CREATE jobs workers 0
    old XGROUP CREATECONSUMER jobs workers one
    follow "$OLD"
    old XREADGROUP GROUP workers one STREAMS jobs '>'
    is 1 old XACK jobs workers 1-1
    eventually is $'1\n1-2\n1-2\none\n1' cli XPENDING jobs workers
    is 1 cli XACK jobs workers 1-2
    ends_with 0
    is 0 old XPENDING jobs workers
}

@test "if clients of both servers change a list, no job is overwritten, and the list is named" {
    old RPUSH jobs a
    old SET count 1
    follow "$OLD"
    freeze "$import"
    old RPUSH jobs b
    cli RPUSH jobs c
    is 2 old INCR count
    is 2 cli INCR count
    kill -CONT "$import"
    ends_with 1
    grep -q 'changed the key jobs of database 0: .* Move all clients of a queue together' "$SAYS"
    grep -q 'changed the key count of database 0: the change at this node is lost' "$SAYS"
    is $'a\nb' old LRANGE jobs 0 -1
    is $'a\nc' cli LRANGE jobs 0 -1
}

@test "old values of a restarted node do not go to the source" {
    alike() { [ "$(grep -c 'clients can move' "$SAYS")" = "$1" ]; }
    old SET count 2
    follow "$OLD"
    freeze "$import"
    stop_node
    start_node
    is OK cli MSET count 1 deleted 1 # as if from an old file
    kill -CONT "$import"
    eventually alike 2
    is OK cli SET moved 1
    eventually is 1 old GET moved
    is 1 cli CLIENT KILL TYPE pubsub
    eventually alike 3
    ends_with 1
    is 2 old GET count
    is 0 old EXISTS deleted
    grep -q 'the key deleted of database 0 is missing at the source' "$SAYS"
}

@test "a write to an evicted key does not replace the complete value at the source" {
    old RPUSH jobs a b
    old MSET count 7 page old
    stop_node
    start_node --maxmemory 10mb --maxmemory-policy allkeys-lru --pack no
    follow "$OLD/0"
    evicts() {
        seq 500 | sed "s/.*/SET $RANDOM:& $(printf '%010000d' 0)/" | cli -n 1 --pipe
        is "" cli KEYS '*'
    }
    eventually evicts
    is OK cli CONFIG SET maxmemory 100mb
    is 1 cli RPUSH jobs c
    is 1 cli INCR count
    is OK cli SET page new
    ends_with 1
    is $'a\nb' old LRANGE jobs 0 -1
    is $'7\nnew' old MGET count page
    is c cli LRANGE jobs 0 -1
    is 2 grep -c 'after this node had evicted it' "$SAYS"
}

@test "between two nodes, flags and tags are copied, and groups are dropped at both" {
    start_new_node
    is $'STORED\nHD' exchange "$OLD_MC" 'set user 17 0 1' x 'ms page 1 Lred' y quit
    old HSET cart item 1
    is 1 old TAG cart blue
    corral import "127.0.0.1:$OLD"
    is $'HD f17\nHD Lred' memcache 'mg user f' 'mg page Lred,blue'

    follow "$OLD"
    is OK old INVALIDATE TAG red
    eventually is 0 cli EXISTS page
    is OK cli INVALIDATE TAG blue
    eventually is 0 old EXISTS cart
    is OK old INVALIDATE PREFIX us
    ends_with 0
    is 0 cli EXISTS user
    is 3 info groups_dropped # no drop has come back
}

@test "a dropped group is named if the source cannot drop it" {
    old SET page:1 x
    follow "$OLD"
    is OK cli INVALIDATE PREFIX page:
    ends_with 1
    grep -q 'a client has dropped the prefix page: of database 0, but .* still has its keys' "$SAYS"
}

@test "a cluster of Corral is a source with all its databases, and drops a group only once" {
    local new=$PORT

    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    OLD=$PORT PORT=$new
    for i in {1..8}; do eventually is OK old -n "$i" SET "page:$i" x TAGS red; done
    follow "$OLD"
    for i in {1..8}; do is x cli -n "$i" GET "page:$i"; done
    is OK at 1 -n 1 INVALIDATE TAG red
    eventually is 0 cli -n 1 EXISTS page:1
    is OK cli -n 2 INVALIDATE TAG red
    is 1 cli -n 3 RPUSH jobs a
    ends_with 0
    is 0 old -n 2 EXISTS page:2
    is a old -n 3 LPOP jobs
    is 2 info groups_dropped
}

@test "a cluster of Corral that does not serve all its slots is no source" {
    local new=$PORT i

    SEEDS=
    for i in 0 1 2; do
        choose_port "CLUSTER_PORTS[$i]"
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    start_member 0
    OLD=$PORT PORT=$new
    run corral import "127.0.0.1:$OLD"
    [ "$status" = 1 ]
    [[ $output == *"no node serves some slots of its cluster"* ]]
}

@test "the import fails if a node of a Corral cluster leaves meanwhile" {
    local new=$PORT import status=0

    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    OLD=$PORT PORT=$new
    eventually is OK old SET key 1
    is OK cli CLIENT PAUSE 60000 WRITE
    "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" >"$BATS_TEST_TMPDIR/import.log" 2>&1 3>&- &
    import=$!
    STARTED+=("$import")
    eventually is 1 info blocked_clients
    kill "${PIDS[1]}"
    wait "${PIDS[1]}"
    is OK cli CLIENT UNPAUSE
    wait "$import" || status=$?
    [ "$status" = 1 ]
    grep -q 'keys may be missing' "$BATS_TEST_TMPDIR/import.log"
}

@test "all masters of a redis cluster are copied, unless slots are moving" {
    start_old_cluster --rename-command CONFIG '' --notify-keyspace-events AE
    is OK redis-cli -p "${MASTERS[0]}" SET b 1
    is OK redis-cli -p "${MASTERS[1]}" SET a 2
    is "2 keys copied, 0 were here already" corral import "127.0.0.1:$OLD"
    follow "$OLD"
    is OK redis-cli -p "${MASTERS[0]}" CLUSTER SETSLOT 0 MIGRATING "$(old CLUSTER MYID)"
    not ended "$import"
    grep -q 'slots of its cluster are moving' "$SAYS"
    run corral import "127.0.0.1:$OLD"
    [ "$status" = 1 ]
    [[ $output == *"slots of its cluster are moving"* ]]
}

@test "--follow refuses a replica before it copies anything" {
    old SET a 1
    is OK old REPLICAOF 127.0.0.1 "$(free_port)"
    run timeout 60 "$CORRAL_BIN/corral" -p "$PORT" import "127.0.0.1:$OLD" --follow 3>&-
    [ "$status" = 1 ]
    [[ $output == *"it is a replica"*"name its master"* ]]
    is 0 cli DBSIZE
    is "1 keys copied, 0 were here already" corral import "127.0.0.1:$OLD"
}

@test "an import that ends does not silence another one" {
    local first

    follow "$OLD/1"
    first=$import
    follow "$OLD/0"
    kill -INT "$first"
    ended "$first"
    old SET a 1
    eventually is 1 cli GET a
    alike() { [[ $(tail -n 1 "$SAYS") == *'clients can move.' ]] && [ "$(old CONFIG GET notify-keyspace-events)" != notify-keyspace-events ]; }
    eventually alike
    old SET a 2
    eventually is 2 cli GET a
}

@test "a user who cannot read flags and tags is refused, and learns which right is missing" {
    start_new_node
    is OK old ACL SETUSER default '-corral|dump'
    is STORED exchange "$OLD_MC" 'set user 17 0 1' x quit
    run -1 corral import "127.0.0.1:$OLD"
    [[ $output == *"the right +corral|dump"* ]]
    is 0 cli EXISTS user
}
