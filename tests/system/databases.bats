#!/usr/bin/env bats
# Several teams share a node or a cluster, each in its own database.

setup() { load helper; }
teardown() { stop_all; }

# figure DATABASE NAME: prints a figure of INFO databases.
figure() { cli INFO databases | sed -nE "s/^database$1:(.*,)?$2=([0-9]+).*/\2/p"; }
status_has() { corral status | grep -E -- "$1"; }

# store DATABASE PREFIX COUNT: stores values of 4 KB.
store() { seq -f "SET $2%.0f $(printf '%04000d' 0)" "$3" | cli -n "$1" --pipe | grep 'errors: 0'; }
# read_keys DATABASE PREFIX COUNT
read_keys() { seq -f "GETRANGE $2%.0f 0 0" "$3" | cli -n "$1" --pipe | grep 'errors: 0'; }

@test "each database has its own hits, misses and bytes" {
    start_node --keep 'db:2'
    is OK cli -n 1 SET a value
    is OK cli -n 2 SET b value
    cli -n 1 MGET a a missing
    printf '%s\n' 'CLIENT NO-TOUCH ON' MULTI 'SELECT 2' 'GET b' EXEC 'GET missing' | cli -n 1
    memcache 'get missing'
    is 2 figure 1 hits
    is 1 figure 1 misses
    is 0 figure 2 hits
    is 0 figure 2 misses
    is 1 figure 0 misses
    is 2 info keyspace_misses
    is 0 figure 1 kept_bytes
    is "$(info kept_bytes)" figure 2 kept_bytes
    is "$(info store_live)" echo $(($(figure 1 bytes) + $(figure 2 bytes)))

    is OK cli SWAPDB 1 3
    is 2 figure 1 hits
    is 0 figure 1 bytes
    [ "$(figure 3 bytes)" -gt 0 ]
    is OK cli CONFIG RESETSTAT
    is "" figure 1 hits
}

@test "the status names a database that evicts the keys of another one, until that has a reservation" {
    needs_web
    start_node --maxmemory 16mb --maxmemory-policy lru --pack no --http-port "$HTTP_PORT"
    store 1 page: 500
    store 2 report: 8000
    read_keys 1 page: 500
    is 500 figure 1 evicted
    eventually status_has '^warning +Database 2 is evicting the keys of database 1\. Protect database 1 with db-reserved-memory'
    status_has '^ +1 +0\.0% +0\.0% +500 '
    corral status --json | grep '"evicted": 500,'
    curl -s "http://127.0.0.1:$HTTP_PORT/metrics" | grep -x 'corral_database_misses_total{db="1"} 500'

    is OK cli CONFIG SET db-reserved-memory 1:50%
    store 1 page: 500
    store 2 report: 8000
    is 500 cli -n 1 DBSIZE
    eventually not status_has 'is evicting'
    status_has '^ +1 .* 8\.0 MiB '
}

# bats test_tags=extended
@test "the status page shows each database" {
    needs_web
    start_node --maxmemory 16mb --maxmemory-policy lru --pack no --http-port "$HTTP_PORT" --db-keep-memory 3:3mb
    store 1 page: 500
    store 2 report: 8000
    read_keys 1 page: 500
    browser 'Database 2 is evicting the keys of database 1' '0 B of 3.0 MB'
}

# bats test_tags=extended,long,computes
@test "beside a batch job, a database with a reservation has the hit ratio of nodes of its own" {
    needs python3
    [ "${VARIANT:-}" != tsan ] || skip "its nodes have one worker, and it takes half an hour with the thread sanitizer"
    "$BATS_TEST_DIRNAME/databases/hit_ratios.py" 1 no allkeys-adaptive
}

@test "shares that cannot be kept are refused, and a refused change has no effect" {
    start_node --maxmemory 16mb --db-reserved-memory '1:25%' --db-reserved-memory '2:8mb' --pack no
    is $'db-reserved-memory\n1:25% 2:8mb' cli CONFIG GET db-reserved-memory
    for words in 1 1: :1mb 16:1mb -1:1mb 1:101% 1:1.5% 1:many; do
        cli CONFIG SET db-maxmemory "$words" | grep 'db-maxmemory needs words such as'
    done
    cli CONFIG SET db-reserved-memory '1:60% 2:50%' | grep 'more than maxmemory'
    cli CONFIG SET maxmemory 9mb | grep 'more than maxmemory'
    cli CONFIG SET db-maxmemory 2:1mb | grep 'more than its db-maxmemory'
    cli CONFIG SET db-maxmemory "$(echo {3..9}:1mb)" | grep 'maxmemory is too small'
    for policy in allkeys-random volatile-lru noeviction; do
        cli CONFIG SET maxmemory-policy "$policy" | grep 'need an allkeys policy'
    done
    cli CONFIG SET db-reserved-memory '' maxmemory-policy noeviction keep wrong | grep 'CONFIG SET failed'
    store 1 page: 500
    store 3 report: 8000
    is 500 cli -n 1 DBSIZE
    refused --port "$(free_port)" --memcache-port 0 --maxmemory-policy noeviction --db-maxmemory 1:10%
    [[ $output == *'need an allkeys policy'* ]]
}

