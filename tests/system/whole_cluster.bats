#!/usr/bin/env bats
# A whole cluster stops as planned, and starts again with its keys. Each node has a save-file.

KEYS=3000

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

member() # I
{
    start_member "$1" --save-file "$BATS_TEST_TMPDIR/items.$1" --maxmemory-policy noeviction
}

# seeds N: chooses the cluster-port of N nodes.
seeds()
{
    local i

    SEEDS=
    for ((i = 0; i < $1; i++)); do
        CLUSTER_PORTS[i]=
        choose_port "CLUSTER_PORTS[$i]"
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
}

store_keys()
{
    seq "$KEYS" | sed 's/.*/SET key& value&/' | cli --pipe | grep -x "errors: 0, replies: $KEYS" &&
        is OK at 1 SET session Ada EX 3600
}

# begin N: starts N nodes for the first time, and stores the keys.
begin()
{
    local i

    seeds "$1"
    for ((i = 0; i < $1; i++)); do
        member "$i"
    done
    eventually together "$1"
    use 0
    eventually store_keys
}

# start I...: starts these nodes, all at the same time.
start()
{
    local i

    for i in "$@"; do
        member "$i"
    done
    eventually together $# "$@"
}

# has_all I: node I finds all keys with their values. If the machine is paused for longer than a lease, reads are misses
# for a moment.
has_all()
{
    eventually finds_all "$1"
}

finds_all()
{
    # shellcheck disable=SC2046
    at "$1" MGET $(seq "$KEYS" | sed 's/^/key/') | cmp - <(seq "$KEYS" | sed 's/^/value/') &&
        is Ada at "$1" GET session && [ "$(at "$1" TTL session)" -gt 3000 ]
}

@test "all nodes stop at once, and the cluster starts again with all its keys, more than once" {
    begin 3
    for round in 1 2; do
        stop_at_once "${PIDS[@]}"
        start 2 1 0
        has_all "$round"
    done
}

# Starts a systemd that manages only the services of this test. systemd runs only if this folder in /run exists.
start_systemd()
{
    needs systemctl
    needs nsenter
    [ "$(id -u)" = 0 ] || skip "only root can give systemd a folder /run of its own"
    mkdir -m 700 "$BATS_TEST_TMPDIR/run"
    XDG_RUNTIME_DIR=$BATS_TEST_TMPDIR/run XDG_CONFIG_HOME=$BATS_TEST_TMPDIR unshare --mount sh -c '
        mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system && exec /lib/systemd/systemd --user' \
        >"$BATS_TEST_TMPDIR/systemd.log" 2>&1 3>&- &
    MANAGER=$!
    STARTED+=("$MANAGER")
    PATIENCE_MS=20000 eventually service list-units || skip "systemd does not run here"
}

service()
{
    nsenter -t "$MANAGER" -m env XDG_RUNTIME_DIR="$BATS_TEST_TMPDIR/run" systemctl --user "$@"
}

# unit I: writes the unit of node I.
unit()
{
    local i=$1

    choose_port "PORTS[$i]"
    choose_port "CLIENT_PORTS[$i]"
    choose_port "LINK_PORTS[$i]"
    printf '%s\n' '[Service]' Type=notify TimeoutStopSec=150 \
        "ExecStart=$CORRAL_BIN/corrald --supervised systemd --port ${PORTS[i]} --memcache-port 0 \\
            --cluster-enabled yes --cluster-port ${CLUSTER_PORTS[i]} --cluster-link-port ${LINK_PORTS[i]} \\
            --cluster-client-port ${CLIENT_PORTS[i]} --cluster-seeds \"$SEEDS\" --maxmemory-policy noeviction \\
            --cluster-config-file $BATS_TEST_TMPDIR/state.$i --save-file $BATS_TEST_TMPDIR/items.$i" \
        >"$BATS_TEST_TMPDIR/systemd/user/corral-$i.service"
}

# bats test_tags=extended
@test "systemd stops and starts all nodes of a cluster, and all keys are there" {
    start_systemd
    mkdir -p "$BATS_TEST_TMPDIR/systemd/user"
    seeds 3
    for i in 0 1 2; do
        unit "$i"
    done
    service daemon-reload
    service start corral-0 corral-1 corral-2
    eventually together 3
    PORT=${PORTS[0]}
    eventually store_keys
    service restart corral-0 corral-1 corral-2
    eventually together 3
    has_all 1
    service stop corral-0 corral-1 corral-2
    service start corral-0 corral-1 corral-2
    eventually together 3
    has_all 2
}
