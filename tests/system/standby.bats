#!/usr/bin/env bats
# With the option standby, the keys of a killed node stay available, and no client reads an old value: server/standby.

setup()
{
    load helper
    load cluster/loop
    wait_for_nodes
    needs python3
}

teardown() { stop_all; }

KEYS=3000

# fill FIRST VALUE [STEP]: sets the keys k:FIRST, k:FIRST+STEP and so on
fill()
{
    seq -f "SET k:%.0f $2" "$1" "${3:-1}" "$KEYS" | redis-cli -p "${PORTS[0]}" --pipe | grep -q 'errors: 0'
}

# count VALUE: prints how many of the keys have this value, according to the node 0
count()
{
    seq -f 'GET k:%.0f' 1 "$KEYS" | redis-cli -p "${PORTS[0]}" | grep -c "^$1\$" || true
}

copied()
{
    local i

    for i in "$@"; do
        [ "$(info_at "$i" cluster_standby_percent)" -ge 99 ] || return 1
    done
}

# sum_of FIELD: adds this field of INFO of all three nodes
sum_of()
{
    echo $(($(info_at 0 "$1") + $(info_at 1 "$1") + $(info_at 2 "$1")))
}

has_reached() # FIELD NUMBER
{
    [ "$(sum_of "$1")" -ge "$2" ]
}

# If a node does not answer a change within 80 ms, its copies become invalid, and it copies all keys again.
struck()
{
    sum_of cluster_standby_struck_out
}

# all_taken_over I...: these nodes serve all granules, and have moved the copies to where clients find them
all_taken_over()
{
    local i held=0

    for i in "$@"; do
        [ "$(info_at "$i" cluster_granules_pulling)" = 0 ] || return 1
        held=$((held + $(info_at "$i" cluster_granules_held)))
    done
    [ "$held" = 1024 ]
}

all_vouch() # I
{
    is "$(info_at "$1" cluster_seats)" info_at "$1" cluster_seats_vouching
}

# start_voting N [options]: like start_cluster. A voter that has started late is silent for the time of a lease. If a
# node died meanwhile, no majority would know that its copies are current.
start_voting()
{
    local i

    start_cluster "$@"
    for ((i = 0; i < $1; i++)); do
        eventually all_vouch "$i"
    done
}

# kill_node I: as in a crash, without a word to the others
kill_node()
{
    kill -KILL "${PIDS[$1]}"
    eventually is ok info_at 0 cluster_state
}

@test "when a node is killed, another one serves its keys" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    kill_node 1
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
    # The copies become ordinary items, which are copied again.
    eventually is 0 info_at 0 cluster_granules_pulling
    eventually copied 0 2
    [ "$(info_at 0 cluster_standby_inherited)" -gt 0 ]
}

@test "the copies outlast long leases of a frozen node" {
    LEASE_MS=16000
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    kill -STOP "${PIDS[1]}"
    eventually all_taken_over 0 2
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
    kill -KILL "${PIDS[1]}"
}

all_copied()
{
    is 300 sum_of cluster_standby_percent
}

# jobs_and_sessions COMMAND...: sends these commands for 1,000 sessions, and for as many queues in database 1
jobs_and_sessions()
{
    { seq -f "$1" 1000 && echo 'SELECT 1' && seq -f "$2" 1000; } | redis-cli -p "${PORTS[0]}" >"$OUT"
}

@test "with standby kept, sessions and jobs survive a crash while the cache is full" {
    OUT=$BATS_TEST_TMPDIR/out
    start_voting 3 --standby kept --keep 'db:1 session:*' --maxmemory 64mb --pack no
    jobs_and_sessions 'SET session:%.0f user EX 200' 'LPUSH queue:%.0f job'
    eventually all_copied
    jobs_and_sessions 'EXPIRE session:%.0f 3600' 'EXISTS queue:%.0f'
    "$CORRAL_BIN/corral-load" --port "$PORT" --keys 300000 --value-size 1000 --ratio 0:1 --requests 300000 \
        --distribution sequential --pipeline 64 >/dev/null
    eventually has_reached evicted_keys 50000
    eventually all_copied # again, if a node has answered too late
    kill_node 1
    jobs_and_sessions 'TTL session:%.0f' 'LRANGE queue:%.0f 0 -1'
    is 1000 grep -c '^3[0-9][0-9][0-9]$' "$OUT"
    is 1000 grep -c '^job$' "$OUT"
}

