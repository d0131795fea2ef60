#!/usr/bin/env bats
# Which clients and system users may read and change what: options, files, and the cluster.

setup() { load helper; }
teardown()
{
    stop_all
    [ -z "${TAG:-}" ] || net_down
}

@test "CONFIG SET accepts only files and sockets that the client could open itself" {
    local dir=$BATS_TEST_TMPDIR
    start_node --unixsocket "$dir/s" --origin "old:*" "unix://$dir/old"
    is OK cli CONFIG SET origin "a:* redis://127.0.0.1:1"
    is OK redis-cli -s "$dir/s" CONFIG SET origin "old:* unix://$dir/old; b:* redis://127.0.0.1:1"
    is OK cli CONFIG SET origin "old:* unix://$dir/old" # this origin was set at the start
    [[ $(cli CONFIG SET origin "* unix://$dir/old") == *"enable-protected-configs is 'local'"* ]]
    is $'origin\n'"old:* unix://$dir/old" cli CONFIG GET origin
    is OK redis-cli -s "$dir/s" CONFIG SET origin "* unix://$dir/new"

    # The error must not tell the client whether a file exists.
    (umask 077; echo alice:secret >"$dir/auth")
    is "$(cli CONFIG SET memcache-auth-file "$dir/auth")" cli CONFIG SET memcache-auth-file "$dir/nowhere"
    is OK redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/auth"
    is STORED memcache "set x 0 0 12" "alice secret"
    is OK cli CONFIG SET memcache-auth-file ""
}

# bats test_tags=extended
@test "CONFIG SET from another machine cannot make the node open anything" {
    go_inside
    start_node --bind "127.0.0.1 $NET.1" --protected-mode no
    [[ $("${INSIDE[@]}" redis-cli -h "$NET.1" -p "$PORT" CONFIG SET origin "") == *"enable-protected-configs is 'local', and this client is on another machine"* ]]
    is OK "${INSIDE[@]}" redis-cli -h "$NET.1" -p "$PORT" CONFIG SET announce-host x
    is OK cli CONFIG SET origin ""
}

@test "enable-protected-configs: no refuses all clients, yes allows all" {
    start_node --enable-protected-configs no --unixsocket "$BATS_TEST_TMPDIR/s"
    [[ $(redis-cli -s "$BATS_TEST_TMPDIR/s" CONFIG SET origin "") == *"can't set protected config"* ]]
    stop_node
    start_node --enable-protected-configs yes
    is OK cli CONFIG SET origin "* unix://$BATS_TEST_TMPDIR/new"
}

