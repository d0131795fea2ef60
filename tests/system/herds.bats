#!/usr/bin/env bats
# Rules, limits and statistics of herd protection. tests/unit/wire/test_herd.c tests it with many clients.

setup() { load helper; }
teardown() { stop_all; }

ledger()
{
    cli INFO herd | tr -d '\r' | sed -n "s/^$1://p"
}

ledger_is()
{
    [ "$(ledger "$1")" = "$2" ]
}

answered()
{
    [ -s "$1" ]
}

# ask_later FILE COMMAND...: sends the command in the background, and writes the reply to FILE.
ask_later()
{
    local file=$1

    shift
    cli "$@" >"$file" 2>&1 3>&- &
    STARTED+=("$!")
}

# The same with memcached's protocol. memcache() would disconnect after ten seconds.
ask_memcached_later()
{
    local file=$1

    # In one write, because a quit that arrives later ends the wait.
    nc -w 600 127.0.0.1 "$MC_PORT" <<<"$2"$'\r\nquit\r' >"$file" 3>&- &
    STARTED+=("$!")
}

# said FILE TEXT: FILE contains this text, apart from CR characters.
said()
{
    [ "$(tr -d '\r' <"$1")" = "$2" ]
}

@test "rules of a configuration file are added up, shown as one list, and written back" {
    file=$BATS_TEST_TMPDIR/corral.conf
    printf 'herd-protect a:* park 100\nherd-protect "b:* lease 200 early on; c:* grace 5"\n' >"$file"
    NODE_FILE=("$file")
    start_node
    [ "$(cli CONFIG GET herd-protect | tail -1)" = 'a:* park 100; b:* lease 200 early on; c:* grace 5' ]
    cli INFO herd | grep -q '^herd_rule2:.*pattern=c:\*'
    is OK cli CONFIG SET herd-protect 'd:* park 7'
    is OK cli CONFIG REWRITE
    grep -q '^herd-protect .*d:\* park 7' "$file"
    not grep -q 'a:\*' "$file"
    stop_node
    start_node
    [ "$(cli CONFIG GET herd-protect | tail -1)" = 'd:* park 7' ]
}

@test "a node does not start with a wrong rule, and names the mistake" {
    refused --herd-protect 'a:*; b:* park soon' --port "$(free_port)" --memcache-port 0
    [ "$status" -ne 0 ]
    [[ "$output" == *"herd-protect: rule 2: park takes 0 to 600000 milliseconds, not 'soon'"* ]]
}

@test "corral protect adds a rule to the configuration file, or says what to do without one" {
    file=$BATS_TEST_TMPDIR/corral.conf
    echo 'herd-protect a:* park 100; no' >"$file"
    NODE_FILE=("$file")
    start_node
    waits='Readers wait for up to 800 ms (memcached: 400 ms). If yours give up sooner, add --client-timeout'
    is "$waits"$'\npage:* is protected at 1 of 1 node, also after a restart' corral protect 'page:*'
    is "$waits"$'\npage:* is protected at 1 of 1 node, also after a restart' corral protect 'page:*' # changes nothing
    [ "$(cli CONFIG GET herd-protect | tail -1)" = 'a:* park 100; no; page:*' ]
    stop_node
    start_node
    [ "$(cli CONFIG GET herd-protect | tail -1)" = 'a:* park 100; no; page:*' ]
    stop_node

    NODE_FILE=()
    start_node
    corral protect 'page:*' >"$BATS_TEST_TMPDIR/out"
    grep -q "127.0.0.1:$PORT has no configuration file" "$BATS_TEST_TMPDIR/out"
    grep -qx "  --herd-protect 'page:\*'" "$BATS_TEST_TMPDIR/out"
    grep -qx 'page:\* is protected at 1 of 1 node' "$BATS_TEST_TMPDIR/out"
    [ "$(cli CONFIG GET herd-protect | tail -1)" = 'page:*' ]
}

@test "corral protect adds the rule at all nodes of a cluster" {
    start_cluster 3
    is OK redis-cli -p "${CLIENT_PORTS[1]}" CONFIG SET herd-protect 'b:* lease 200' # at this port, only for one node
    is OK redis-cli -p "${CLIENT_PORTS[2]}" CONFIG SET herd-protect 'c:*; no'
    corral protect 'page:*' | grep -qx 'page:\* is protected at 3 of 3 nodes, also after a restart'
    for i in 0 1 2; do
        at "$i" CONFIG GET herd-protect | grep -qE '^(b:\* lease 200; c:\*; no|c:\*; no; b:\* lease 200); page:\*$'
    done
    kill -KILL "${PIDS[2]}"
    eventually gone "${PIDS[2]}"
    run corral protect 'user:*'
    # A moment later, the others have given up the killed node.
    [[ $status,$output == 1,*"corral: no node at 127.0.0.1"*"is protected at 2 of 3 nodes"* ||
        $status,$output == 0,*"is protected at 2 of 2 nodes"* ]]
}