# The first dead node had its own keys, and copies of other keys. Both kinds get new copies. The second node is killed
# as soon as cluster_standby_percent says so, and no granule moves.
@test "when another node is killed later, nothing is lost either" {
    local i held=0

    start_voting 5 --standby yes
    fill 1 first
    eventually copied 0 1 2 3 4
    kill_node 1
    for i in 0 2 3 4; do
        eventually grep -q standby_lost "${LOGS[i]}" # this node has noticed the death
    done
    eventually copied 0 2 3 4
    for i in 0 2 3 4; do
        held=$((held + $(info_at "$i" cluster_granules_held)))
    done
    [ "$held" -gt 900 ] # the percentage stays low until the granules of the dead node are served
    eventually together 4 0 2 3 4 # no granule is on its way from an heir to its owner
    eventually copied 0 2 3 4
    kill_node 2
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
}

# An operator waits until cluster_members_alive shows the change, and cluster_standby_percent is as high as before.
@test "the figures do not look recovered while a node is only suspected" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    freeze "${PIDS[2]}"
    shows_the_change()
    {
        answer_from "${PORTS[0]}" INFO cluster && [[ $SAID != *cluster_members_alive:3* ]]
    }
    eventually shows_the_change
    [[ $SAID == *cluster_members_suspect:0* || $SAID == *cluster_standby_percent:0* ]]
}

@test "a node that is killed and starts again at once gets its keys back" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    kill -KILL "${PIDS[1]}"
    start_member 1 --standby yes
    eventually together 3
    [ "$(count first)" -ge $((KEYS * 99 / 100)) ]
    [ "$("$CORRAL_BIN/corral" -p "${PORTS[0]}" status | grep -c 'have a second copy')" = 1 ]
}

@test "nobody reads the old value of a key that changed before its node was killed" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    fill 2 second 2
    seq -f 'DEL k:%.0f' 1 10 "$KEYS" | at 0 --pipe
    kill_node 2
    [ "$(count first)" -le $((KEYS / 2 - KEYS / 10)) ]
    # A key whose copy was deleted a moment ago may be a miss, but never has its first value.
    is 0 bash -c "seq -f 'GET k:%.0f' 2 2 $KEYS | redis-cli -p ${PORTS[0]} | grep -c '^first\$' || true"
    is 0 bash -c "seq -f 'GET k:%.0f' 1 10 $KEYS | redis-cli -p ${PORTS[0]} | grep -c . || true"
}

@test "INVALIDATE, scripts, a shorter life and FLUSHALL also concern the copies" {
    start_voting 3 --standby yes
    for key in {1..30}; do
        printf 'SET group:%d old\nSET script:%d old\nSET short:%d old\n' "$key" "$key" "$key"
    done | at 0 --pipe
    eventually copied 0 1 2
    at 0 INVALIDATE PREFIX group:
    for key in {1..30}; do
        printf 'EVAL "return redis.call([[SET]], [[script:%d]], [[new]])" 0\nPEXPIRE short:%d 1\n' "$key" "$key"
    done | at 0 >/dev/null
    kill_node 2
    for key in {1..30}; do
        printf 'GET group:%d\nGET script:%d\nGET short:%d\n' "$key" "$key" "$key"
    done | at 0 >"$BATS_TEST_TMPDIR/read"
    not grep old "$BATS_TEST_TMPDIR/read"
    grep -q new "$BATS_TEST_TMPDIR/read"

    start_member 2 --standby yes
    eventually together 3
    eventually copied 0 1 2
    at 0 FLUSHALL
    kill_node 1
    is 0 at 0 DBSIZE
    is "" at 0 GET script:1
}

