# corral restart in a cluster, and what clients notice.

setup() { load helper; }
teardown() { stop_restarted; }

# count_keys I: prints how many of the 2000 keys exist, as seen by node I
count_keys()
{
    seq 2000 | sed 's/.*/GET key&/' | at "$1" | grep -c '^value'
}

# bats test_tags=long,extended
@test "corral restart --all restarts one node after the other, and no key and no job is lost" {
    local i workers

    needs python3
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    all_set() { [ "$(seq 2000 | sed 's/.*/SET key& value&/' | cli | grep -c OK)" = 2000 ]; }
    eventually all_set
    mkfifo "$BATS_TEST_TMPDIR/go_on"
    python3 "$BATS_TEST_DIRNAME/restart_cluster/jobs.py" "${PORTS[@]}" <"$BATS_TEST_TMPDIR/go_on" 3>&- &
    workers=$!
    STARTED+=("$workers")
    exec {go_on}>"$BATS_TEST_TMPDIR/go_on"
    run "$CORRAL_BIN/corral" -p "$PORT" restart --all
    echo "$output"
    [ "$status" = 0 ]
    exec {go_on}>&-
    wait "$workers"
    [ "$(grep -c 'has its share again' <<<"$output")" = 3 ]
    for i in 0 1 2; do
        is 2 grep -c event=ready "${LOGS[i]}"
        is 2000 count_keys "$i"
    done

    # A node can be named by any of its ports.
    run "$CORRAL_BIN/corral" -p "$PORT" drain "127.0.0.1:${PORTS[1]}"
    [ "$status" = 0 ]
    [[ $output == *" has stopped"*"To start it again, run this on its machine: corrald "* ]]
    is 2000 count_keys 2
}

# bats test_tags=extended
@test "corral restart --all waits for a node that is silent for a moment, or says that it has left it out" {
    local frozen tool

    start_cluster 3
    frozen=$(info_at 2 process_id)
    freeze "$frozen"
    eventually is 1 info_at 0 cluster_members_dead
    "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart --all >"$BATS_TEST_TMPDIR/said" 2>&1 3>&- &
    tool=$!
    STARTED+=("$tool")
    has_connected() { [ "$(info_at 0 connected_clients)" -ge 2 ] || gone "$tool"; }
    eventually has_connected
    kill -CONT "$frozen"
    if wait "$tool"; then
        is 2 grep -c event=ready "${LOGS[2]}"
    else # on a busy machine, the node may return later than the tool waits
        grep 'does not answer, and is not restarted' "$BATS_TEST_TMPDIR/said"
    fi
}

# bats test_tags=long,extended
@test "corral restart --all names a failed node, and exits with 1" {
    start_cluster 3
    eventually is 3 info_at 0 cluster_seats_vouching # so the fourth node is no voter
    start_member 3
    eventually together 4
    kill -KILL "$PID"
    eventually is 1 info_at 0 cluster_members_dead
    run -1 "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart --all
    echo "$output"
    [[ $output == *":${PORTS[3]} does not answer, and is not restarted"* ]]
    is 2 grep -c event=ready "${LOGS[2]}"
}

@test "corral restart also works while a new node is getting its share of the keys" {
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --cluster-handover-rate 256kb
    fill() { [ "$(seq 1000 | sed "s/.*/SET key& $(printf '%01000d' 0)/" | cli | grep -c OK)" = 1000 ]; }
    eventually fill
    start_member 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[0]}" --timeout 60
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *"has its share again"* ]]
}

@test "corral restart names a node that does not return, and does not touch the others" {
    start_cluster 2
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart --all --command "exit 3"
    [ "$status" = 1 ]
    grep -q '^corral: 127.0.0.1:[0-9]* is left as it is: the command has failed$' <<<"$output"
    [[ $output == *"0 of 2 nodes were restarted; the others run as before"* ]]
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[1]}" --command true --timeout 1
    [ "$status" = 1 ]
    [[ $output == *"runs as before: it was not restarted"* ]]
    [[ $output != *"is the only voter"* ]]
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[0]}" --command true --timeout 1
    [[ $output == *"is the only voter: until it answers again"* ]]
    eventually is 2 info cluster_members_alive
}

