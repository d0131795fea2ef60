#!/usr/bin/env bats
# sentinel-port of a single node. tests/clients has real clients, and the scenarios sentinel_* have clusters.

setup()
{
    load helper
    ASK_PORT=$(free_port) REPLICA_PORT=$(free_port)
}
teardown() { stop_all; }

start() { start_node --sentinel-port "$ASK_PORT" --sentinel-replica-port "$REPLICA_PORT" "$@"; }

# ask LINE...: sends requests to sentinel-port on one connection, and prints the replies in one line.
ask()
{
    printf '%s\r\n' "$@" QUIT | timeout 20 nc 127.0.0.1 "$ASK_PORT" | tr -d '\r' | sed '$d' | paste -s -d ' '
}

@test "sentinel-port names the node as master and as replica, but only under its name" {
    start --sentinel-name shop
    is "*2 \$9 127.0.0.1 \$5 $PORT" ask "SENTINEL get-master-addr-by-name shop"
    is "*2 \$9 127.0.0.1 \$5 $PORT" ask "SENTINEL get-primary-addr-by-name shop"
    [[ $(ask "SENTINEL primaries" "SENTINEL primary shop") == '*1 *40 $4 name $4 shop '*' *40 $4 name $4 shop '* ]]
    is '*-1 -ERR No such master with that name *0' \
        ask "SENTINEL get-master-addr-by-name mymaster" "SENTINEL replicas mymaster" "SENTINEL sentinels shop"
    [[ $(ask "SENTINEL masters") == '*1 *40 $4 name $4 shop $2 ip $9 127.0.0.1 $4 port $5 '"$PORT "*' flags $6 master '* ]]
    [[ $(ask "HELLO 3" "SENTINEL slaves shop") == *' mode $8 sentinel '*' *1 %21 '*" port \$5 $REPLICA_PORT "* ]]
    [[ $(ask INFO ROLE) == *' redis_mode:sentinel '*"address=127.0.0.1:$PORT,slaves=1,sentinels=1"*' sentinel *1 $4 shop' ]]

    cli SET key value
    is value redis-cli -p "$REPLICA_PORT" GET key
    [ "$(redis-cli -p "$REPLICA_PORT" ROLE | paste -s -d ' ')" = "slave 127.0.0.1 $PORT connected 0" ]
    redis-cli -p "$REPLICA_PORT" INFO replication | grep -q '^role:slave'
    is master info role
}

@test "sentinel-port tells the announced name and ports" {
    PORT=$(free_port)
    start --announce-host cache.example --cluster-preferred-endpoint-type hostname \
        --sentinel-announce-ports "$PORT:7001 $REPLICA_PORT:7002"
    is '*2 $13 cache.example $4 7001' ask "SENTINEL get-master-addr-by-name mymaster"
    [[ $(ask "SENTINEL replicas mymaster") == *' ip $13 cache.example $4 port $4 7002 '* ]]

    refused --port "$(free_port)" --memcache-port 0 --sentinel-port "$(free_port)" --sentinel-announce-ports 7001
    [[ $status = 1 && $output == *"sentinel-announce-ports: write <real port>:<told port>"* ]]
}

@test "sentinel-port and the other ports each take only their own password" {
    start --requirepass data --sentinel-password ask
    is '-NOAUTH Authentication required. -NOAUTH Authentication required.' ask ROLE "SUBSCRIBE +switch-master"
    [[ $(ask "AUTH data" "HELLO 3 AUTH default data" PING) == -WRONGPASS*-WRONGPASS*-NOAUTH* ]]
    is '+OK +PONG' ask "AUTH ask" PING
    [[ $(ask "HELLO 2 AUTH anybody ask" PING) == *+PONG ]]
    [[ $(printf 'AUTH ask\nGET key\n' | redis-cli -p "$REPLICA_PORT") == *WRONGPASS*NOAUTH* ]]

    REDISCLI_AUTH=data cli CONFIG SET sentinel-password ''
    is +PONG ask PING
}

@test "clients of sentinel-port get no keys, no other clients and no messages of programs" {
    local line

    start --notify-keyspace-events KEA
    [[ $(ask "GET key" "CONFIG GET port" MONITOR "PUBLISH +switch-master x") != *[*+:$][0-9O]* ]]
    is "-ERR unknown subcommand 'KILL'. Try CLIENT HELP. +OK" ask "CLIENT KILL TYPE normal" "CLIENT SETNAME me"
    exec {socket}<>"/dev/tcp/127.0.0.1/$PORT"
    resp CLIENT SETNAME application >&"$socket"
    lines "$socket" 1
    capture ask "CLIENT SETNAME me" "CLIENT LIST" "CLIENT LIST TYPE normal" "CLIENT LIST ID $(seq -s ' ' 50)"
    [[ $CAPTURED == *name=me*name=me*name=me* && $CAPTURED != *application* ]]

    exec {socket}<>"/dev/tcp/127.0.0.1/$ASK_PORT"
    printf 'PSUBSCRIBE *\r\n' >&"$socket"
    until [ "${line:-}" = $':1\r' ]; do
        read -r -t 20 line <&"$socket"
    done
    cli SET key value
    is 0 cli PUBLISH +switch-master "mymaster 127.0.0.1 1 127.0.0.1 2"
    printf 'PUNSUBSCRIBE\r\nQUIT\r\n' >&"$socket"
    [ "$(timeout 20 cat <&"$socket" | tr -d '\r' | paste -s -d ' ')" = '*3 $12 punsubscribe $1 * :0 +OK' ]
}

@test "sentinel-port takes what libraries and exporters send, and tracks no keys" {
    local words line

    start --requirepass data
    is '+OK +OK +OK' ask "CLIENT TRACKING ON OPTIN" "CLIENT NO-EVICT ON" "CLIENT NO-TOUCH ON"
    [[ $(ask "SENTINEL CKQUORUM mymaster") == '+OK 1 usable Sentinels.'* ]]
    is '-ERR No such master with that name *0' ask "SENTINEL CKQUORUM other" "SENTINEL PENDING-SCRIPTS"
    is "\$40 $(REDISCLI_AUTH=data info run_id)" ask "SENTINEL MYID"

    # Inline requests have no limit of words, so this one is an array.
    mapfile -t words < <(seq 100 163)
    words=("*65" "\$9" SUBSCRIBE "${words[@]/#/$'$3\r\n'}")
    [[ $(ask "${words[@]}") == *' subscribe $3 163 :64' ]]

    exec {socket}<>"/dev/tcp/127.0.0.1/$ASK_PORT"
    printf 'HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n' >&"$socket"
    until [ "${line:-}" = $'+OK\r' ]; do
        read -r -t 20 line <&"$socket"
    done
    REDISCLI_AUTH=data cli SET secret value
    printf 'QUIT\r\n' >&"$socket"
    is +OK eval "timeout 20 cat <&$socket | tr -d '\r'"
}

@test "a running node with sentinel-port passes the check of its own configuration" {
    start
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --sentinel-port "$ASK_PORT" \
        --sentinel-replica-port "$REPLICA_PORT" --check-config
}