@test "a copy learns when a client prolongs the life of its key" {
    local i way ways='expire getex pexpireat script persist touch gat mg hash tagged far' before kept prolonged

    start_voting 3 --standby yes
    for _ in {1..10}; do
        is OK at 0 FLUSHALL
        eventually copied 0 1 2 # otherwise, the first search copies some keys twice
        before=$(struck) kept=$(sum_of cluster_standby_kept) prolonged=$(sum_of cluster_standby_prolonged)
        reached() { [ "$(struck)" != "$before" ] || has_reached "$@"; }
        for i in {1..20}; do
            for way in $ways; do
                case $way in
                hash) printf 'HSET hash:%d field value\nEXPIRE hash:%d 100\n' "$i" "$i" ;;
                tagged) printf 'SET tagged:%d value EX 100 TAGS tag\n' "$i" ;;
                *) printf 'SET %s:%d value EX 100\n' "$way" "$i" ;;
                esac
            done
        done | at 0 --pipe
        eventually reached cluster_standby_kept $((kept + 220))
        eventually copied 0 1 2 # a hash may have been copied twice
        for i in {1..20}; do
            printf '%s\n' "EXPIRE expire:$i 5000" "GETEX getex:$i EX 5000" "PEXPIREAT pexpireat:$i $((EPOCHSECONDS + 5000))000" \
                "EVAL \"redis.call('EXPIRE', KEYS[1], 5000)\" 1 script:$i" "PERSIST persist:$i" "EXPIRE hash:$i 5000" \
                "EXPIRE tagged:$i 5000" "EXPIRE far:$i 9000000"
        done | at 0 --pipe
        for i in {1..20}; do
            printf 'touch touch:%d 5000\r\ngat 5000 gat:%d\r\nmg mg:%d T5000\r\n' "$i" "$i" "$i"
        done >"$BATS_TEST_TMPDIR/touched"
        mapfile -t touched <"$BATS_TEST_TMPDIR/touched"
        mc_at 0 "${touched[@]%$'\r'}" >/dev/null
        eventually reached cluster_standby_prolonged $((prolonged + 200))
        # An expiry after more than 49 days changes the layout of the item, so these keys are copied anew.
        eventually reached cluster_standby_kept $((kept + 240))
        [ "$(struck)" != "$before" ] || break
    done
    is "$before" struck
    kill_node 2
    for way in $ways; do
        for i in {1..20}; do
            capture at 0 TTL "$way:$i"
            [ "$way" = persist ] && [ "$CAPTURED" = -1 ] || [ "$CAPTURED" -gt 4000 ] || {
                echo "$way:$i ends after $CAPTURED s"
                return 1
            }
        done
    done
}

@test "a frozen node keeps nobody waiting, and its copies become invalid" {
    start_voting 3 --standby yes
    fill 1 first
    eventually copied 0 1 2
    answer_within 2000 0 1 # a request that was on its way to node 2 ends then
    freeze "${PIDS[2]}"
    # Some of these keys are copied to node 2, which cannot delete its copies.
    for i in 0 1; do
        seq -f 'SET k:%.0f second' 1 "$KEYS" | redis-cli -p "${CLIENT_PORTS[$i]}" >/dev/null
    done
    kill -CONT "${PIDS[2]}"
    kill_node 1
    changed=$(count second)
    is $((KEYS)) bash -c "seq -f 'GET k:%.0f' 1 $KEYS | redis-cli -p ${PORTS[0]} | wc -l"
    [ "$changed" -gt 0 ]
}

@test "clients that read and write meanwhile see no old value when nodes are killed" {
    start_voting 3 --standby yes --threads 2
    begin_loop --keys 4000 --lossy "${PORTS[0]}" "m${MC_PORTS[0]}"
    for node in 1 2; do
        eventually copied 0 1 2
        kill_node $node
        start_member $node --standby yes --threads 2
        eventually together 3
    done
    end_loop
    grep -q ' stale=0' "$BATS_TEST_TMPDIR/figures"
}