@test "the status warns if shares that were set at run time leave much memory unused" {
    start_node --maxmemory 32mb --maxmemory-policy lru --pack no
    is OK cli CONFIG SET db-reserved-memory "$(echo {1..8}:10%)"
    for db in {0..8}; do
        store "$db" page: 10
    done
    eventually status_has 'leave over 5% of the memory unused'
    is OK cli CONFIG SET db-reserved-memory ''
    eventually not status_has 'memory unused'
}

@test "a reservation stays with the number of its database, and survives a restart" {
    start_node --maxmemory 16mb --maxmemory-policy noeviction --pack no --save-file "$BATS_TEST_TMPDIR/items"
    is OK cli CONFIG SET db-reserved-memory 1:50% maxmemory-policy allkeys-lru
    is OK cli SWAPDB 1 2
    store 1 page: 500
    store 2 report: 8000
    is 500 cli -n 1 DBSIZE
    stop_node
    start_node --maxmemory 16mb --maxmemory-policy noeviction --pack no --save-file "$BATS_TEST_TMPDIR/items"
    store 2 report: 8000
    is 500 cli -n 1 DBSIZE
}

@test "a database evicts its own keys at db-maxmemory" {
    start_node --maxmemory 32mb --db-maxmemory 2:2mb --pack no
    store 2 report: 2000
    [ "$(figure 2 bytes)" -le $((2 << 20)) ]
    [ "$(figure 2 bytes)" -gt $((3 << 19)) ]
    head -c 3000000 /dev/zero | cli -n 2 -x SET large | grep "^OOM .* larger than the 'db-maxmemory'"
}

@test "a full db-keep-memory refuses only producers of its own database, with any policy" {
    for policy in allkeys-adaptive noeviction; do
        start_node --maxmemory 128mb --maxmemory-policy "$policy" --keep 'db:1 db:2' --db-keep-memory 1:1mb --pack no
        seq -f "LPUSH jobs $(printf '%04000d' 0)%.0f" 300 | cli -n 1 | grep -m1 "^OOM .* 'db-keep-memory'"
        seq -f 'LPUSH jobs %.0f' 1000 | cli -n 1 | tail -n 2 | grep ^OOM
        cli -n 1 MSET a 1 b 2 | grep "^OOM .* 'db-keep-memory'"
        cli -n 1 EVAL "return redis.call('LPUSH', KEYS[1], 1)" 1 jobs | grep ^OOM
        printf '%s\n' MULTI 'SET a 1' 'SELECT 1' 'LPUSH jobs 1' EXEC | cli -n 2 | grep OOM
        is 0 cli -n 2 DBSIZE
        store 2 session: 500
        is 9000001 cli -n 2 SETRANGE large 9000000 x # more than MOVE may overdraw
        cli -n 2 MOVE large 1 | grep "^OOM .* 'db-keep-memory'"
        cli -n 1 LMOVE jobs active RIGHT LEFT | grep '^0*1$'
        eventually status_has 'Database 1 has reached its db-keep-memory'
        grep 'db_keep_memory_full db=1 ' "$LOG"
        is OK cli -n 1 FLUSHDB
        is 1 cli -n 1 LPUSH jobs next
        stop_node
    done
}

@test "the options reach all nodes, and the status adds up the databases and compares the nodes" {
    start_cluster 3 --maxmemory 32mb
    is OK cli CONFIG SET db-reserved-memory 1:8mb
    is $'db-reserved-memory\n1:8mb' only_at 2 CONFIG GET db-reserved-memory
    store 1 page: 100
    read_keys 1 page: 200
    eventually status_has '^ +1 .* 50\.0% .* 24\.0 MiB '
    not status_has differs
    is OK only_at 1 CONFIG SET db-reserved-memory ''
    status_has "db-keep-memory differs between"
}

# ---- rights ----

as_shop() { cli --user shop --pass secret --no-auth-warning "$@"; }
# log_in NAME: prints the lines with which a memcached client logs in with the password "secret".
log_in() { printf '%s\n' "set any 0 0 $((${#1} + 7))" "$1 secret"; }