@test "a node without enough time to hand over its items is not restarted, and the error says what to do" {
    start_cluster 2 --cluster-handover-rate 64kb --cluster-drain-timeout 1
    fill() { [ "$(seq 60 | sed "s/.*/SET key& $(printf '%010000d' 0)/" | cli | grep -c OK)" = 60 ]; }
    eventually fill
    run "$CORRAL_BIN/corral" -p "$PORT" restart --all
    [ "$status" = 1 ]
    [[ $output == *" to hand over, which takes "*"but cluster-drain-timeout ends it after 1 s"*"is not restarted"*"0 of 2 nodes"* ]]
    for i in 0 1; do
        is OK at "$i" CONFIG SET cluster-handover-rate 64mb cluster-drain-timeout 120
    done
    "$CORRAL_BIN/corral" -p "$PORT" restart "127.0.0.1:${PORTS[1]}"
}

# store_values PREFIX COUNT: stores so many values of 10 kB.
store_values()
{
    [ "$(seq "$2" | sed "s/.*/SETRANGE $1& 9999 x/" | cli | grep -c '^10000$')" = "$2" ]
}

@test "corral restart and corral drain say what they cost, and refuse to lose kept keys" {
    local node

    start_cluster 2 --maxmemory 24mb --pack no --keep 'session:*' --keep-memory 5mb
    node=127.0.0.1:${PORTS[1]}
    eventually store_values session: 700
    run corral drain "$node"
    [ "$status" = 1 ]
    [[ $output == *"would have to hold 6."?" MiB of kept keys, but has room for "*"raise keep-memory"*"add --force" ]]
    for i in 0 1; do
        is OK at "$i" CONFIG SET keep-memory 100%
    done
    # 22 MB is too much even with the sanitizers, which leave more of maxmemory to the items.
    eventually store_values session: 2200
    run corral restart --all
    [ "$status" = 1 ]
    [[ $output == *"of kept keys, but has room for "*"raise maxmemory"*"add --force"*"0 of 2 nodes"* ]]
    is 1 grep -c event=ready "${LOGS[0]}"

    seq 501 2200 | sed 's/.*/DEL session:&/' | cli >/dev/null
    eventually store_values page: 3000
    run corral drain "$node"
    [ "$status" = 0 ]
    [[ $output == *"the other nodes are full: they will evict "*" % of the cache"*"has stopped"* ]]
    is 500 info_at 0 kept_keys
}

@test "corral drain --force goes on, and ends with 1 because kept keys were lost" {
    start_cluster 2 --keep 'session:*' --pack no --cluster-handover-rate 64kb --cluster-drain-timeout 1
    eventually store_values session: 600
    run corral drain "127.0.0.1:${PORTS[1]}"
    [ "$status" = 1 ]
    [[ $output == *"cluster-drain-timeout ends it after 1 s"*"is not stopped. To accept this, add --force" ]]
    run corral drain "127.0.0.1:${PORTS[1]}" --force
    echo "$output"
    [ "$status" = 1 ]
    [[ $output == *"has stopped"*" lost "* ]]
}

# restart_as CONSISTENCY WHAT...: writes this value into the configuration, and runs corral restart
restart_as()
{
    echo "consistency $1" >"$BATS_TEST_TMPDIR/conf"
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "${@:2}"
    echo "$output"
    [ "$status" = 0 ]
}

