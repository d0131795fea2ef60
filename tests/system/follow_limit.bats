#!/usr/bin/env bats
# corral follow --max-age: no answer is older than the limit, whatever fails.

load follow/program

# begin: starts a node and the command. At the first report, the node drops all keys, because it does not know which
# changes it has missed before.
begin()
{
    start_node
    limited
    eventually dropped 1
    eventually stored product:1
}

@test "with a limit, keys are hidden while no changes arrive" {
    begin
    is "max-age shop 2s product: page:" eval 'cli CONFIG GET max-age | xargs'
    eventually grep -x -e "  --max-age 'shop 2s product: page:'" "$FOLLOWED" # the node has no configuration file

    kill "$FOLLOW" && ended "$FOLLOW" || true
    eventually lacks product:1
    is OK cli SET other:1 a
    BEGUN=2 limited
    eventually dropped 2 # nobody has read the changes in the meantime
    eventually stored product:1
    change 1
    is 1 cli EXISTS other:1
}

@test "a user without the right to set the limit is told to add it" {
    start_node
    is OK cli ACL SETUSER follow on nopass +corral +del +invalidate +invalidategroup "+cluster|nodes" +info '~*'
    CORRAL_USER=follow CORRAL_PASSWORD=x limited
    eventually grep "Set this option: max-age 'shop 2s product: page:'" "$FOLLOWED"
    cli CONFIG SET max-age 'shop 2s product: page:'
    eventually stored product:1
    change 1
}

@test "a second command takes over, and no key is dropped" {
    begin
    local first=$FOLLOW
    FOLLOWED=$FOLLOWED.2 limited
    eventually grep 'This command takes over if that one fails' "$FOLLOWED.2"
    frees_log
    is OK cli SET product:3 a

    kill -KILL "$first"
    sql "INSERT INTO products VALUES (2, 1, ''), (3, 1, '')"
    eventually lacks product:3
    eventually grep 'so this command takes over' "$FOLLOWED.2"
    eventually stored product:1
    is 1 drops
    change 1

    FOLLOWED=$FOLLOWED.3 limited # the first one again
    eventually grep 'This command takes over if that one fails' "$FOLLOWED.3"
    change 1
    is 1 drops
}

# bats test_tags=extended
@test "tickets stop while a commit is not confirmed, and while the database is frozen" {
    begin
    sql "ALTER SYSTEM SET synchronous_standby_names = 'nobody'" "SELECT pg_reload_conf()"
    eventually lacks product:1
    eventually grep 'Does it wait for a synchronous standby' "$FOLLOWED"
    sql "SET synchronous_commit = local" "ALTER SYSTEM RESET synchronous_standby_names" "SELECT pg_reload_conf()"
    eventually stored product:1
    eventually follows 2
    is 1 drops

    local pids
    mapfile -t pids < <(ps -o pid= --ppid "$POSTGRES")
    freeze "${pids[@]}"
    eventually lacks product:1
    kill -CONT "${pids[@]}"
    eventually stored product:1
    change 1
}

# bats test_tags=extended
@test "after a failover, the command follows the new server" {
    begin
    postgres_stop QUIT
    "${AS_DATABASE_USER[@]}" touch "$POSTGRES_DATA/standby.signal"
    postgres_start
    eventually grep 'This is a standby' "$FOLLOWED"
    eventually lacks product:1
    is t sql "SELECT pg_promote()"
    eventually dropped 2 # nobody has read the last changes of the old server
    eventually stored product:1
    change 1
}

# bats test_tags=extended
@test "the command notices when a table changes" {
    begin
    sql "ALTER PUBLICATION corral DROP TABLE products"
    eventually grep 'The table products is not published' "$FOLLOWED"
    sql "INSERT INTO products VALUES (1, 1, '')"
    eventually lacks product:1
    sql "ALTER PUBLICATION corral ADD TABLE products"
    eventually stored product:1
    change 1

    eventually stored product:1
    sql "ALTER TABLE products RENAME category_id TO class_id" "INSERT INTO products VALUES (2, 1, '')"
    eventually grep 'The table products has no column category_id' "$FOLLOWED"
    eventually lacks product:1
    sql "ALTER TABLE products RENAME class_id TO category_id"
    eventually stored product:1
    change 1
    sql "ALTER TABLE products ADD COLUMN price int"
    change 1

    eventually stored product:1
    sql "ALTER TABLE products REPLICA IDENTITY DEFAULT" "INSERT INTO products VALUES (3, 1, '')"
    eventually grep 'The log does not say which category_id a row of products had before' "$FOLLOWED"
    eventually lacks product:1
}

