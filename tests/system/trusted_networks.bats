#!/usr/bin/env bats
# memcached clients that cannot log in: how the operator learns of them, and memcache-trusted-networks.

setup()
{
    load helper
    LIMITED=(--memcache-trusted-user cache --user cache on '~page:*' +@read +@write -@dangerous)
}

teardown()
{
    stop_all
    [ -z "${TAG:-}" ] || net_down
}

start_with_password() # [options]
{
    start_node --requirepass secret "$@"
    export REDISCLI_AUTH=secret CORRAL_PASSWORD=secret
}

# packet OPCODE KEY [VALUE]: prints a request of the binary protocol. A comma in the value stands for a zero byte.
packet()
{
    local body=$2${3:-} head

    printf -v head '\\x%02x' 128 "$1" 0 "${#2}" 0 0 0 0 0 0 0 "${#body}" 0 0 0 0 0 0 0 0 0 0 0 0
    printf '%b' "$head"
    printf %s "$body" | tr , '\0'
}

send_packets() { nc -N -w 60 127.0.0.1 "$MC_PORT" | tr -cd '[:print:]'; }

@test "refused memcached clients are counted, logged once, and named by corral status with a remedy that works" {
    start_with_password --memcache-trusted-networks '10.0.0.0/8 127.0.0.2 ::/0'
    not grep refused <(corral status)
    printf 'get page\r\nset page 0 0 1\r\nx\r\n' | send_packets | grep unauthenticated
    printf 'set page 0 0 100000\r\n' | send_packets | grep unauthenticated
    packet 0 page | send_packets | grep 'Auth failure'
    is 4 info memcache_unauthenticated
    is 1 grep -c 'warning event=clients_refused addr=127.0.0.1:.*memcache-trusted-networks' "$LOG"
    corral status | grep '^warning  *memcached clients were refused 4 times .*127.0.0.1:.*memcache-trusted-networks'
    is OK cli CONFIG SET memcache-trusted-networks 127.0.0.0/31
    is STORED memcache "set page 0 0 1" x
    printf 'GET page\r\n' | nc -N -w 60 127.0.0.1 "$PORT" | grep NOAUTH
}

@test "trusted clients have only the rights of their user, from the first request on" {
    start_with_password --memcache-trusted-networks 127.0.0.0/8 "${LIMITED[@]}"
    is OK cli SET session:1 anna
    is STORED memcache "set page:1 0 0 9" "two words"
    is STORED memcache "set page:2 0 0 100000" "$(printf %0100000d 1)"
    packet 0 page:1 | send_packets | grep 'two words'
    for request in "get session:1" "mg session:1 v" "delete session:1" flush_all "cache_memlimit 10" "lru_crawler metadump all"; do
        is "CLIENT_ERROR no permission" memcache "$request"
    done
    not grep anna <(packet 0 session:1 | send_packets)
    corral status | grep 'their user lacks a right'
    is 1 cli ACL DELUSER cache
    printf 'get page:1\r\n' | send_packets | grep unauthenticated
    corral status | grep 'memcache-trusted-user is missing or off'
}

@test "a trusted client can still log in, and its password is not stored" {
    start_with_password --memcache-trusted-networks 127.0.0.1 "${LIMITED[@]}"
    is OK cli SET session:1 anna
    memcache "set page:login 0 0 10" "any secret" "get session:1" | grep anna
    is 0 cli EXISTS page:login
    { packet 32 '' && packet 33 PLAIN ,any,secret && packet 0 session:1; } | send_packets | grep 'Authenticated.*anna'
}

@test "the limits of trusted clients hold without a password, and for the keys of other nodes" {
    start_cluster 2 --memcache-trusted-networks 127.0.0.1 "${LIMITED[@]}"
    for i in {1..8}; do
        is STORED memcache "set page:$i 0 0 9" "default x"
        is "default x" cli GET "page:$i"
        is "CLIENT_ERROR no permission" memcache "get session:$i"
    done
    use 1
    corral status | grep "^warning .*:${PORTS[0]}: memcached clients were refused 8 times"
}

@test "a network that could be misread is refused" {
    start_node
    for wrong in 10.0.1.7/8 10.0.0.0/33 10.0.0.0/ 0.0.0.0/-1 10/8 localhost '*' 10.0.0.1,10.0.0.2 fd00::/129; do
        cli CONFIG SET memcache-trusted-networks "::1 $wrong" | grep -F "'$wrong' is neither an IP address"
    done
}

# bats test_tags=extended
@test "protected mode reports whom it refuses, and admits a trusted network only at the memcached port" {
    get_from_afar() { printf 'get k\r\n' | "${INSIDE[@]}" nc -N -w 60 "$NET.1" "$1"; }
    corral() { "${INSIDE[@]}" "$CORRAL_BIN/corral" -p "$PORT" "$@"; }
    go_inside
    start_node --bind "127.0.0.1 $NET.1"
    not grep END <(get_from_afar "$MC_PORT")
    corral status | grep 'memcached clients were refused 1 time .*protected mode'
    is OK cli CONFIG SET memcache-trusted-networks "$NET.0/24"
    get_from_afar "$MC_PORT" | grep END
    "${INSIDE[@]}" redis-cli -h "$NET.1" -p "$PORT" PING 2>&1 | grep DENIED
    corral status | grep 'Redis clients were refused .*Set requirepass'
}
