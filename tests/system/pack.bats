#!/usr/bin/env bats
# The option pack: values that resemble each other take less memory, and clients do not notice.

setup() { load helper; }
teardown() { stop_all; }

# fill FROM TO: stores JSON documents of about 400 bytes in user:FROM to user:TO-1.
fill()
{
    python3 - "$PORT" "$@" <<'PYTHON'
import socket, sys

port, first, last = map(int, sys.argv[1:])


def record(i):
    return (f'{{"id":{i},"email":"user{i}@example.com","city":"City {i * 7 % 100}","plan":"plan-{i % 3}",'
            f'"permissions":["read","write","share"],"address":{{"street":"{i * 31 % 997} Long Street",'
            f'"country":"Country {i % 40}","postcode":"{i * 7919 % 100000}"}},"newsletter":{str(i % 2 == 0).lower()},'
            f'"last_login":"2026-01-{i % 28 + 1:02}T08:{i % 60:02}:00Z","theme":"dark","language":"en"}}')


with socket.create_connection(("127.0.0.1", port)) as s:
    replies = s.makefile("rb")
    for start in range(first, last, 500):
        numbers = range(start, min(start + 500, last))
        s.sendall("".join(f"SET user:{i} '{record(i)}'\r\n" for i in numbers).encode())
        for _ in numbers:
            assert replies.readline() == b"+OK\r\n"
PYTHON
}

has_no_backlog() { [ "$(info packed_items)" -gt 0 ] && [ "$(info packed_backlog_bytes)" -eq 0 ]; }

# Like fill, but leaves the node the time to pack.
fill_slowly()
{
    for from in $(seq "$1" 20000 $(($2 - 1))); do
        fill "$from" $((from + 20000))
        eventually has_no_backlog
    done
}

has_packed() { [ "$(info packed_items)" -ge "$1" ]; }

# read_pages [corral-load options]: uses 400 pages of 40 KB, and checks those that it reads.
read_pages()
{
    load_with --values html --value-size 40000 --keys 400 --connections 4 --verify --ratio 1:0 --requests 1000 "$@"
}

has_plain_copies() { read_pages && [ "$(info packed_plain_copies_bytes)" -gt 100000 ]; }

@test "hot large values get plain copies, which need a part of the saved memory and are never outdated" {
    start_node --pack yes --threads 2
    read_pages --preload >/dev/null
    eventually has_packed 400
    eventually has_plain_copies
    [ "$(info packed_plain_copies_bytes)" -lt $(($(info packed_saved_bytes) / 4)) ]
    eventually is 0 info client_memory

    page=$(cli GET "$(cli RANDOMKEY)")
    # Only the longer one is sent without being copied.
    for version in 38000 9000; do
        is OK cli SET hot "$version${page:0:version}"
        eventually has_packed 401
        for _ in {1..20}; do echo GET hot; done >"$BATS_TEST_TMPDIR/reads"
        [ "$(cli <"$BATS_TEST_TMPDIR/reads" | grep -cF -- "$version${page%%$'\n'*}")" -eq 20 ]
    done
    # Without eviction, copies would take the room of keys.
    is OK cli CONFIG SET maxmemory-policy noeviction
    eventually is 0 info packed_plain_copies_bytes
    read_pages >/dev/null
}

@test "the memory of dropped plain copies is free for items" {
    MALLOC_CONF=narenas:16 start_node --pack yes --threads 1
    [[ $(info mem_allocator) == jemalloc* ]] || skip "built without jemalloc"
    read_pages --value-size 12000 --preload >/dev/null
    eventually has_packed 400
    has_many_copies() { read_pages --value-size 12000 && [ "$(info packed_plain_copies_bytes)" -gt 300000 ]; }
    eventually has_many_copies
    is OK cli CONFIG SET maxmemory-policy noeviction
    eventually is 0 info packed_plain_copies_bytes
    cli MEMORY MALLOC-STATS | grep -E '^tcache_bytes: +0$' # in the arena of the thread that has freed them
}

