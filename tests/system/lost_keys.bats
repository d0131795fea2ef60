#!/usr/bin/env bats
# Lost kept keys are set aside and reported. Bad disks are in tests/sim_nodes/scenarios/aside_*.py.

KEEP=(--keep 'kept:* db:3' --standby kept)

setup()
{
    load helper
    wait_for_nodes
}

teardown() { stop_all; }

begin()
{
    local i

    start_cluster 3 "${KEEP[@]}"
    seq 300 | sed 's/.*/SET kept:& value EX 1000\nSET cache:& value/' | cli --pipe | grep -q 'errors: 0'
    seq 300 | sed 's/.*/RPUSH queue:& a b/' | cli -n 3 --pipe | grep -q 'errors: 0'
    for i in 0 1 2; do
        eventually is yes info_at "$i" kept_protected
    done
}

# bats test_tags=extended
@test "the printed command restores the keys and the replica of a node whose voters have forgotten it" {
    local directory=$BATS_TEST_TMPDIR/state.0.aside copies command key i

    begin
    copies=$(info_at 0 kept_keys)
    kill -KILL "${PIDS[1]}" "${PIDS[2]}"
    for i in 1 2; do
        ended "${PIDS[i]}" || true
        rm "$BATS_TEST_TMPDIR/state.$i.votes"
        start_member "$i" "${KEEP[@]}"
    done
    use 0
    eventually together 3
    eventually is "$copies" info_at 0 kept_keys_set_aside
    is 0 at 0 EXISTS kept:{1..300}
    for key in kept:{1..10}; do
        [[ $(corral why "$key") == lost* ]]
    done
    is 700 stat -c %a "$directory"
    [ "$(stat -c %a "$directory"/* | sort -u)" = 600 ]

    use 1
    corral status
    command=$(corral status | sed -n "s/.*on the node's machine: //p")
    run env PATH="$CORRAL_BIN:$PATH" sh -c "$command"
    [ "$status" = 0 ]
    [ $(($(at 0 EXISTS kept:{1..300}) + $(at 0 -n 3 EXISTS queue:{1..300}))) = "$copies" ]
    is 0 at 0 EXISTS cache:{1..300}
    key=$(at 0 RANDOMKEY)
    [[ $(at 0 TTL "$key") == 9?? ]]
    is OK at 0 SET "$key" newer
    not corral restore "$directory"
    is newer at 0 GET "$key"

    not corral losses
    corral losses --clear
    corral losses
    is "$copies" info_at 0 kept_keys_lost
    eventually not corral restore --check "$directory"
    corral restore --check "$directory"/*.cleared
}

# bats test_tags=extended
@test "the keys that the joint node has borrowed from a dead node can be restored" {
    local joint home n=0

    start_cluster 3 --keep 'db:3'
    joint=$(holder_of '{06S}')
    home=$(((joint + 1) % 3))
    while [ "$(holder_of "{$n}")" != "$home" ]; do n=$((n + 1)); done
    is 1 at "$joint" -n 3 EVAL "redis.call('RPUSH', KEYS[1], string.rep('x', 100000), 'job')
        return redis.call('EXPIRE', KEYS[1], 1000)" 2 "{$n}" '{06S}'
    kill -KILL "${PIDS[home]}"
    eventually is 1 info_at "$joint" kept_keys_set_aside
    eventually together 2 "$joint" $(((joint + 2) % 3))
    use "$joint"
    corral restore "$BATS_TEST_TMPDIR/state.$joint.aside"
    is job at "$joint" -n 3 LINDEX "{$n}" 1
    [[ $(at "$joint" -n 3 TTL "{$n}") == 9?? ]]
}

@test "a first start, a failover and a planned stop report no loss" {
    begin
    freeze "${PIDS[2]}"
    eventually together 2 0 1
    kill -CONT "${PIDS[2]}"
    eventually grep -q leftovers_dropped "${LOGS[2]}"
    eventually together 3
    corral losses
    stop_node "${PIDS[1]}"
    is 300 at 0 EXISTS kept:{1..300}
    not grep -E 'event=kept_(keys|slots)_' "${LOGS[@]}"
    not compgen -G "$BATS_TEST_TMPDIR/*.aside"
}

@test "own keys are listed and restored before replicas" {
    local directory=$BATS_TEST_TMPDIR/state.0.aside file

    mkdir "$directory"
    start_node --dir "$BATS_TEST_TMPDIR" --keep '*'
    for file in 1-own 2-own 3-replica; do
        is OK cli SET key "$file"
        is OK cli SAVE
        mv "$BATS_TEST_TMPDIR/backup.corral" "$directory/$file.corral"
    done
    is 1 cli DEL key
    not corral restore "$directory"
    is 2-own cli GET key
    corral restore "$directory" --replace --kind=replica
    is 3-replica cli GET key
    corral restore "$directory" --replace
    is 2-own cli GET key
    not corral restore "$directory" --replace --kind=wrong

    cp -r "$directory" "$BATS_TEST_TMPDIR/state.1.aside"
    start_cluster 2 "${KEEP[@]}"
    [ "$(corral losses | sed -n 's/.*--kind=//p' | xargs)" = 'own own replica replica' ]
}
