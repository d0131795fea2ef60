# net.bash - starts each node in its own network namespace. A bridge connects them.
#
#   load helper; load cluster/net
#   setup() { net_needed; net_up 5; }
#   teardown() { stop_all; net_down; }
#
#   net_node 1 [OPTION...]     starts a node in namespace 1, at $NET.1
#   at 1 redis-cli INFO        runs a command there
#   deaf 1 2                   node 1 gets nothing from node 2, but node 2 still gets the packets of node 1
#   heal 1                     ends this
#
# Everything that this file creates has $TAG in its name, and net_down removes it.

# Skips the tests of the file, with the reason, if namespaces are not available.
net_needed()
{
    command -v ip >/dev/null || skip "no ip: install iproute2"
    command -v nft >/dev/null || skip "no nft: install nftables"
    [ "$(id -u)" = 0 ] || skip "network namespaces of its own need root"
    ip netns add "probe$$" 2>/dev/null || skip "network namespaces are not allowed here"
    ip netns del "probe$$"
}

# net_up N: creates N network namespaces, and connects them.
net_up()
{
    local k

    TAG=c$((BASHPID % 100000))
    NET=10.$((RANDOM % 100 + 100)).$((RANDOM % 250 + 1))
    NET_NODES=$1
    NET_PIDS=() NET_TO=() NET_FROM=()
    # One `ip` executes many commands, because starting it takes longer than a command.
    {
        printf 'link add %s type bridge\nlink set %s up\n' "$TAG" "$TAG"
        for ((k = 1; k <= $1; k++)); do
            echo "netns add $TAG-$k"
            echo "link add $TAG.$k type veth peer name eth0 netns $TAG-$k"
            echo "link set $TAG.$k master $TAG up"
        done
    } >"$BATS_TEST_TMPDIR/links"
    ip -batch "$BATS_TEST_TMPDIR/links"
    for ((k = 1; k <= $1; k++)); do
        printf '%s\n' "addr add $NET.$k/24 dev eth0" 'link set eth0 up' 'link set lo up' >"$BATS_TEST_TMPDIR/links"
        ip -n "$TAG-$k" -batch "$BATS_TEST_TMPDIR/links"
        net_asker "$k"
    done
    head -c 32 /dev/urandom | base64 >"$BATS_TEST_TMPDIR/secret"
}

net_down()
{
    local k

    [ -n "${TAG:-}" ] || return 0
    for ((k = 1; k <= NET_NODES; k++)); do
        echo "link del $TAG.$k" # removes both ends at once, because the kernel needs more time for devices in a namespace
        echo "netns del $TAG-$k"
    done >"$BATS_TEST_TMPDIR/links"
    echo "link del $TAG" >>"$BATS_TEST_TMPDIR/links"
    ip -force -batch "$BATS_TEST_TMPDIR/links"
    TAG=
}

at()
{
    local k=$1

    shift
    ip netns exec "$TAG-$k" "$@"
}

# net_ask K COMMAND...: sets SAID to the reply of node K. A shell in the namespace sends the request, because it takes
# long to enter the namespace each time. It can send only one request at a time. So in the background, use `at K
# redis-cli`.
net_ask()
{
    local result length

    printf '%q ' redis-cli -h "$NET.$1" "${@:2}" >&"${NET_TO[$1]}"
    echo >&"${NET_TO[$1]}"
    read -r -u "${NET_FROM[$1]}" result length
    IFS= read -r -u "${NET_FROM[$1]}" -N "$length" SAID
    return "$result"
}

net_asker() # K
{
    local pipe=$BATS_TEST_TMPDIR/asker.$1

    mkfifo "$pipe.to" "$pipe.from"
    exec {NET_TO[$1]}<>"$pipe.to" {NET_FROM[$1]}<>"$pipe.from"
    # `at` would start another process, and $! must be the pid of this shell.
    ip netns exec "$TAG-$1" bash -c "$(declare -f redis-cli print_answer capture)"'
        while read -r command; do
            result=0
            capture eval "$command" || result=$?
            printf "%d %d\n%s" "$result" "${#CAPTURED}" "$CAPTURED"
        done' <"$pipe.to" >"$pipe.from" 2>/dev/null 3>&- &
    STARTED+=("$!")
}

net_seeds()
{
    local seeds=("$NET.1" "$NET.2" "$NET.3")

    echo "${seeds[@]:0:NET_NODES}"
}

# net_node K [OPTION...]: starts node K. The first three nodes are the seeds of all, and the voters. ${NET_PIDS[K]} is
# its pid, and $BATS_TEST_TMPDIR/log.K its log.
net_node()
{
    local k=$1

    shift
    LOG=$BATS_TEST_TMPDIR/log.$k
    # `ip` is replaced by corrald, so $! is its pid.
    ip netns exec "$TAG-$k" "$CORRAL_BIN/corrald" --bind "$NET.$k" --protected-mode no --threads 1 --self-check yes --maxmemory 64mb \
        --cluster-enabled yes --cluster-secret-file "$BATS_TEST_TMPDIR/secret" --cluster-seeds "$(net_seeds)" \
        --cluster-announce-ip "$NET.$k" --cluster-lease-ms "$LEASE_MS" --cluster-forward-timeout "$ANSWER_MS" \
        --cluster-hold-ms "$HOLD_MS" "$@" >>"$LOG" 2>&1 3>&- </dev/null &
    NET_PIDS[$k]=$!
    STARTED+=("$!")
    eventually ready_or_gone "$!" "$LOG"
    ! gone "${NET_PIDS[$k]}"
}

net_cli()
{
    net_ask "$@" && printf '%s\n' "$SAID"
}

# net_info K FIELD: prints a field of INFO of node K.
net_info()
{
    net_ask "$1" INFO && info_field "$2"
}

filter() { at "$1" nft add table inet test \; add chain inet test in "{ type filter hook input priority 0; }"; }
deaf() { filter "$1" && at "$1" nft add rule inet test in ip saddr "$NET.$2" drop; }
heal() { at "$1" nft delete table inet test; }

# net_agree N K...: these nodes know the same N nodes, and agree which of them serves each slot.
net_agree()
{
    local n=$1 k address flags ranges range line seen first= slots=0

    shift
    for k in "$@"; do
        net_ask "$k" INFO cluster
        [[ $SAID == *cluster_members_alive:$n$'\r'* ]] || return 1
    done
    for k in "$@"; do
        net_ask "$k" CLUSTER HOLDERS
        seen=()
        while read -r _ address flags _ _ _ _ _ ranges; do
            [[ -z $address || $flags == *@(fail|noaddr)* ]] || seen+=("$address $ranges")
        done <<<"$SAID"
        [ "${#seen[@]}" = "$n" ] || return 1
        if [ -z "$first" ]; then
            printf -v first '\n%s' "${seen[@]}" ''
            for range in ${seen[@]#* }; do
                slots=$((slots + ${range#*-} - ${range%-*} + 1))
            done
        fi
        for line in "${seen[@]}"; do # the order may differ
            [[ $first == *$'\n'"$line"$'\n'* ]] || return 1
        done
    done
    [ "$slots" = 16384 ]
}
