#!/usr/bin/env bats
# corral follow beside a synchronous standby, and with several servers in its URL.

load follow/program

# From now on, each commit waits for a standby that does not exist, unless its session sets synchronous_commit = local.
await_standby()
{
    sql "ALTER SYSTEM SET synchronous_standby_names = 'nobody'" "SELECT pg_reload_conf()"
    eventually is nobody sql "SHOW synchronous_standby_names"
}

# stuck NAME COMMAND: the log gets this commit, but no other session sees it before `confirm NAME`.
stuck()
{
    PGAPPNAME=$1 sql "$2" >/dev/null 2>&1 3>&- &
    eventually is SyncRep sql "SELECT wait_event FROM pg_stat_activity WHERE application_name = '$1'"
}

confirm() { is t sql "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = '$1'"; }

@test "a key that is reloaded before its commit is visible is deleted again" {
    start_node
    sql "INSERT INTO products VALUES (1, 1, 'old'), (2, 2, 'old')"
    follow
    await_standby
    reload() { cli MSET product:1 old product:2 old && cli SET page:1 old TAGS category-1; }
    reload
    stuck first "UPDATE products SET name = 'new' WHERE id = 1"
    stuck second "UPDATE products SET name = 'new' WHERE id = 2"
    eventually lacks product:1 product:2 page:1
    is old sql "SELECT DISTINCT name FROM products WHERE id > 0"
    reload

    confirm second # the later transaction becomes visible first
    eventually lacks product:2
    reload
    confirm first
    eventually lacks product:1 page:1
    is 1 cli EXISTS product:2
}

# bats test_tags=extended
@test "the keys of a large transaction are deleted when it is visible" {
    start_node
    follow
    await_standby
    stuck large "INSERT INTO products SELECT i, 1, repeat('x', 100) FROM generate_series(1, 20000) i"
    is OK cli SET product:0 old
    sql "SET synchronous_commit = local" "INSERT INTO products VALUES (0, 1, '')"
    eventually lacks product:0 # so the large transaction has arrived, too
    is OK cli SET product:1 old
    confirm large
    eventually lacks product:1
}

# bats test_tags=extended
@test "with a limit, keys are hidden while a commit stays invisible, even if markers do not wait" {
    start_node
    sql "ALTER ROLE cache SET synchronous_commit = local"
    limited
    eventually dropped 1
    await_standby
    lasts() { cli SET product:2 a && is -1 cli TTL product:2; }
    eventually lasts
    stuck writer "INSERT INTO products VALUES (1, 1, '')"
    eventually lacks product:2
    eventually grep 'Does it wait for a synchronous standby' "$FOLLOWED"
    confirm writer
    eventually lasts
}

# bats test_tags=extended
@test "without a standby, many commits share one query" {
    postgres_stop
    postgres_start -c log_statement=all
    start_node
    follow
    local began=$SECONDS before

    before=$(grep -c pg_current_snapshot "$POSTGRES_DATA/log")
    is OK cli SET product:1000 a
    sql "DO \$\$ BEGIN FOR i IN 1..1000 LOOP INSERT INTO products VALUES (i, 1, ''); COMMIT; PERFORM pg_sleep(0.001); END LOOP;
         END \$\$"
    eventually lacks product:1000
    (($(grep -c pg_current_snapshot "$POSTGRES_DATA/log") - before <= 10 + 4 * (SECONDS - began + 1)))
}

@test "a server of the URL that does not answer is skipped" {
    needs python3
    start_node
    local silent

    silent=$(free_port)
    python3 -c "import signal, socket; listener = socket.create_server(('127.0.0.1', $silent)); signal.pause()" 3>&- &
    STARTED+=("$!")
    eventually eval ": </dev/tcp/127.0.0.1/$silent"
    URL="postgres://cache@127.0.0.1:$silent,localhost:$POSTGRES_PORT/shop?connect_timeout=1" follow
}

# bats test_tags=extended
@test "the command leaves a server that hangs when another one is promoted" {
    start_node
    local copy=$BATS_FILE_TMPDIR/promoted first second pids result=0

    second=$(free_port)
    postgres_stop
    cp -a "$POSTGRES_DATA" "$copy"
    postgres_start
    first=$POSTGRES
    STARTED+=("$first")
    "${AS_DATABASE_USER[@]}" touch "$copy/standby.signal"
    POSTGRES_DATA=$copy POSTGRES_PORT=$second postgres_start
    URL="postgres://cache@127.0.0.1:$POSTGRES_PORT,127.0.0.1:$second/shop?target_session_attrs=primary&connect_timeout=2" follow

    mapfile -t pids < <(ps -o pid= --ppid "$first")
    freeze "$first" "${pids[@]}"
    moves_on()
    {
        POSTGRES_PORT=$second is t sql "SELECT pg_promote()" && eventually grep 'another server is the primary one' "$FOLLOWED" &&
            eventually follows 2 && POSTGRES_PORT=$second drops_all
    }
    moves_on || result=1
    kill -CONT "$first" "${pids[@]}"
    kill -INT "$first"
    return "$result"
}

# bats test_tags=extended
@test "the command waits for an open transaction at its start, but not for a server that hangs meanwhile" {
    start_node
    local copy=$BATS_FILE_TMPDIR/other first second pids result=0

    second=$(free_port)
    postgres_stop
    cp -a "$POSTGRES_DATA" "$copy"
    postgres_start -c log_connections=on
    first=$POSTGRES
    STARTED+=("$first")
    POSTGRES_DATA=$copy POSTGRES_PORT=$second postgres_start
    sql "BEGIN" "INSERT INTO products VALUES (1, 1, '')" "SELECT pg_sleep(600)" >/dev/null 2>&1 3>&- &
    eventually is 1 sql "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    URL="postgres://cache@127.0.0.1:$POSTGRES_PORT,127.0.0.1:$second/shop?connect_timeout=2" run_follow
    eventually grep 'only when all transactions have ended' "$FOLLOWED"
    eventually grep 'application_name=corral follow probe' "$POSTGRES_DATA/log"
    is 1 sql "SELECT count(*) FROM pg_replication_slots"

    mapfile -t pids < <(ps -o pid= --ppid "$first")
    freeze "$first" "${pids[@]}"
    eventually follows 1 && grep "127.0.0.1:$POSTGRES_PORT does not answer" "$FOLLOWED" || result=1
    kill -CONT "$first" "${pids[@]}" || true # the process of a probe may have ended
    kill -INT "$first"
    return "$result"
}