@test "a user with db= reaches no other database" {
    local denied='NOPERM No permissions to access database'

    start_node
    is OK cli SET other value
    is OK cli ACL SETUSER shop on '>secret' allkeys +@all db=3 db=1,2
    cli ACL LIST | grep ' resetchannels db=1,2 +@all$'
    cli ACL GETUSER shop | grep -x db=1,2
    is PONG as_shop PING
    is OK as_shop -n 1 SET own value
    is 1 as_shop -n 1 COPY own own DB 2
    is OK as_shop SWAPDB 1 2
    for request in 'GET other' 'MGET a b' 'SCAN 0' 'KEYS *' RANDOMKEY DBSIZE FLUSHDB 'INVALIDATE PREFIX o' 'MOVE other 1' \
        'COPY other own DB 1' 'SELECT 0' 'SELECT 3' 'SWAPDB 0 1' 'SWAPDB 1 0'; do
        as_shop <<<"$request" | grep -x "$denied"
    done
    for request in FLUSHALL 'MOVE own 0' 'COPY own other DB 0 REPLACE'; do
        as_shop -n 1 <<<"$request" | grep -x "$denied"
    done
    cli ACL LOG 1 | tr '\n' ' ' | grep 'reason database context toplevel object 0 '
    eventually grep 'access_denied .* user="shop" database="0"$' "$LOG"
    as_shop -n 1 EVAL "redis.call('SELECT', 0) return redis.call('GET', 'other')" 0 | grep 'access database'
    as_shop EVAL "return redis.call('GET', 'other')" 0 | grep 'access database'
    printf '%s\n' MULTI 'SELECT 1' 'GET own' EXEC | as_shop | grep -x value
    printf '%s\n' MULTI 'SELECT 0' 'GET other' EXEC | as_shop -n 1 | grep EXECABORT
    is value cli GET other

    for rule in db= "db=1," db=a db=-1 db=256; do
        cli ACL SETUSER shop "$rule" | grep "^ERR Error in ACL SETUSER modifier '$rule'"
    done
    is OK cli ACL SETUSER shop resetdbs '(db=0 allkeys +get)'
    is value as_shop GET other
    as_shop SET other new | grep -x "$denied"
    is OK cli ACL SETUSER shop alldbs
    is OK as_shop FLUSHALL
}

@test "a backup needs the right to all databases" {
    start_node --keep 'db:1 db:2'
    is OK cli ACL SETUSER shop on '>secret' allkeys +@all db=1
    as_shop -n 1 CORRAL BACKUP BEGIN | grep '^NOPERM .* in all databases'
}

@test "memcached users have their own databases in a cluster" {
    local keys=(key{1..20}) lines=()

    start_cluster 3 --threads 2
    is OK cli CONFIG SET requirepass secret
    export REDISCLI_AUTH=secret
    is OK cli ACL SETUSER blog on '>secret' allkeys +@all db=3
    is OK cli MSET "${keys[@]}"
    mapfile -t lines < <(log_in blog && printf 'set %s 0 0 4\nblog\n' "${keys[@]}")
    is 21 grep -c STORED <(memcache "${lines[@]}")
    is 20 cli -n 3 DBSIZE
    is 20 grep -cx blog <(mc_at 1 "${lines[@]:0:2}" "get ${keys[*]}")
    is 20 grep -cx blog <(mc_at 1 "${lines[@]:0:2}" "${keys[@]/#/get }")
    is key2 cli GET key1

    memcache "${lines[@]:0:2}" 'flush_all 10' | grep 'CLIENT_ERROR flush_all with a delay'
    is 20 cli -n 3 DBSIZE
    is $'STORED\nOK' memcache "${lines[@]:0:2}" flush_all
    is 0 cli -n 3 DBSIZE
    is 10 cli DBSIZE
}

@test "a trusted memcached client gets its database with its first request, and is disconnected if that changes" {
    local fd

    start_node --requirepass secret --memcache-trusted-networks 127.0.0.1 --memcache-trusted-user blog
    export REDISCLI_AUTH=secret
    is OK cli ACL SETUSER blog on allkeys +@all db=3
    exec {fd}<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf 'set page 0 0 4\r\nblog\r\n' >&"$fd"
    is STORED lines "$fd" 1
    is blog cli -n 3 GET page
    is OK cli ACL SETUSER blog db=4
    is "" timeout 60 cat <&"$fd"
    is END memcache 'get page'
}

# ---- rules ----

