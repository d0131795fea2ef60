#!/usr/bin/env bats
# Users and their rights, for redis and memcached clients. tests/wire/users.resp.txt tests the single rules.

setup() { load helper; }
teardown()
{
    [ -z "${REDIS_PID:-}" ] || kill "$REDIS_PID" || true
    stop_all
}

# as USER COMMAND...: sends a command as this user. The password is pw.
as()
{
    cli --no-auth-warning --user "$1" --pass pw "${@:2}"
}

# Prints the replies to a memcached client that is not logged in. Such a client cannot send quit.
stranger()
{
    printf '%s\r\n' "$@" | nc -N -w 60 127.0.0.1 "$MC_PORT" | tr -d '\r'
}

# bats test_tags=extended
@test "for random rules, users may do the same as in redis-server" {
    local port

    needs python3
    needs_known_redis
    port=$(free_port)
    redis-server --port "$port" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" >/dev/null 3>&- &
    REDIS_PID=$!
    eventually redis-cli -p "$port" PING
    start_node
    python3 -B "$BATS_TEST_DIRNAME/users/compare.py" "$port" "$PORT" 1 40
}

@test "no reply tells a user anything about keys that the user may not read" {
    needs python3
    start_node --threads 2
    python3 -B "$BATS_TEST_DIRNAME/users/secrets.py" 1 3000 "$PORT"
}

@test "the configuration file can contain users, and CONFIG REWRITE keeps them" {
    printf 'requirepass sesame\nuser alice on ">two words" +@read ~a*\n# end\nuser bob off\n' >"$BATS_TEST_TMPDIR/conf"
    chmod 600 "$BATS_TEST_TMPDIR/conf"
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    start_node
    is "" cli --no-auth-warning --user alice --pass "two words" GET a1
    export REDISCLI_AUTH=sesame
    is OK cli ACL SETUSER bob on ">pw" +get "~b"
    is 1 cli ACL DELUSER alice
    is OK cli CONFIG REWRITE
    is 1 grep -c '^user ' "$BATS_TEST_TMPDIR/conf"
    grep '^requirepass "\?sesame' "$BATS_TEST_TMPDIR/conf"
    stop_node
    start_node
    is $'bob\ndefault' cli ACL USERS
    is "" as bob GET b
}

@test "aclfile is read completely or not at all, and ACL SAVE writes it" {
    local file=$BATS_TEST_TMPDIR/users.acl

    echo 'user alice on >pw +@all -@dangerous -migrate +xgroup|create ~*' >"$file" # commands that only redis has
    chmod 600 "$file"
    start_node --aclfile "$file"
    is OK as alice SET k v
    [[ $(as alice FLUSHALL) == NOPERM* ]]
    # The file begins with a byte-order mark and has Windows line ends. Valkey 9.1 writes alldbs.
    printf '\357\273\277# who may do what\r\nuser alice on >pw alldbs +set ~k\r\n' >"$file"
    is OK cli ACL LOAD
    is OK as alice SET k v
    printf 'user alice on >pw +set ~k\n' | iconv -t UTF-16 >"$file"
    is OK cli ACL LOAD
    is OK as alice SET k v
    printf 'user alice on >pw +get ~k\nuser bob on >pw +nosuch\n' >"$file"
    [[ $(cli ACL LOAD) == *"$file:2: "*"'+nosuch': Unknown command"* ]]
    is OK as alice SET k w
    echo 'user alice on >pw +get ~k' >"$file"
    is OK cli ACL LOAD
    [[ $(as alice SET k x) == NOPERM* ]]
    echo 'user alice on >pw +set ~k' >"$file"
    kill -HUP "$PID"
    eventually is "OK" as alice SET k w
    is OK cli ACL SETUSER alice +get
    is OK cli ACL SETUSER carol on nopass
    is OK cli ACL SAVE
    is 3 grep -c '^user ' "$file"
    is 600 stat -c %a "$file"
    stop_node
    start_node --aclfile "$file"
    is "" as alice GET k
    refused --port "$(free_port)" --aclfile "$file" --user x off
    [[ $output == *"not by both"* ]]
}

# Rotating the log must not open an account again that an operator has closed.
@test "SIGHUP takes the users that have changed in aclfile, and keeps what commands have changed" {
    local file=$BATS_TEST_TMPDIR/users.acl

    printf 'user %s on >pw ~* +@all\n' alice bob dora >"$file"
    chmod 600 "$file"
    start_node --aclfile "$file"
    is OK cli ACL SETUSER bob off
    is OK cli ACL SETUSER carol on ">pw" "~*" +get
    is 1 cli ACL DELUSER dora
    is OK cli CONFIG SET requirepass sesame
    export REDISCLI_AUTH=sesame
    reload
    is $'alice\nbob\ncarol\ndefault' cli ACL USERS
    [[ $(cli AUTH bob pw) == WRONGPASS* ]]
    [[ $(REDISCLI_AUTH= cli GET k) == NOAUTH* ]]
    # The file changes two users, and one of them has been changed by a command, too.
    printf 'user %s on >pw ~* %s\n' alice +get bob +get dora +@all >"$file"
    reload
    [[ $(as alice SET k v) == NOPERM* ]]
    is "" as bob GET k
    is 1 grep -c event=user_overruled "$LOG"
    grep -q 'event=user_overruled user="bob"' "$LOG"
    is $'alice\nbob\ncarol\ndefault' cli ACL USERS
    is OK cli ACL SAVE
    is OK cli ACL SETUSER carol off
    reload
    [[ $(cli AUTH carol pw) == WRONGPASS* ]]
    is OK cli ACL LOAD
    is "" as carol GET k
}