@test "existing and new values are packed, and all commands see the plain values" {
    start_node
    fill 0 8000
    plain=$(info store_live)
    is 0 info packed_items
    before=$(cli GET user:4321)
    length=$(cli STRLEN user:4321)
    is OK cli CONFIG SET pack yes
    eventually has_packed 8000
    [ "$(info store_live)" -lt $((plain / 2)) ]
    [ "$(info packed_saved_bytes)" -gt $((plain / 2)) ]

    is "$before" cli GET user:4321
    is "$length" cli STRLEN user:4321
    is '{"id":4321' cli GETRANGE user:4321 0 9
    is raw cli OBJECT ENCODING user:4321
    is "$before" cli MGET user:4321
    is $((length + 1)) cli APPEND user:4321 '!'
    is "$before!" cli GET user:4321
    is "$before!" cli GETSET user:4321 "$before"
    is 1 cli COPY user:4321 copy
    is "$before" cli GETDEL copy
    is 1 cli EXPIRE user:4321 100
    is "$before" cli GET user:4321
    [[ $(memcache "get user:4321") == *"$before"* ]]

    fill 8000 9000
    eventually has_packed 9000
    is OK cli CONFIG SET pack no
    fill 9000 10000
    is 9000 info packed_items
    is "$before" cli GET user:4321
}

# bats test_tags=extended
@test "a full node with packed values keeps its items when it restarts" {
    start_node --maxmemory 24mb --pack yes --save-file "$BATS_TEST_TMPDIR/items"
    fill_slowly 0 140000
    before=$(cli DBSIZE)
    [ "$before" -gt 100000 ]
    stop_node
    start_node --maxmemory 24mb --pack yes --save-file "$BATS_TEST_TMPDIR/items"
    [ "$(cli DBSIZE)" -gt $((before * 95 / 100)) ]
}

# bats test_tags=extended
@test "with noeviction, a full node accepts new keys again after pack yes" {
    ! sanitized || skip "the sanitizer takes most of such a small memory"
    start_node --maxmemory 24mb --maxmemory-policy noeviction --pack no
    fill 0 20000
    value=$(printf '%01000d' 0)
    seq 30000 | sed "s/.*/SET more:& $value/" | cli >/dev/null
    [[ $(cli SET new "$value") == OOM* ]]
    is OK cli CONFIG SET pack yes
    eventually has_packed 20000
    is OK cli SET new "$value"
}

@test "a node with daemonize yes packs, too, and can be stopped" {
    choose_port PORT
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 --pack yes --daemonize yes \
        --pidfile "$BATS_TEST_TMPDIR/pid" --logfile "$BATS_TEST_TMPDIR/log.$PORT"
    eventually test -s "$BATS_TEST_TMPDIR/pid"
    PID=$(cat "$BATS_TEST_TMPDIR/pid")
    STARTED+=("$PID")
    eventually cli PING
    fill 0 8000
    eventually has_packed 8000
    kill "$PID"
    eventually gone "$PID"
}

@test "small hashes are packed, too" {
    start_node --pack yes
    seq 30000 | awk '{ printf "HSET user:%d name \"User number %d\" email user%d@example.com city \"City %d\" country \"Country %d\" plan free visits %d\n",
        $1, $1, $1, $1 % 50, $1 % 7, $1 }' | cli --pipe >/dev/null
    eventually has_packed 30000
    is "User number 77" cli HGET user:77 name
    is 6 cli HLEN user:77
    is hash cli TYPE user:77
    is 78 cli HINCRBY user:77 visits 1
    is 29999 info packed_items # a hash that changes step by step stays plain
    is 1 cli HDEL user:78 plan
    is "name email city country visits" echo "$(cli HKEYS user:78 | tr '\n' ' ' | sed 's/ $//')"
    is 1 cli HEXPIRE user:79 100 FIELDS 1 name
    is 100 cli HTTL user:79 FIELDS 1 name
    is "City 30" cli HGET user:80 city
    is 1 cli COPY user:80 copy
    is "City 30" cli HGET copy city
}

@test "packed values are saved and read by a restart" {
    start_node --pack yes --save-file "$BATS_TEST_TMPDIR/items"
    fill 0 8000
    eventually has_packed 8000
    before=$(cli GET user:1234)
    stop_node
    start_node --save-file "$BATS_TEST_TMPDIR/items"
    is 8000 cli DBSIZE
    is 0 info packed_items
    is "$before" cli GET user:1234
}

