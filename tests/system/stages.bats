#!/usr/bin/env bats
# What a request comes to while clients are paused, keys are on other nodes or at an origin, and somebody
# monitors: tests/system/stages/README.md. One cluster and one node alone play all scenes.

setup()
{
    load helper
    needs python3
}

teardown() { stop_all; }

# bats test_tags=extended
@test "the stages of a request, in every mode and dialect" {
    local alone origin members=() i

    start_node --max-item-size 64kb
    alone=$PORT,$MC_PORT,
    PORT='' MC_PORT=''
    # Else the nodes' key would follow from the password, which scenes set.
    (umask 077 && "$CORRAL_BIN/corral" keygen >"$BATS_TEST_TMPDIR/secret")
    start_cluster 3 --cluster-drain-timeout 0 --max-item-size 64kb --cluster-secret-file "$BATS_TEST_TMPDIR/secret" \
        --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --cluster-transactions split
    origin=$(free_port)
    for i in 0 1 2; do
        members+=("${PORTS[i]},${MC_PORTS[i]},${CLIENT_PORTS[i]}")
    done
    cd "$BATS_TEST_DIRNAME/stages"
    set -- scenes.txt "$origin" "$alone" "${members[@]}"
    if [ -n "${CORRAL_RECORD:-}" ]; then
        python3 -B scenes.py --record "$@" >"$CORRAL_RECORD" 3>&-
        skip "recorded"
    fi
    CORRAL_ROOT=$CORRAL_ROOT python3 -B scenes.py "$@" 3>&-
}

# A node joins when waits.py asks for it.
@test "whatever a request waits for, and however that ends, the client's next request gets its own reply" {
    local joined=$BATS_TEST_TMPDIR/joined played=$BATS_TEST_TMPDIR/played members=() options origin i pid

    wait_for_nodes
    origin=$(free_port)
    options=(--lease-min-ms 600000 --lease-max-ms 900000
        --origin "[ow]* redis://127.0.0.1:$origin write through timeout 60000")
    start_cluster 3 "${options[@]}"
    for i in 0 1 2; do
        members+=("${PORTS[i]},${MC_PORTS[i]},${CLIENT_PORTS[i]}")
    done
    python3 -B "$BATS_TEST_DIRNAME/stages/waits.py" "$origin" "$joined" "${members[@]}" >"$played" 2>&1 3>&- &
    pid=$!
    STARTED+=("$pid")
    until_it_joins()
    {
        gone "$pid" || grep -q joins "$played"
    }
    eventually until_it_joins
    ! gone "$pid" || { cat "$played"; false; }
    start_member 3 "${options[@]}"
    eventually together 4
    touch "$joined"
    wait "$pid" || { cat "$played"; false; }
}

@test "random pipelines get the same replies from a cluster as from one node" {
    local alone members=() i

    wait_for_nodes
    start_node --max-item-size 64kb
    alone=$PORT,$MC_PORT
    PORT='' MC_PORT=''
    start_cluster 3 --max-item-size 64kb --cluster-link-buffer 64kb
    for i in 0 1 2; do
        members+=("${PORTS[i]},${MC_PORTS[i]}")
    done
    python3 -B "$BATS_TEST_DIRNAME/stages/same_replies.py" "${SEED:-1}" "${ROUNDS:-20}" "$alone" "${members[@]}" 3>&-
}
