#!/bin/bash
# flapping.sh OPTION... - the network of one of three nodes comes and goes. No kept key may be lost.
# Run it as the first process of new PID and network namespaces, so that all nodes end with it.
set -euo pipefail
[ $$ = 1 ]
KEYS=3000

wait_until()
{
    local limit=$((SECONDS + 60))

    until "$@"; do
        [ "$SECONDS" -lt "$limit" ] || { echo "never true: $*"; tail -n 40 log.*; exit 1; }
        sleep 0.1
    done
}

at() { redis-cli -h "10.0.0.$1" "${@:2}" 2>&1; }
is_protected() { [[ $(at "$1" INFO replication) == *kept_protected:yes* ]]; }
has_all_keys() { [ "$(at 2 EXISTS "${names[@]}")" = "$KEYS" ]; }
store_keys() { [ "$(printf 'SET %s value\n' "${names[@]}" | at 2 | grep -c OK)" = "$KEYS" ]; }
has_own_network() { [ "$(readlink "/proc/$machine/ns/net")" != "$(readlink /proc/1/ns/net)" ]; }

# Packets for a wrong hardware address vanish without any error.
send_to()
{
    ip neighbour replace 10.0.0.1 lladdr "02:00:00:00:00:0$1" dev healthy
    printf "neighbour replace 10.0.0.%d lladdr 02:00:00:00:00:0$2 dev ill\\n" 2 3 | "${ill[@]}" ip -batch -
}

cut_off()
{
    send_to 9 9
    sleep "$1"
    send_to 1 2
}

unshare --net sleep infinity &
machine=$!
ill=(nsenter --net --target "$machine")
wait_until has_own_network
ip link add healthy address 02:00:00:00:00:02 type veth peer ill address 02:00:00:00:00:01 netns "$machine"
printf '%s\n' "address add 10.0.0."{2,3}"/24 dev healthy" "link set "{lo,healthy}" up" | ip -batch -
printf '%s\n' "address add 10.0.0.1/24 dev ill" "link set "{lo,ill}" up" | "${ill[@]}" ip -batch -

"$CORRAL_BIN/corral" keygen secret
for k in 1 2 3; do
    inside=()
    [ "$k" != 1 ] || inside=("${ill[@]}")
    "${inside[@]}" "$CORRAL_BIN/corrald" --bind "10.0.0.$k" --protected-mode no --threads 1 --maxmemory 64mb \
        --cluster-enabled yes --cluster-seeds '10.0.0.1 10.0.0.2 10.0.0.3' --cluster-config-file "state.$k" \
        --cluster-secret-file secret --standby kept --keep 'kept:*' "$@" >"log.$k" 2>&1 &
done
mapfile -t names < <(seq -f 'kept:%.0f' "$KEYS")
for k in 1 2 3; do wait_until is_protected "$k"; done
wait_until store_keys
for k in 1 2 3; do wait_until is_protected "$k"; done

cut_off 1.3
sleep 0.4
cut_off 7
wait_until has_all_keys