@test "a pipe as memcache-auth-file does not block the node, and a refused change keeps the old users" {
    local dir=$BATS_TEST_TMPDIR
    echo alice:secret >"$dir/auth"
    mkfifo "$dir/pipe"
    start_node --unixsocket "$dir/s" --memcache-auth-file "$dir/auth"
    [[ $(redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/pipe") == *"no regular file"* ]]
    is PONG cli PING
    echo bob:secret >"$dir/bob"
    [[ $(redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/bob" herd-protect "x no-such-word") == *"herd-protect"* ]]
    is STORED memcache "set x 0 0 12" "alice secret"
    is $'memcache-auth-file\n'"$dir/auth" cli CONFIG GET memcache-auth-file
    is OK redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/bob"
    is STORED memcache "set x 0 0 10" "bob secret"
}

@test "memcache-auth-file works with Windows and Mac line ends and UTF-16, and a space after a password is logged" {
    local dir=$BATS_TEST_TMPDIR
    printf 'alice:secret\r \rbob:secret\r' >"$dir/cr"
    printf '\357\273\277alice:secret\r\n\r\nbob:secret \r\n' >"$dir/blank"
    { printf '\377\376' && printf 'alice:s\303\251same\r\nbob:secret' | iconv -f UTF-8 -t UTF-16LE; } >"$dir/wide"
    start_node --unixsocket "$dir/s" --memcache-auth-file "$dir/cr"
    is STORED memcache "set x 0 0 12" "alice secret"
    is STORED memcache "set x 0 0 10" "bob secret"
    is OK redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/wide"
    is STORED memcache "set x 0 0 13" $'alice s\303\251same'
    is STORED memcache "set x 0 0 10" "bob secret"
    [ -z "$(grep auth_file_blank "$LOG")" ]
    is OK redis-cli -s "$dir/s" CONFIG SET memcache-auth-file "$dir/blank"
    is STORED memcache "set x 0 0 12" "alice secret"
    is STORED memcache "set x 0 0 11" "bob secret "
    is STORED memcache "set x 0 0 10" "bob secret"
    is STORED memcache "set x 0 0 14" "alice secret  "
    is $'CLIENT_ERROR authentication failure\nSTORED' memcache "set x 0 0 10" "bob secre " "set x 0 0 10" "bob secret"
    grep "event=auth_file_blank file=\"$dir/blank\" line=3:" "$LOG"
}

@test "ps does not show passwords, and the log names secret files that other users can read" {
    local dir=$BATS_TEST_TMPDIR
    umask 022
    "$CORRAL_BIN/corral" keygen "$dir/key"
    is 600 stat -c %a "$dir/key"
    [[ $("$CORRAL_BIN/corral" keygen "$dir/key" 2>&1) == *"is there already"* ]]
    [[ $("$CORRAL_BIN/corral" keygen 2>&1 >"$dir/open") == *"mode 0644"* ]]
    echo 'requirepass sesame' >"$dir/conf"
    NODE_FILE=("$dir/conf")
    start_node --cluster-secret-file "$dir/key" --requirepass sesame2
    is "" sed -n /sesame/p "/proc/$PID/cmdline"
    is PONG cli --no-auth-warning -a sesame2 PING
    grep "event=secret_file_open file=\"$dir/conf\" mode=0644.*chmod 640" "$LOG"
    is 1 grep -c event=secret_file_open "$LOG"
}

# Returns true if another node has sent packets with a key that this node does not have.
hears_strangers()
{
    [ "$(info cluster_refused_unknown_key)" -gt 0 ]
}

# Lets every user enter the test's folder. bats has made the folders above it for root only.
open_folder()
{
    chmod 755 "$BATS_RUN_TMPDIR" "$(dirname "$BATS_TEST_TMPDIR")" "$BATS_TEST_TMPDIR"
}

as_nobody()
{
    setpriv --reuid nobody --regid nogroup --clear-groups "$@"
}

# bats test_tags=extended
@test "links in the folder of the node's user cannot make root overwrite its own files" {
    [ "$(id -u)" = 0 ] || skip "only root can become somebody else"
    local dir=$BATS_TEST_TMPDIR/nobodys name
    open_folder
    mkdir "$dir"
    chown nobody "$dir"
    for name in log pid; do
        echo precious >"$BATS_TEST_TMPDIR/$name"
        chmod 600 "$BATS_TEST_TMPDIR/$name"
        as_nobody ln -s "$BATS_TEST_TMPDIR/$name" "$dir/$name"
    done
    "$CORRAL_BIN/corrald" --port 0 --memcache-port 0 --user nobody --logfile "$dir/log" --pidfile "$dir/pid" \
        --unixsocket "$dir/s" --unixsocketgroup nogroup --unixsocketperm 0750 --threads 1 2>"$dir/err" 3>&- &
    PID=$!
    STARTED+=("$PID")
    eventually grep -q event=ready "$dir/log"
    for name in log pid; do
        is "precious root 600" eval "echo \$(cat '$BATS_TEST_TMPDIR/$name') \$(stat -c '%U %a' '$BATS_TEST_TMPDIR/$name')"
        is nobody stat -c %U "$dir/$name"
    done
    is "nobody nogroup 750" stat -c '%U %G %a' "$dir/s"
    is PONG as_nobody redis-cli -s "$dir/s" PING
    mv "$dir/log" "$dir/old"
    kill -HUP "$PID"
    eventually grep -q 'event=log_reopened ok=1' "$dir/log"
    grep event=file_put_aside "$dir/err"
}

# bats test_tags=extended
@test "files in root's folders belong to the node's user, and only a node that runs as root logs a warning" {
    [ "$(id -u)" = 0 ] || skip "only root can become somebody else"
    open_folder
    start_node --user nobody --pidfile "$BATS_TEST_TMPDIR/pid" --unixsocket "$BATS_TEST_TMPDIR/s"
    is "nobody 700" stat -c '%U %a' "$BATS_TEST_TMPDIR/s"
    is nobody stat -c %U "$BATS_TEST_TMPDIR/pid"
    is "" sed -n /runs_as_root/p "$LOG"
    stop_node
    start_node
    grep 'warning event=runs_as_root' "$LOG"
}

@test "on loopback, a node can only join the cluster if it has the same password" {
    start_member 0 --requirepass sesame
    export REDISCLI_AUTH=sesame
    SEEDS=127.0.0.1:${CLUSTER_PORTS[0]}
    start_member 1
    use 0
    eventually hears_strangers
    start_member 2 --requirepass sesame
    eventually is 2 info_at 2 cluster_members_alive
    is 1 info_at 1 cluster_members_alive 2>/dev/null
    # A running node can also be given the password.
    REDISCLI_AUTH= is OK only_at 1 CONFIG SET requirepass sesame
    eventually is 3 info_at 0 cluster_members_alive
}

@test "control characters in names cannot forge log lines, replies or terminal commands" {
    local escape=$'\e[31m'

    start_node
    cli CONFIG SET cluster-enabled yes
    memcache 'stats detail on'
    # a binary set of memcached: 24 bytes of header, 8 bytes of flags and expiry, the key, and an empty value
    printf '\x80\x01\x00\x09\x08\x00\x00\x00\x00\x00\x00\x11%020d' 0 | tr 0 '\000' >"$BATS_TEST_TMPDIR/set"
    printf 'x\r\nEND\r\n:' >>"$BATS_TEST_TMPDIR/set"
    nc -w 60 -N 127.0.0.1 "$MC_PORT" <"$BATS_TEST_TMPDIR/set" >/dev/null
    is "$(printf 'PREFIX x%%0d%%0aEND%%0d%%0a get 0 hit 0 set 1 del 0\nEND')" memcache 'stats detail dump'

    for words in "$escape" "--$escape" "ring $escape" "config get $escape" "config set $escape 1" "-h $escape ping" \
        "-p $escape ping" "drain $escape" "keygen /$escape/$escape"; do
        # shellcheck disable=SC2086
        run corral $words
        [[ $output == *'\x1b[31m'* ]]
        [[ $output != *"$escape"* ]]
    done
    for program in corral-load corral-sim corrald; do
        run "$CORRAL_BIN/$program" "--$escape" 1
        [ "$status" -ne 0 ]
        [[ $output != *"$escape"* ]]
    done
    is "requirepass has changed" corral config set requirepass secret
}