@test "rules about keys count for the whole cluster" {
    start_cluster 3
    is OK at 1 CONFIG SET herd-protect 'page:*' loglevel verbose max-age 'shop 10s page:' keep 'session:*'
    for i in 0 1 2; do
        eventually is $'herd-protect\npage:*' at "$i" CONFIG GET herd-protect
        eventually is $'keep\nsession:*' at "$i" CONFIG GET keep
    done
    is $'loglevel\nverbose' at 0 CONFIG GET loglevel
    is $'max-age\nshop 10s page:' at 0 CONFIG GET max-age
    is $'OK\nQUEUED\nOK' redis-cli -p "${PORTS[0]}" <<<$'MULTI\nCONFIG SET herd-protect "user:*"\nEXEC'
    eventually is $'herd-protect\nuser:*' at 2 CONFIG GET herd-protect
}

@test "redis and memcached clients wait until the first client has stored the value" {
    start_node --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000
    is '(nil)' cli --no-raw GET page:1 # this connection ends, so its lease ends, too
    mkfifo "$BATS_TEST_TMPDIR/first"
    cli <"$BATS_TEST_TMPDIR/first" >"$BATS_TEST_TMPDIR/first.out" 3>&- &
    STARTED+=("$!")
    exec 9>"$BATS_TEST_TMPDIR/first"
    load_begins
    echo 'GET page:1' >&9
    eventually ledger_is herd_fetches 2
    ask_later "$BATS_TEST_TMPDIR/second" GET page:1
    ask_memcached_later "$BATS_TEST_TMPDIR/third" 'get page:1'
    eventually ledger_is herd_parked_now 2
    # This client closes its sending half. It still gets the value, but no lease.
    nc -N -w 600 127.0.0.1 "$PORT" <<<$'GET page:1\r\nPING\r' >"$BATS_TEST_TMPDIR/fourth" 3>&- &
    STARTED+=("$!")
    eventually is 1 info hung_up_clients
    is 2 ledger herd_parked_now
    outlast_burst
    echo 'SET page:1 hello' >&9
    eventually answered "$BATS_TEST_TMPDIR/second"
    eventually said "$BATS_TEST_TMPDIR/third" $'VALUE page:1 0 5\nhello\nEND'
    eventually said "$BATS_TEST_TMPDIR/fourth" $'$5\nhello\n+PONG'
    exec 9>&-
    [ "$(cat "$BATS_TEST_TMPDIR/second")" = hello ]
    eventually ledger_is herd_parked_now 0
    [ "$(ledger herd_fetches_avoided)" = 3 ]
}

@test "CLIENT UNBLOCK ends the wait" {
    start_node --herd-protect 'page:* park 600000 lease 600000'
    exec 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET page:1\r\n' >&8
    eventually ledger_is herd_fetches 1
    ask_later "$BATS_TEST_TMPDIR/second" --no-raw GET page:1
    eventually ledger_is herd_parked_now 1
    id=$(cli CLIENT LIST | sed -n 's/^id=\([0-9]*\) .*flags=b.*/\1/p')
    is 1 cli CLIENT UNBLOCK "$id"
    eventually answered "$BATS_TEST_TMPDIR/second"
    [ "$(cat "$BATS_TEST_TMPDIR/second")" = '(nil)' ]
    exec 8>&-
}

@test "stats herd and INFO herd have the same numbers" {
    start_node --herd-protect 'page:*'
    cli GET page:1
    memcache 'stats herd' >"$BATS_TEST_TMPDIR/stats"
    grep -q '^STAT herd_fetches 1' "$BATS_TEST_TMPDIR/stats"
    grep -q '^STAT rule:0:pattern page:\*' "$BATS_TEST_TMPDIR/stats"
    grep -q '^STAT rule:0:fetches 1' "$BATS_TEST_TMPDIR/stats"
    grep -q '^END' "$BATS_TEST_TMPDIR/stats"
    cli CONFIG RESETSTAT
    [ "$(ledger herd_fetches)" = 0 ]
    cli INFO herd | grep -q '^herd_rule0:.*,fetches=0,.*pattern=page:\*'
}