# bats test_tags=extended
@test "corral restart can change consistency to strict and back, also if an earlier change was not finished" {
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    echo "consistency strict" >"${NODE_FILE[0]}"
    start_cluster 3
    eventually is 3 info_at 0 cluster_seats_vouching
    restart_as available --all
    eventually is available info_at 0 cluster_consistency
    restart_as strict "127.0.0.1:${PORTS[1]}"
    restart_as strict --all
    eventually is strict info_at 0 cluster_consistency
}

@test "corral restart ends when a node has its whole share, even if that is now much smaller" {
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    echo "weight 100" >"${NODE_FILE[0]}"
    start_cluster 3
    echo "weight 20" >"${NODE_FILE[0]}"
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[1]}" --timeout 60
    echo "$output"
    [ "$status" = 0 ]
    is 0 info_at 1 cluster_granules_moving
    [ "$(info_at 1 cluster_granules_held)" -le 98 ] # its quota: cluster/PLACEMENT.md
}

@test "corral restart can turn a node into one that only votes, and does not claim that such a node saves keys" {
    NODE_FILE=("$BATS_TEST_TMPDIR/conf")
    echo "weight 100" >"${NODE_FILE[0]}"
    start_cluster 3
    echo "weight 0" >"${NODE_FILE[0]}"
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[1]}" --timeout 60
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *"moving its keys to other nodes ... stopped ..."*" is back: "* ]]
    is 0 info_at 1 cluster_granules_held
    run "$CORRAL_BIN/corral" -p "${PORTS[0]}" restart "127.0.0.1:${PORTS[1]}" --timeout 60
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *":${PORTS[1]}  stopped ..."*" is back: "* ]]
}

# hear TEXT: reads lines from connection 5 until one contains the text
hear()
{
    local line

    while read -r -t 60 line <&5; do
        echo "${line%$'\r'}"
        [[ $line != *$1* ]] || return 0
    done
    return 1
}

@test "CLIENT MAINT_NOTIFICATIONS: when a node stops, its clients learn which node to use next" {
    start_cluster 2
    [[ $(cli CLIENT MAINT_NOTIFICATIONS ON) == *RESP3* ]]
    [[ $(cli -3 CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type nonsense) == *syntax* ]]
    exec 5<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'HELLO 3\r\nCLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip\r\nECHO heard\r\n' >&5
    [[ $(hear heard) == *+OK* ]]
    kill "$PID"
    [[ $(hear 127.0.0.1) == $'>4\n$6\nMOVING\n:'*$'\n:30\n$'*$'\n127.0.0.1:'"${PORTS[1]}" ]]
    printf 'ECHO served\r\n' >&5
    hear served
    exec 5>&-
    wait "$PID"
}

# bats test_tags=extended
@test "clients of four libraries get no errors and no misses while all nodes restart" {
    [ "$SLOW" -lt 8 ] || skip "with the thread sanitizer, the nodes are too slow to answer each other in time"
    PORT=$(free_port) MEMCACHE_PORT=$(free_port) CLUSTER_PORT=$(free_port) CLIENT_PORT=$(free_port) \
        LINK_PORT=$(free_port) LEASE_MS=$LEASE_MS ANSWER_MS=60000 HOLD_MS=60000 \
        timeout 500 "$CORRAL_ROOT/bench/rolling.sh" 400 3>&-
}

@test "corral restart stops no node if one of them runs a version before 0.4.0" {
    local old=$BATS_TEST_TMPDIR/old run_id

    mkdir "$old"
    LC_ALL=C sed -E 's/corral_version:[0-9]\.[0-9]\.[0-9]/corral_version:0.3.0/' "$CORRAL_BIN/corrald" >"$old/corrald"
    chmod +x "$old/corrald"
    start_cluster 2
    CORRAL_BIN=$old start_member 2
    eventually together 3
    run_id=$(info_at 0 run_id)
    PORT=${PORTS[0]} run -1 corral restart --all
    [[ $output == *"127.0.0.1:${PORTS[2]} runs a version before 0.4.0"* ]]
    is "$run_id" info_at 0 run_id
}
