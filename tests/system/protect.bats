#!/usr/bin/env bats
# `corral protect` lists, tunes and removes rules.

setup()
{
    load helper
    wait_for_nodes
}
teardown() { stop_all; }

rules() { cli CONFIG GET herd-protect | tail -n 1; }

# start_with_file RULES [OPTION...]
start_with_file()
{
    NODE_FILE=("$BATS_TEST_TMPDIR/corral.conf")
    echo "herd-protect '$1'" >"${NODE_FILE[0]}"
    start_node "${@:2}"
}

@test "a change touches only the named rule and settings, and survives a restart" {
    start_with_file 'a:* park 100 grace 5; no; --list; b:*'
    corral protect 'a:*' --park 1.5s --fetches=auto --deletes soft
    is 'a:* grace 5 park 1500 deletes soft fetches auto; no; --list; b:*' rules
    is '--list is removed from the rules at 1 of 1 node, also after a restart' corral protect --remove -- --list
    corral protect --reset --lease 2s 'a:*'
    run -0 corral protect 'b:hot:*' --early off
    [[ $output == *'never used, because b:* comes before it'* ]]
    corral protect 'b:hot:*' --first
    for wrong in '--remove c' '--remove' '--park 1s' 'c --park 100' 'c --lease 30d' '--list c' '--remove b:* --first' --lsit; do
        read -ra words <<<"$wrong"
        run -1 corral protect "${words[@]}"
    done
    stop_node
    start_node
    is 'b:hot:* early off; a:* lease 2000; no; b:*' rules
}

@test "the timeout of the clients sets the wait" {
    start_with_file 'a:* park 100'
    run -0 corral protect 'a:*' --client-timeout 500ms --reload off
    [ "${lines[0]}" = 'Readers wait for up to 400 ms' ]
    run -1 corral protect 'a:*' --client-timeout 1s --park 1s
    run -1 corral protect 'a:*' --client-timeout 1
    is 'a:* park 400 reload off' rules
}

@test "the command says if a removed rule will return" {
    start_with_file 'a:*' --herd-protect 'b:*'
    run -0 corral protect --remove 'b:*'
    [[ $output == *'has --herd-protect on its command line'* && $output != *'also after a restart'* ]]
    rm "${NODE_FILE[0]}"
    run -0 corral protect --remove 'a:*'
    [[ $output == *'will not survive a restart'*"herd-protect ''"* && $output != *'also after a restart'* ]]
    corral protect | grep '^There are no rules'
}

@test "the list warns of rules that do nothing, but not of one whose keys always hit" {
    start_node --keep 'session:* db:2' --herd-protect $'hit:*; hit:1:*; missed:*; page:*; session:*; job:*; typo\e:*'
    is OK cli MSET hit:1 a :1:page:7 b session:1 c
    is OK cli -n 1 SET hit:2 a
    is OK cli -n 2 SET job:1 a
    cli GET missed:1
    run -0 corral protect --list
    grep -E '^ +2 +0 +0 +0 +0 +0  hit:\*$' <<<"$output"
    grep -E '^ +0 +1 +1 +0 +0 +0  missed:\*$' <<<"$output"
    [[ $output != *'warning   hit:*:'* && $output != *'warning   missed'* ]]
    [[ $output == *'hit:1:*: the rule is never used'* ]]
    [[ $output == *'page:*: the rule matches nothing, but there is a key ":1:page:7"'* ]]
    [[ $output == *'session:*: the option keep cancels'* && $output == *'job:*: the option keep cancels'* ]]
    [[ $output == *'typo\x1b:*: the rule matches nothing'* && $output != *$'\e'* ]]
}

@test "the list warns of a rule that refuses many values and avoids few queries" {
    start_node --herd-protect 'raced:* park 0; calm:* park 0' --lease-max-ms 600000
    for i in {1..12}; do
        printf '%s\n' "GET raced:$i" "DEL raced:$i" "SET raced:$i old" "GET calm:$i" "SET calm:$i new"
    done | cli >/dev/null
    run -0 corral protect --list
    [[ $output == *'raced:*: the rule adds queries: it has refused 12 values'* && $output != *'calm:*: the rule adds'* ]]
}

@test "the list adds up all nodes, and warns of readers that time out at any of them" {
    needs python3
    start_cluster 3 --threads 1 --lease-max-ms 600000
    corral protect 'page:*' --park 10m --lease 10m
    python3 "$BATS_TEST_DIRNAME/tool/impatient_readers.py" "$MC_PORT" "${PORTS[@]}"
    run -0 corral protect
    grep -E '^ +1 +[0-9]+ +[0-9]+ +1 +0 +7  page:\* park 600000 lease 600000$' <<<"$output"
    [[ $output == *'7 of 8 waiting readers have disconnected, probably after a timeout'* ]]
    corral status | grep -F "Name their timeout: corral protect --client-timeout <time> 'page:*'"

    is OK redis-cli -p "${CLIENT_PORTS[1]}" CONFIG SET herd-protect 'page:*; b:*' # at this port, only for one node
    corral protect | grep -F 'b:*: only 1 of 3 nodes have the rule'
    corral protect --remove 'page:*' | grep -Fx 'page:* is removed from the rules at 3 of 3 nodes, also after a restart'
    for i in 0 1 2; do
        is $'herd-protect\nb:*' at "$i" CONFIG GET herd-protect
    done
    kill -KILL "${PIDS[2]}"
    eventually is 1 info cluster_members_dead
    run -1 corral protect --remove 'b:*'
    [[ $output == *"127.0.0.1:${PORTS[2]} is down, and may return with its old rules"* ]]
}

@test "with fixed addresses, a pool may store a value while another machine's load is stale" {
    needs python3
    start_cluster 3 --threads 1
    corral protect 'any:*' --park 0 --lease 10s --pool large
    corral protect 'fixed:*' --park 0 --lease 10s --pool large --addresses fixed
    python3 -B "$BATS_TEST_DIRNAME/herds/addresses.py" "${PORTS[@]}"
}