# bats test_tags=extended
@test "rules can change while MGET requests are running" {
    start_node --threads 2 --herd-protect 'k* park 5 lease 5'
    for run in 1 2; do
        awk -v run="$run" 'BEGIN {
            for (i = 0; i < 20000; i++) {
                printf "MGET"
                for (j = 0; j < 30; j++)
                    printf " k%d:%d:%d", run, i, j
                print ""
            }
            print "QUIT"
        }' | nc 127.0.0.1 "$PORT" >/dev/null 3>&- &
        STARTED+=("$!")
        readers="${readers:-} $!"
    done
    for i in $(seq 1000); do
        printf 'CONFIG SET herd-protect ""\nCONFIG SET herd-protect "k* park 5 lease 5"\n'
    done | cli 3>&- | sort -u | grep -x OK
    wait $readers
    is PONG cli PING
}

# Opens connection 8 to the memcached port, which then gets the lease for page:b.
hold_page_b()
{
    exec 8<>"/dev/tcp/127.0.0.1/$MC_PORT"
    printf 'get page:b\r\n' >&8
    eventually ledger_is herd_fetches 1
}

fill_page_b()
{
    printf 'set page:b 0 0 1\r\nB\r\n' >&8
}

stat()
{
    memcache stats | sed -n "s/^STAT $1 //p"
}

@test "gat and get of two keys change and count nothing while they wait for the second key" {
    start_node --herd-protect 'page:* park 600000 lease 600000' --lease-max-ms 600000
    cli SET page:a A EX 1000
    memcache 'stats detail on'
    load_begins
    hold_page_b
    ask_memcached_later "$BATS_TEST_TMPDIR/gat" 'gat 5000 page:a page:b'
    eventually ledger_is herd_parked_now 1
    outlast_burst
    [ "$(cli TTL page:a)" -le 1000 ]
    [ "$(stat cmd_touch)" = 0 ]
    fill_page_b
    eventually said "$BATS_TEST_TMPDIR/gat" $'VALUE page:a 0 1\nA\nVALUE page:b 0 1\nB\nEND'
    [ "$(cli TTL page:a)" -gt 1000 ]
    [ "$(stat touch_hits)" = 2 ]

    memcache 'delete page:b'
    load_begins
    printf 'get page:b\r\n' >&8
    eventually ledger_is herd_fetches 2
    ask_memcached_later "$BATS_TEST_TMPDIR/get" 'get page:a page:b'
    eventually ledger_is herd_parked_now 1
    outlast_burst
    fill_page_b
    eventually said "$BATS_TEST_TMPDIR/get" $'VALUE page:a 0 1\nA\nVALUE page:b 0 1\nB\nEND'
    # Three clients have read both keys once. The client with the lease has also read page:b twice.
    memcache 'stats detail dump' | grep -q '^PREFIX page get 6 hit 4 set 2 del 1'
    [ "$(stat get_hits)" = 2 ]
    exec 8>&-
}

@test "an expired value counts once, even if its request had to wait for another key" {
    start_node --herd-protect 'page:* park 600000 grace 600000 lease 600000' --lease-max-ms 600000
    cli SET page:a A PX 1
    eventually is 0 cli EXISTS page:a
    exec 7<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET page:a\r\n' >&7
    eventually ledger_is herd_fetches 1
    exec 8<>"/dev/tcp/127.0.0.1/$PORT"
    load_begins
    printf 'GET page:b\r\n' >&8
    eventually ledger_is herd_fetches 2
    ask_later "$BATS_TEST_TMPDIR/mget" MGET page:a page:b
    eventually ledger_is herd_parked_now 1
    outlast_burst
    [ "$(ledger herd_stale_served)" = 0 ]
    printf 'SET page:b B\r\n' >&8
    eventually said "$BATS_TEST_TMPDIR/mget" $'A\nB'
    [ "$(ledger herd_stale_served)" = 1 ]
    exec 7>&- 8>&-
}

# long N: prints N bytes
long()
{
    head -c "$1" /dev/zero | tr '\0' x
}

# If a fill is refused, the next waiting client gets the miss at once, long before the lease would end.
next_one_fetches()
{
    eventually answered "$BATS_TEST_TMPDIR/next"
    cat "$BATS_TEST_TMPDIR/next"
}