@test "a rule of herd-protect can be for one database" {
    start_cluster 2
    corral protect --db 1 'page:*' --lease 1m | grep '^db:1 page:\* is protected at 2 of 2 nodes'
    corral protect --db 1 'page:*' --park 1ms
    is $'herd-protect\ndb:1 page:* lease 60000 park 1' only_at 1 CONFIG GET herd-protect
    for db in 1 2; do
        for key in page:{1..8}; do # each value is older than the delete
            printf '%s\n' "GET $key" "DEL $key" | cli -n "$db"
        done
    done
    corral protect --list | grep -E '^ +0 +8 +8 .* db:1 page:\* lease'
    corral protect --remove --db 1 'page:*'
    is 'herd-protect' cli CONFIG GET herd-protect
}

@test "a rule for one database keeps stale sets out of that one only" {
    local fd db

    start_node --herd-protect 'db:1 page:* lease 30000' --lease-max-ms 30000
    for db in 1 2; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        printf '%s\r\n' "SELECT $db" 'GET page:1' >&"$fd"
        is $'+OK\n$-1' lines "$fd" 2
        is 0 cli -n "$db" DEL page:1
        printf 'SET page:1 stale\r\n' >&"$fd"
        lines "$fd" 1
    done
    is 0 cli -n 1 EXISTS page:1
    is stale cli -n 2 GET page:1
}

@test "an origin can be for one database" {
    start_node
    local origin=$PORT

    is OK cli SET user:1 Ada
    PORT='' MC_PORT=''
    start_node --origin "db:1 user:* redis://127.0.0.1:$origin write through"
    is Ada cli -n 1 GET user:1
    is "" cli -n 2 GET user:1
    printf '%s\n' MULTI 'SELECT 2' 'SET user:2 Bob' 'SELECT 1' 'GET user:2' EXEC | cli -n 1
    is OK cli -n 1 SET user:3 Eve
    is $'Ada\n\nEve' redis-cli -p "$origin" MGET user:1 user:2 user:3
    cli INFO origins | grep 'glob=db:1 user:\*'
}

# ---- hot keys and large keys ----

# bats test_tags=extended
@test "corral keys shows the hot keys, large keys and prefixes of each database of a cluster, without replicas" {
    local out=$BATS_TEST_TMPDIR/keys

    start_cluster 3 --keep 'db:1 db:2' --standby kept --pack no
    seq -f 'SET :1:page:%.0f value' 15000 | cli --pipe
    seq -f 'SET :1:django.contrib.sessions.cache%.0fabc value' 3000 | cli -n 2 --pipe
    seq -f "RPUSH celery $(printf '%04000d' 0)%.0f" 1000 | cli -n 1 --pipe
    seq -f "SET image:%.0f $(printf '%040000d' 0)" 30 | cli -n 1 --pipe
    cli -n 2 -r -1 GET celebrity >/dev/null 3>&- &
    corral keys >"$out" || true
    kill "$!"
    cat "$out"
    sed -n '/^database 0/,/^$/p' "$out" | grep -E ' 1(4|5)[0-9]{3} +0%  :1:page:\*$'
    sed -n '/^database 1/,/^$/p' "$out" | grep -A1 'large key' | grep -E '^ +[345]\.[0-9]+ MiB  celery$'
    sed -n '/^database 1/,/^$/p' "$out" | grep -E ' 30 +0%  image:\*$'
    sed -n '/^database 2/,$p' "$out" | grep -A1 'hot key' | grep -E '[0-9]  celebrity$'
    sed -n '/^database 2/,$p' "$out" | grep -E ' [23][0-9]{3} +0%  :1:django\.contrib\.sessions\.cache\*$'

    is 1 cli -n 1 DEL celery
    corral keys --db 1 >"$out"
    not grep -E 'celery|database [02]' "$out"
    is OK cli ACL SETUSER shop on '>secret' +nodes
    as_shop NODES | grep keys=
    as_shop NODES KEYS | grep ^NOPERM
}

@test "INFO prefixes finds a queue among many small keys, and adds up to the size of all items" {
    start_node --pack no
    seq -f 'SET :1:page:%.0f value' 30000 | cli --pipe
    seq -f "RPUSH celery $(printf '%04000d' 0)%.0f" 1000 | cli -n 1 --pipe
    cli INFO prefixes | grep -E '^prefix0:keys=1,bytes=[45][0-9]{6},read_percent=0,name=celery'
    cli INFO prefixes | grep -E '^prefix1:keys=30000,.*name=:1:page'
    is "$(info store_live)" awk -F '[=,]' '/^prefix/ { sum += $4 } END { print sum }' <(cli INFO prefixes)
}
