#!/usr/bin/env bats
# At `port`, users and options change for the whole cluster, and survive restarts (docs/CLUSTER.md#change-options-and-users).

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

# accepts USER PASSWORD I...
accepts()
{
    local i

    for i in "${@:3}"; do
        is OK redis-cli -p "${PORTS[i]}" AUTH "$1" "$2" || return 1
    done
}

# has OPTION VALUE I...
has()
{
    local i

    for i in "${@:3}"; do
        is "$1"$'\n'"$2" at "$i" CONFIG GET "$1" || return 1
    done
}

# restart I [options]
restart()
{
    stop_node "${PIDS[$1]}"
    start_member "$@"
    eventually together "${#PIDS[@]}"
}

@test "changes at port reach all nodes before their reply, except those of one machine" {
    start_cluster 2
    is OK at 0 CONFIG SET timeout 700 maxmemory 48mb
    has timeout 700 0 1
    not has maxmemory $((48 << 20)) 1
    is $'OK\nQUEUED\nQUEUED\nOK\nOK' at 1 <<<$'MULTI\nACL SETUSER app on >pw ~* +@all\nCONFIG SET timeout 800\nEXEC'
    accepts app pw 0 1
    has timeout 800 0 1
    is OK only_at 0 CONFIG SET timeout 900
    is 1 only_at 0 ACL DELUSER app
    is OK at 1 CONFIG SET hz 11
    has timeout 900 0
    has timeout 800 1
    accepts app pw 1
    exec {link}<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    is OK at 1 ACL SETUSER app +get
    printf 'AUTH app pw\r\n' >&"$link"
    read -r -u "$link"
    is 1 redis-cli -p "${PORTS[1]}" --user app --pass pw --no-auth-warning ACL DELUSER app
    is "" timeout 10 cat <&"$link"
}

@test "a single node keeps users, passwords and rules over a crash, until its configuration is edited" {
    local conf=$BATS_TEST_TMPDIR/conf

    export STATE_DIRECTORY=$BATS_TEST_TMPDIR REDISCLI_AUTH=first-word
    printf 'requirepass first-word\nkeep a*\n' >"$conf"
    NODE_FILE=("$conf")
    start_node
    is OK cli ACL SETUSER app on '>app-word' '~*' +@all
    is OK cli CONFIG SET keep 'b*' maxmemory-policy allkeys-lru timeout 700 sentinel-password third-word requirepass second-word
    is 600 stat -c %a "$STATE_DIRECTORY/node-$PORT.settings"
    not grep -a -e -word "$STATE_DIRECTORY/node-$PORT.settings"
    kill -KILL "$PID"
    eventually gone "$PID"
    export REDISCLI_AUTH=second-word CORRAL_PASSWORD=second-word
    start_node
    PORTS=("$PORT")
    accepts app app-word 0
    not accepts default first-word 0
    has keep 'b*' 0
    has maxmemory-policy allkeys-lru 0
    has timeout 0 0
    run -0 corral config
    [[ $output == *'keep b*  # changed for this node, saved; configured: a*'*'corral config reset NAME' && $output != *-word* ]]
    run -0 corral config reset keep
    run -0 corral config reset user:app
    has keep 'a*' 0
    not accepts app app-word 0

    is OK cli CONFIG REWRITE
    is OK cli CONFIG SET keep 'c*'
    stop_node "$PID"
    sed -i '/^maxmemory-policy/d; s/^requirepass.*/requirepass last-word/' "$conf"
    export REDISCLI_AUTH=last-word
    start_node
    not accepts default second-word 0
    has keep 'c*' 0
    has maxmemory-policy allkeys-adaptive 0
}

# bats test_tags=extended
@test "a new password splits no cluster on loopback, and a node without state gets it unless its own is new" {
    export REDISCLI_AUTH=old
    start_cluster 3 --requirepass old
    is 600 stat -c %a "$BATS_TEST_TMPDIR/state.0"
    stop_node "${PIDS[2]}"
    is OK at 0 CONFIG SET requirepass new
    export REDISCLI_AUTH=new
    start_member 2 --requirepass old
    eventually accepts default new 2
    eventually together 3
    eventually grep -q event=cluster_secret_changing "${LOGS[2]}"
    restart 1 --requirepass old
    eventually has requirepass new 1 # it has saved only the hash
    restart 2 --requirepass new
    accepts default new 0 1 2
    CORRAL_PASSWORD=new run -0 "$CORRAL_BIN/corral" -p "${PORTS[0]}" config set --all requirepass newer
    accepts default newer 0 1 2
}

# bats test_tags=extended
@test "CONFIG REWRITE is no edit: the node gets the changes that it misses while it is down" {
    local conf=$BATS_TEST_TMPDIR/conf

    echo 'keep a*' >"$conf"
    NODE_FILE=("$conf")
    start_cluster 3
    is OK at 0 CONFIG SET keep 'b*'
    is OK at 2 CONFIG REWRITE
    stop_node "${PIDS[2]}"
    rm "$BATS_TEST_TMPDIR/state.2.settings"
    is OK at 0 CONFIG SET keep 'c*'
    start_member 2
    eventually has keep 'c*' 2
}

