#!/usr/bin/env bats
# Short runs of tests/chaos: clients check their replies while nodes and network fail. `make chaos` runs longer.

setup()
{
    load helper
    needs python3
    chaos=$CORRAL_ROOT/tests/chaos
    programs=$CORRAL_ROOT/${OBJ:-obj}
}

# weather SECONDS [-- OPTION...]: plays the faults from standard input
weather()
{
    awk -v slow="$SLOW" '{ $1 *= slow; $2 *= slow; print }' >"$BATS_TEST_TMPDIR/schedule"
    run "$chaos/chaos" --binary "$CORRAL_BIN/corrald" --players "$programs/tests/chaos/clients" --folder "$BATS_TEST_TMPDIR/chaos" \
        --schedule "$BATS_TEST_TMPDIR/schedule" --seconds $(($1 * SLOW)) "${@:2}" 3>&-
    echo "$output"
    [ "$status" != 77 ] || skip "$output"
}

# bats test_tags=extended
@test "the judge finds planted bugs, and reports nothing else" {
    REPLAY_JUDGE=$programs/tests/chaos/replay_judge python3 "$chaos/test_history.py"
    for subject in job counter tracking scan; do
        python3 -B "$chaos/test_${subject}_history.py"
    done
}

# The nodes are paused for longer than their leases last, while requests wait in their sockets.
# bats test_tags=extended
@test "strict: no client reads an old value while nodes are cut off, paused, killed, drained and added" {
    weather 10 --clients 40 --busy 1 -- --cluster-lease-ms $((1000 * SLOW)) <<'END'
0.5  1.3  pause 1
1.2  1.3  pause 2
2.9  1.3  pause 3
3.0  1.5  cut 1,2 3,4,5
4.6  1.3  pause 4
5.3  1.3  pause 5
6.0  1.0  drain 3
6.3  0.5  kill 3
6.7  1.5  kill 2
7.0  1.5  join 6
8.0  1.5  deaf 1 4
END
    [ "$status" = 0 ]
}

# On a slow machine, it takes longer until two clients use the same key.
# bats test_tags=extended
@test "available: both sides of a partition serve keys, and the judge reports the old values" {
    for seconds in 6 30 120; do
        weather "$seconds" -- --consistency available <<<"0.5 $((seconds - 1)) cut 1,2 3,4,5"
        [ "$status" = 0 ] || break
    done
    [ "$status" = 1 ]
    grep -q ' [1-9][0-9]* violations' <<<"$output"
}

# Replies arrive after they have become invalid, and nodes with copies do not receive that a key changes.
# bats test_tags=extended
@test "strict: copies of hot keys are never old, even if their node is cut off" {
    weather 8 --clients 4 --busy 1 <<'EOF'
0.5  0.5  deaf 1 2,3,4,5
1.2  0.5  deaf 2 1,3,4,5
1.9  0.5  deaf 3 1,2,4,5
2.6  0.5  deaf 4 1,2,3,5
3.3  0.5  deaf 5 1,2,3,4
4.0  0.4  pause 1
4.6  0.4  pause 2
5.2  0.4  pause 3
5.8  0.5  cut 4 1,2,3,5
6.5  0.5  cut 5 1,2,3,4
EOF
    [ "$status" = 0 ]
}

# bats test_tags=long,extended
@test "strict: pipelines, counters, tracking and scans stay right while the cluster shrinks to one node and grows again" {
    weather 1 --nodes 3 --seed 2 --clients 4 --eager 0 --busy 0 --readers 0 -- --cluster-lease-ms $((2000 * SLOW)) \
        --cluster-drain-timeout $((20 * SLOW)) <<'END'
0.5  0.2  shrink 1 1,1
0.5  4.5  calm
END
    [ "$status" = 0 ]
    grep -q '^counters: [1-9][0-9]* COUNT ok' <<<"$output"
    grep -q '^tracking: .* [1-9][0-9]* READ ok' <<<"$output"
    grep -q '^scans: [1-9][0-9]* were complete' <<<"$output"
}