@test "if a SET is refused because of its size, its lease goes to the next client" {
    start_node --max-item-size 64kb --herd-protect 'page:* park 600000 lease 600000'
    for bytes in 65530 100000; do # too long together with its key; too long by itself
        exec 8<>"/dev/tcp/127.0.0.1/$PORT"
        printf 'GET page:%d\r\n' $bytes >&8
        eventually blocked_is 0
        read -r line <&8
        [ "$line" = $'$-1\r' ]
        rm -f "$BATS_TEST_TMPDIR/next"
        ask_later "$BATS_TEST_TMPDIR/next" --no-raw GET page:$bytes
        eventually ledger_is herd_parked_now 1
        { printf '*3\r\n$3\r\nSET\r\n$%d\r\npage:%d\r\n$%d\r\n' $((5 + ${#bytes})) $bytes $bytes; long $bytes; printf '\r\n'; } >&8
        [ "$(next_one_fetches)" = '(nil)' ]
        exec 8>&-
    done
}

blocked_is()
{
    is "$1" info blocked_clients
}

@test "if a SETLEASE, or a cas with herd-fence, is refused because of its size, the next client gets the lease" {
    start_node --max-item-size 64kb --lease-default-ms 60000 --lease-max-ms 60000 --herd-fence on
    for bytes in 65534 100000; do
        token=$(cli GETLEASE page | sed -n 6p)
        ask_later "$BATS_TEST_TMPDIR/next.$bytes" GETLEASE page WAIT 60000
        eventually ledger_is herd_parked_now 1
        long $bytes | cli -x SETLEASE page "$token" | grep 'max-item-size'
        eventually grep -q granted "$BATS_TEST_TMPDIR/next.$bytes"
        cli DEL page

        win=$(memcache 'mg item N3600 c' | sed -n 's/^HD.* c\([0-9]*\).*/\1/p')
        memcache "cas item 0 0 $bytes $win" "$(long $bytes)" | grep 'too large'
        memcache 'mg item N3600 c' | grep ' W'
        memcache 'delete item'
    done
}

# The leases last a minute, so that none of them ends before its query, even on a busy machine.
@test "clients never send more queries at the same time than the word fetches allows" {
    # The second rule never matches a key, because the first one does.
    start_node --threads 2 --herd-protect 'item:* park 60000 lease 60000 fetches 7; item:* park 5'
    run /usr/bin/python3 "$BATS_TEST_DIRNAME/herds/crowd.py" --redis "$PORT" --memcached "$MC_PORT" --clients 60 --keys 150 \
        --fetch-ms 50 # long enough to reach the limit
    echo "$output"
    fetches=$((150 + $(ledger herd_reloads)))
    [[ $output == "most_at_once=7 fetches=$fetches "* && $fetches -le 300 ]]
    cli INFO herd | grep "^herd_rule0:.*fetches=$fetches,.*fetches_now=0,fetches_limit=7,"
}

@test "if the limit of fetches is reached, readers get TRYAGAIN or the old value" {
    start_node --herd-protect 'old:* park 100 lease 600000 grace 600000 fetches 1; item:* park 100 lease 600000 fetches 1'
    is OK cli SET old:2 before PX 1
    mkfifo "$BATS_TEST_TMPDIR/first"
    cli <"$BATS_TEST_TMPDIR/first" >"$BATS_TEST_TMPDIR/first.out" 3>&- &
    STARTED+=("$!")
    exec 4>"$BATS_TEST_TMPDIR/first"
    printf 'GET item:1\nGET old:1\n' >&4
    eventually ledger_is herd_fetches 2

    [[ $(cli GET item:2) == "TRYAGAIN too many fetches"* ]]
    [[ $(cli MGET item:2 item:3) == "TRYAGAIN too many fetches"* ]]
    is "SERVER_ERROR too many fetches of such keys are under way; try again later" memcache 'get item:1'
    is before cli GET old:2
    cli INFO herd | grep '^herd_rule1:.*fetches_now=1,fetches_limit=1,turned_away=3,'

    # If the client stores its key or disconnects, there is room for another query.
    printf 'SET item:1 x\n' >&4
    first_filled() { is x cli GET item:1; }
    eventually first_filled
    is "" cli GET item:2
    exec 4>&-
    eventually is "" cli GET old:1 # when the node has noticed that the client is gone
}

state_of()
{
    cli GETLEASE "$@" | sed -n 2p
}

# The leases last a minute, so that none of them ends by itself.
@test "GETLEASE, lease-get and mg count for the limit of fetches, too" {
    start_node --lease-default-ms 60000 --lease-max-ms 60000 --herd-protect 'item:* park 100 lease 60000 fetches 2'
    token=$(cli GETLEASE item:1 | sed -n 6p)
    memcache 'lease-get item:2' | grep -q '^LVALUE item:2 [0-9]\{3,\} '
    is filling state_of item:3
    memcache 'lease-get item:4' | grep -q '^LVALUE item:4 1 '
    memcache 'mg item:5 N60 v' | grep -q ' Z'
    [[ $(cli GET item:6) == "TRYAGAIN too many fetches"* ]]
    is granted state_of other # this key has no rule
    cli INFO herd | grep '^herd_rule0:.*fetches_now=2,fetches_limit=2,'

    # The next client gets a lease as soon as one is stored or given back.
    ask_later "$BATS_TEST_TMPDIR/next" GETLEASE item:3 WAIT 60000
    eventually ledger_is herd_parked_now 1
    is OK cli SETLEASE item:1 "$token" x
    eventually grep -q granted "$BATS_TEST_TMPDIR/next"
    cli INFO herd | grep '^herd_rule0:.*fetches_now=2,fetches_limit=2,'
}

# While a plain client loads a key, GETLEASE says how long such a load may take.
learned_lease()
{
    printf 'GET item:new\nGETLEASE item:new\n' | cli | tail -1
}

# One client gets the lease of item:N and stores nothing. The next client gets the lease after that, and stores the
# value.
@test "the duration of a fetch begins with the miss of the client that stores the value" {
    start_node --herd-protect 'item:* park 600000 lease 600000'
    mkfifo "$BATS_TEST_TMPDIR/dead" "$BATS_TEST_TMPDIR/next"
    cli <"$BATS_TEST_TMPDIR/dead" >"$BATS_TEST_TMPDIR/dead.out" 3>&- &
    STARTED+=("$!")
    exec 4>"$BATS_TEST_TMPDIR/dead"
    cli <"$BATS_TEST_TMPDIR/next" >"$BATS_TEST_TMPDIR/next.out" 3>&- &
    STARTED+=("$!")
    exec 5>"$BATS_TEST_TMPDIR/next"
    printf 'CLIENT ID\n' >&5
    eventually answered "$BATS_TEST_TMPDIR/next.out"
    id=$(cat "$BATS_TEST_TMPDIR/next.out")
    longest=0
    for n in {1..5}; do
        printf 'GET item:%d\n' "$n" >&4
        eventually ledger_is herd_fetches $((2 * n - 1)) # both clients load each key
        printf 'GET item:%d\n' "$n" >&5
        eventually ledger_is herd_parked_now 1
        [ "$n" != 1 ] || sleep 1 # longer than the fetches below, unless the machine is very busy
        began=$(date +%s%3N)
        is 1 cli CLIENT UNBLOCK "$id"
        printf 'SET item:%d x\n' "$n" >&5
        eventually ledger_is herd_fills "$n"
        took=$(($(date +%s%3N) - began))
        [ "$took" -le "$longest" ] || longest=$took
    done
    exec 4>&- 5>&-
    # A lease lasts 1.5 times as long as the slowest fetch, plus 10 ms. The measured duration may be a quarter too
    # high.
    lease=$(learned_lease)
    echo "lease of $lease ms, fetches of $longest ms"
    [ "$lease" -le $((longest * 15 / 8 + 60)) ]
}

# Some programs send everything over one connection. So the key is read again while the program already loads it.
@test "reading the key again during a fetch does not make the fetch look shorter" {
    start_node --herd-protect 'item:* park 600000 lease 600000'
    for n in {1..12}; do
        {
            printf 'GET item:%d\n' "$n"
            sleep 0.15
            printf 'GET item:%d\nSET item:%d x\n' "$n" "$n"
        } | cli >/dev/null
    done
    lease=$(learned_lease)
    echo "lease of $lease ms"
    [ "$lease" -ge 150 ]
}

@test "after a crash, a value that an earlier process may have asked for lives for at most lease-max-ms" {
    start_node --herd-protect 'page:*' --lease-max-ms 600000
    exec 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET page:1\r\n' >&8
    read -r -t 60 -u 8
    cli DEL page:1
    kill -KILL "$PID"
    wait "$PID" || true
    start_node --herd-protect 'page:*' --lease-max-ms 600000 8>&-
    exec 8>&-
    cli GET page:1
    cli MSET page:1 old session:1 mine
    [ "$(cli TTL page:1)" -gt 0 ]
    [ "$(cli TTL page:1)" -le 600 ]
    is -1 cli TTL session:1
    # That value may not have been the one of the new miss, so this miss still counts.
    cli DEL page:1
    cli GET page:1
    cli SET page:1 old
    is 0 cli EXISTS page:1
}