# bats test_tags=extended
@test "a command that waits connects again, and no key is dropped" {
    begin
    FOLLOWED=$FOLLOWED.2
    limited
    eventually grep 'This command takes over if that one fails' "$FOLLOWED"
    sql "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'corral follow' AND backend_type = 'client backend'
         AND backend_start = (SELECT max(backend_start) FROM pg_stat_activity WHERE application_name = 'corral follow' AND backend_type = 'client backend')"
    eventually follows 2
    waits() { [ "$(grep -c 'This command takes over' "$FOLLOWED")" = 2 ]; }
    eventually waits
    change 1
    is 1 drops
}

@test "a node that the command cannot reach is named" {
    local closed

    start_cluster 2
    closed=$(free_port)
    start_member 2 --cluster-announce-port "$closed"
    eventually together 3
    use 0
    limited
    eventually grep "127.0.0.1:$closed does not answer this command, so it will hide its keys: Connection refused" "$FOLLOWED"
}

# bats test_tags=extended
@test "all nodes of a cluster have the limit, also one that joins later" {
    start_cluster 3
    LOG=${LOGS[0]}
    limited
    visible() { for i in {1..20}; do stored "product:$i" || return 1; done; }
    eventually visible
    start_member 3
    eventually together 4
    has_limit() { [[ $(at 3 CONFIG GET max-age) == *"shop 2s"* ]] && at 3 CORRAL FOLLOWED shop | grep 0/; }
    eventually has_limit
    use 3
    eventually visible
    sql "INSERT INTO products SELECT i, i, '' FROM generate_series(1, 20) i"
    for i in {1..20}; do eventually lacks "product:$i"; done
}

# read_and_change PORT...: runs readers.py until readers_end.
read_and_change()
{
    sql "ALTER TABLE products ADD version int NOT NULL DEFAULT 0" \
        "INSERT INTO products SELECT i, i / 20, '' FROM generate_series(0, 59) i"
    coproc READERS { python3 "$BATS_TEST_DIRNAME/follow/readers.py" 2 "$POSTGRES_PORT" "$@" 3>&-; }
}

# Sets $RESULT to what readers.py prints.
readers_end()
{
    local from=${READERS[0]} to=${READERS[1]}

    exec {to}>&-
    read -r RESULT <&"$from"
    echo "# $RESULT" >&3
}

# The readers have got a copy of a later change than before.
continues()
{
    local version

    version=$(cli GET product:0)
    [ "${version:-0}" -gt "$SEEN" ] && SEEN=$version
}

is_followed() { [[ $(info follow0) == *,hidden=0,* ]]; }

restart_command() # N: the first or the second one
{
    kill -KILL "${COMMANDS[$1]}" 2>/dev/null || true
    FOLLOWED=$FOLLOWED.$1 run_follow --max-age 2s
    COMMANDS[$1]=$FOLLOW
}

# The limit only holds at a node that knows it. corral follow sets it, but may be down when a node starts. So these
# nodes start with the option, as the manual says.
LIMIT=(--max-age 'shop 2s product: page:')

hidings() { grep -c event=follow_hidden "$LOG" || true; }

fault()
{
    local before

    case $1 in
    command) restart_command $((RANDOM % 2)) ;;
    commands) restart_command 0 && restart_command 1 ;;
    connections) sql "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'corral follow'" ;;
    frozen)
        before=$(hidings)
        freeze "${COMMANDS[@]}"
        hides() { [ "$(hidings)" -gt "$before" ]; }
        eventually hides
        kill -CONT "${COMMANDS[@]}"
        ;;
    database) postgres_stop QUIT && postgres_start ;;
    node)
        kill -KILL "$PID"
        eventually gone "$PID"
        start_node "${LIMIT[@]}"
        ;;
    member)
        kill -KILL "${PIDS[1]}"
        eventually continues
        start_member 1 "${LIMIT[@]}" && use 0
        ;;
    planned)
        stop_node "${PIDS[2]}" || true
        start_member 2 "${LIMIT[@]}" && use 0
        ;;
    esac
}

# survives FAULT...: no answer is older than the limit, whatever happens. MORE_FAULTS makes the test longer.
survives()
{
    local COMMANDS=() SEEN=0 fault ports=("${PORTS[@]}")

    restart_command 0
    restart_command 1
    eventually is_followed
    read_and_change "${ports[@]:-$PORT}"
    eventually continues
    for fault in "$@" ${MORE_FAULTS:-}; do
        fault "$fault"
        eventually continues
    done
    eventually is_followed
    readers_end
    [[ $RESULT == *" 0 too old,"* ]] && [ "${RESULT%% *}" -gt 1000 ]
}

# bats test_tags=long,extended
@test "no answer is older than the limit while commands, connections, the database and the node fail" {
    needs python3
    start_node "${LIMIT[@]}"
    survives command connections node frozen commands database node command
}

# bats test_tags=long,extended
@test "no answer is older than the limit while nodes of a cluster fail" {
    needs python3
    start_cluster 3 "${LIMIT[@]}"
    survives command member connections planned commands member database
}