# bats test_tags=extended
@test "nodes send each other plain values, so some can pack while others do not" {
    wait_for_nodes
    start_cluster 2 --pack yes
    fill 0 20000
    eventually has_packed 5000
    before=$(cli GET user:1234)
    is OK only_at 0 CONFIG SET pack no
    kill -TERM "${PIDS[1]}"
    ended "${PIDS[1]}"
    is 20000 cli DBSIZE
    is "$before" cli GET user:1234
    for i in 1 999 19999; do
        [[ $(cli GET user:$i) == "{\"id\":$i,"* ]]
    done
}

@test "corral pack-try estimates the savings for a redis or memcached server, and changes nothing there" {
    start_node
    run -1 corral pack-try "127.0.0.1:$PORT"
    [[ $output == "Only 0 of 0 random keys"* ]]
    fill 0 2000
    for server in "127.0.0.1:$PORT" "redis://127.0.0.1:$PORT" "127.0.0.1:$MC_PORT" "memcached://127.0.0.1:$MC_PORT"; do
        run -0 corral pack-try "$server"
        [[ $output =~ "random keys are strings, with values of "[23][0-9][0-9]" bytes" ]]
        percent=$(grep -oE '[0-9]+ %' <<<"$output")
        [ "${percent% %}" -lt 40 ]
    done
    is 2000 cli DBSIZE
    is 0 info packed_items
}

@test "corral pack-try reads all databases in proportion, or the one of its URL" {
    start_node
    fill 0 2000
    is OK cli SWAPDB 0 2
    seq 2000 | sed 's/.*/SADD set& x/' | cli -n 5 --pipe
    run -0 corral pack-try "127.0.0.1:$PORT"
    [[ $output =~ ^([0-9]+)" of "([0-9]+)" random keys are strings" ]]
    ((100 * BASH_REMATCH[1] / BASH_REMATCH[2] >= 45 && 100 * BASH_REMATCH[1] / BASH_REMATCH[2] <= 55))
    run -1 corral pack-try "redis://127.0.0.1:$PORT/5"
    [[ $output == "Only 0 of "[1-9]* ]]
    run -1 corral pack-try "redis://127.0.0.1:$PORT/0"
    [[ $output == "Only 0 of 0 "* ]]
}

@test "corral pack-try counts each key once, and compares the memory only if the server has enough items" {
    ! sanitized || skip "the sanitizer's memory would count as items"
    start_node
    fill 0 100
    run -1 corral pack-try "127.0.0.1:$PORT"
    [[ $output == "Only "*"This is too little to try." ]]
    fill 0 2000
    run -0 corral pack-try "127.0.0.1:$PORT"
    [[ $output != *"times as many"* ]]
    is 40000000 cli SETRANGE large 39999999 x
    run -0 corral pack-try "127.0.0.1:$PORT"
    [[ $output == *"Corral keeps "*" times as many in the same memory"* ]]
}

# bats test_tags=extended
@test "with pack when-full, the node begins to pack before it evicts items" {
    ! sanitized || skip "the sanitizer takes most of such a small memory"
    start_node --maxmemory 24mb --pack when-full
    fill 0 20000
    is 0 info packed_items
    fill 20000 68000
    eventually has_packed 30000
    evicted=$(info evicted_keys)
    fill_slowly 0 100000
    [ "$(cli DBSIZE)" -gt 95000 ]
    echo "$evicted evicted before, $(info evicted_keys) in all"
}

# bats test_tags=extended
@test "long pages are packed while clients of both protocols read and overwrite them" {
    start_node --pack yes --threads 2
    read_pages --value-size 250000 --keys 60 --requests 60 --preload >/dev/null
    eventually has_packed 60
    read_pages --value-size 250000 --keys 60 --requests 300 --ratio 3:1 >/dev/null
    PORT=$MC_PORT read_pages --value-size 250000 --keys 60 --requests 100 --protocol memcache --multiget 4 >/dev/null
    eventually has_packed 60
}

@test "reads that wait for long pages keep their order, and count once" {
    python3 "$BATS_TEST_DIRNAME/pack/long_reads.py"
}
