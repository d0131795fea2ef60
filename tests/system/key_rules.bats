#!/usr/bin/env bats
# All nodes of a cluster have the same rules about keys, or say that they differ (cluster/OPERATING.md#rules-about-keys).

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

# has OPTION VALUE I...: these nodes have this value.
has()
{
    local i

    for i in "${@:3}"; do
        is "$1${2:+$'\n'}$2" at "$i" CONFIG GET "$1" || return 1
    done
}

# restart I [options]
restart()
{
    stop_node "${PIDS[$1]}"
    start_member "$@"
    eventually together "${#PIDS[@]}"
}

# warns I OPTION: corral status at this node says that the option differs.
warns()
{
    [[ $("$CORRAL_BIN/corral" -p "${PORTS[$1]}" status) == *$'\n'"warning   $2 differs between this node and 127.0.0.1:"* ]]
}

line_of() # I EVENT
{
    grep -n "event=$2" "${LOGS[$1]}" | tail -n 1 | cut -d: -f1
}

@test "a node that restarts without rules takes those of its cluster before it gets keys" {
    local i

    start_cluster 2
    is OK at 0 CONFIG SET keep 'session:*' herd-protect 'page:* grace 5'
    for i in 0 1; do
        is OK at "$i" CONFIG SET max-age 'shop 10s product:'
    done
    printf 'SET session:%d x\n' {1..100} | redis-cli -p "$PORT" >"$BATS_TEST_TMPDIR/out"
    restart 1 --loglevel verbose
    has keep 'session:*' 1
    has herd-protect 'page:* grace 5' 1
    has max-age 'shop 10s product:' 1
    [ "$(line_of 1 rule_taken)" -lt "$(line_of 1 'placement .* slots_gained=[1-9]')" ]
    eventually is 0 info_at 1 cluster_granules_pulling
    [ $(($(info_at 0 kept_keys) + $(info_at 1 kept_keys))) = 100 ]
    not grep event=rules_differ "${LOGS[@]}"
}

@test "a node that restarts with other rules keeps them, and all nodes say so until CONFIG SET" {
    start_cluster 2 --keep 'a* b*' --herd-protect 'a*; b*'
    is OK at 0 CONFIG SET keep 'a* c*'
    restart 1 --keep 'a* d*' --herd-protect 'a* ;  b*' --standby yes
    eventually warns 0 keep
    eventually warns 1 keep
    eventually warns 1 standby
    not warns 1 herd-protect
    grep -q 'warning event=rules_differ option=keep here="a\* c\*" nodes=1' "${LOGS[0]}"
    has keep 'a* d*' 1
    is OK only_at 1 CONFIG SET keep 'c* a*' # the order of the words does not matter
    eventually not warns 0 keep
    is OK only_at 1 CONFIG SET keep 'e*'
    eventually warns 0 keep
    is OK at 0 CONFIG SET keep 'a* c*' # the value that this node has already
    eventually has keep 'a* c*' 1
    eventually not warns 1 keep
    grep -q 'event=rules_agree option=keep' "${LOGS[1]}"
}

@test "a node takes the rules of the others' files, but no rule that was cleared" {
    start_cluster 1 --keep 'a*' --herd-protect 'page:*'
    is OK at 0 CONFIG SET keep ''
    start_member 1 --keep 'a*' # with the old file
    start_member 2
    eventually together 3
    has herd-protect 'page:*' 1 2
    eventually has keep '' 0 1 2
}

@test "corral protect says where keep cancels the rule" {
    start_node --keep 'session:* page:draft:*'
    for glob in 'user:*' sess; do
        run -0 corral protect "$glob"
        [[ $output != *keep* ]]
    done
    run -0 corral protect 'page:*'
    [[ $output == *'does not apply to page:draft:*'* && $output == *'page:* is protected'* ]]
    for glob in 'session:*' session:1; do
        run -1 corral protect "$glob"
        [[ $output == *'it protects nothing'* && $output != *'is protected'* ]]
    done
    is OK cli CONFIG SET keep db:1
    run -0 corral protect 'user:*'
    [[ $output == *'does not apply in database 1'* ]]
}

@test "no example puts a cache into the database that the manual keeps" {
    cd "$CORRAL_ROOT"
    kept=$(sed -n "s/.*CONFIG SET keep 'db:\([0-9]*\) .*/\1/p" docs/DURABILITY.md)
    run -0 grep -E '("default"|cache_store|Keyv).*redis://' docs/*.md docs/adapters/*.md docs/adapters/*/*.md
    not grep -E "redis://[^ ]*/$kept" <<<"$output"
}