reload()
{
    local before

    before=$(grep -c event=users_read "$LOG" || true)
    kill -HUP "$PID"
    eventually is $((before + 1)) grep -c event=users_read "$LOG"
}

@test "memcached clients log in as the same users, and a refused request is an error" {
    start_node --threads 4 --max-item-size 1mb
    is OK cli ACL SETUSER web on ">pw" "~app:*" "%R~in:*" +@read +@write -incrby -@dangerous
    is OK cli SET in:1 x
    # Clients do not have to log in as long as the user default needs no password.
    is $'VALUE in:1 0 1\nx\nEND' memcache "get in:1"
    is OK cli CONFIG SET requirepass sesame
    export REDISCLI_AUTH=sesame
    is "CLIENT_ERROR unauthenticated" stranger "get in:1"
    is $'STORED\nVALUE in:1 0 1\nx\nEND' memcache "set a 0 0 6" "web pw" "get in:1"
    is $'STORED\nSTORED\nCLIENT_ERROR no permission\nCLIENT_ERROR no permission\nCLIENT_ERROR no permission' \
        memcache "set a 0 0 6" "web pw" "set app:1 0 0 1" 1 "set in:1 0 0 1" y "get app:1 other" "incr app:1 1"
    is $'STORED\nCLIENT_ERROR no permission\nCLIENT_ERROR no permission\nCLIENT_ERROR no permission\nMN' \
        memcache "set a 0 0 6" "web pw" "flush_all" "cache_memlimit 64" "mg b3RoZXI= b v" "mn"
    # A value that is too long would delete the old one, but this user may not write the key.
    is $'STORED\nCLIENT_ERROR no permission' memcache "set a 0 0 6" "web pw" "set in:1 0 0 2000000" "$(head -c 2000000 /dev/zero | tr '\0' x)"
    is x cli GET in:1
    is $'STORED\nVALUE app:1 0 1\n1\nEND' memcache "set a 0 0 10" "any sesame" "get app:1"
    is OK cli ACL SETUSER ops on ">pw" allkeys allchannels +@all
    is OK cli ACL SETUSER default off
    is PONG corral --user ops -a pw ping
    CORRAL_USER=ops CORRAL_PASSWORD=pw is PONG corral ping
    is "CLIENT_ERROR authentication failure" stranger "set a 0 0 10" "any sesame"
}

@test "after a change of rights, all workers use the new ones for every further request" {
    needs python3
    start_node --threads 4
    python3 -B "$BATS_TEST_DIRNAME/users/changing.py" "$PORT"
    is OK cli ACL SETUSER web +subscribe "&*"
    as web SUBSCRIBE news >/dev/null 2>&1 3>&- </dev/null &
    STARTED+=("$!")
    eventually web_clients
    is 1 cli ACL DELUSER web
    eventually no_web_clients
}

web_clients()
{
    cli CLIENT LIST | grep "user=web"
}

no_web_clients()
{
    ! web_clients
}

# bats test_tags=extended
@test "in a cluster, the rights of a user apply to the keys of all nodes" {
    local i

    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    is OK at 1 ACL SETUSER web on ">pw" "~a:*" +@read +@write +@scripting +@transaction -@dangerous
    for i in {1..20}; do
        eventually is OK as web SET "a:$i" v
        is v as web GET "a:$i"
        [[ $(as web GET "b:$i") == "NOPERM No permissions to access a key" ]]
    done
    ! command -v python3 >/dev/null || python3 -B "$BATS_TEST_DIRNAME/users/secrets.py" 2 2000 "${PORTS[@]}"
    # The node that has the keys runs the script with the rights of the user there.
    for i in {1..20}; do
        is v as web EVAL "return redis.call('GET', KEYS[1])" 1 "a:$i"
        [[ $(as web EVAL "return redis.call('SET', 'b:{a:$i}', 'x')" 1 "a:$i") == *"ACL failure in script: No permissions to access a key"* ]]
        [[ $(as web EVAL "return redis.call('FLUSHDB')" 1 "a:$i") == *"User web has no permissions to run the 'flushdb' command"* ]]
        eventually is OK cli EVAL "return redis.call('SET', 'b:{a:$i}', 'x')" 1 "a:$i"
    done
    # The same holds in a transaction.
    for i in {1..20}; do
        is $'OK\nQUEUED\nv' as web <<<$'MULTI\n'"EVAL \"return redis.call('GET', KEYS[1])\" 1 a:$i"$'\nEXEC'
        [[ $(as web <<<$'MULTI\n'"EVAL \"return redis.call('GET', 'b:{a:$i}')\" 2 a:$i a:x$i"$'\nEXEC') == *"ACL failure in script"* ]]
    done
}