# bats test_tags=extended
@test "a node that knows only the hash of the password stays in its cluster after CONFIG REWRITE" {
    local i

    export REDISCLI_AUTH=old
    echo 'requirepass old' >"$BATS_TEST_TMPDIR/conf"
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    start_cluster 2
    is OK at 0 CONFIG SET requirepass new
    export REDISCLI_AUTH=new
    kill -KILL "${PIDS[@]}"
    for i in 0 1; do
        eventually gone "${PIDS[i]}"
    done
    start_member 1
    is OK at 1 CONFIG REWRITE
    kill -KILL "${PIDS[1]}"
    eventually gone "${PIDS[1]}"
    start_member 0
    start_member 1
    eventually together 2
    accepts default new 0 1
}

@test "a node with appendonly keeps the keys of a rule from CONFIG SET over a crash" {
    start_node --dir "$BATS_TEST_TMPDIR" --appendonly yes --keep 'a*'
    is OK cli CONFIG SET keep 'a* session:*'
    is OK cli SET session:1 anna
    cli WAITAOF 1 0 0
    kill -KILL "$PID"
    eventually gone "$PID"
    start_node --dir "$BATS_TEST_TMPDIR" --appendonly yes --keep 'a*'
    is $'keep\na* session:*' cli CONFIG GET keep
    is anna cli GET session:1
}

@test "ACL LOAD at one node changes all, and a later edit of their aclfile wins" {
    local file=$BATS_TEST_TMPDIR/users

    echo 'user app on >one ~* +@all' >"$file"
    start_cluster 2 --aclfile "$file"
    echo 'user guest on >two ~* +@all' >"$file"
    is OK at 0 ACL LOAD
    accepts guest two 0 1
    not accepts app one 1
    echo 'user app on >one ~* +@all' >"$file"
    restart 1 --aclfile "$file"
    accepts app one 1
    not accepts guest two 1
    eventually grep -q 'event=rules_differ option=ACL' "${LOGS[0]}"
    kill -HUP "${PIDS[0]}"
    eventually not accepts guest two 0
    eventually grep -q 'event=rules_agree option=ACL' "${LOGS[0]}"
}

@test "a user that ACL LOAD has added goes when nodes without state restart without it" {
    local file=$BATS_TEST_TMPDIR/users i

    : >"$file"
    start_cluster 2 --aclfile "$file"
    echo 'user guest on >two ~* +@all' >"$file"
    is OK at 0 ACL LOAD
    accepts guest two 0 1
    : >"$file"
    for i in 0 1; do
        stop_node "${PIDS[i]}"
        rm "$BATS_TEST_TMPDIR/state.$i.settings"
        start_member "$i" --aclfile "$file"
        eventually together 2
        is OK at "$i" SET caught up
        not accepts guest two "$i"
    done
}

@test "neither a reset of requirepass nor an edit of other rights removes the login" {
    local conf=$BATS_TEST_TMPDIR/conf

    export STATE_DIRECTORY=$BATS_TEST_TMPDIR REDISCLI_AUTH=first-word
    echo 'user default on >first-word ~* &* +@all' >"$conf"
    NODE_FILE=("$conf")
    start_node
    PORTS=("$PORT")
    is OK cli CONFIG SET requirepass second-word
    CORRAL_PASSWORD=second-word corral config reset requirepass
    accepts default first-word 0
    not accepts default second-word 0

    stop_node "$PID"
    unset REDISCLI_AUTH
    echo 'user default on nopass ~* &* +@all' >"$conf"
    start_node
    is OK cli CONFIG SET requirepass third-word
    stop_node "$PID"
    echo 'user default on nopass ~* &* +@all -flushall' >"$conf"
    REDISCLI_AUTH=third-word start_node
    accepts default third-word 0
    not accepts default any-word 0
}

@test "a selector whose pattern ends with a parenthesis reaches all nodes" {
    start_cluster 2
    is OK at 0 ACL SETUSER app on '>pw' '(+get ~a(1))' '(+set ~b)'
    is "$(at 0 ACL GETUSER app)" at 1 ACL GETUSER app
}

@test "a file that cannot be written blocks no change" {
    mkdir "$BATS_TEST_TMPDIR/state.1.settings"
    start_cluster 2
    is OK at 0 ACL SETUSER app on '>pw'
    is OK at 1 CONFIG SET keep 'a*'
    accepts app pw 0 1
    grep -q event=settings_not_saved "${LOGS[1]}"
}

@test "the manual's way to rotate a password refuses no client" {
    local i

    export REDISCLI_AUTH=old
    start_cluster 2 --requirepass old
    is OK at 0 ACL SETUSER default '>new'
    accepts default old 0 1
    accepts default new 0 1
    export REDISCLI_AUTH=new
    is OK at 1 CONFIG SET requirepass new
    for i in 0 1; do
        not accepts default old "$i"
        is OK at "$i" SET "key$i" value
    done
}
