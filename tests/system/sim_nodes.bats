#!/usr/bin/env bats
# Real nodes in a simulated world: the scenarios and some fixed seeds of tests/sim_nodes. `make sim-nodes` plays new seeds.
# The tag `long` lets these tests run side by side.

setup()
{
    load helper
    needs python3
    [ "${VARIANT:-}" != tsan ] || skip "only one thread of a simulated node runs at a time"
}

play()
{
    "$CORRAL_ROOT/tests/sim_nodes/play" --programs "$CORRAL_ROOT/${OBJ:-obj}/sim_nodes" --logs "$BATS_TEST_TMPDIR" \
        --lanes 1 --no-shorten "$@" 3>&-
}

# seeds_from FIRST: plays six seeds, or fewer with a sanitizer.
seeds_from()
{
    play --seed "$1" --seeds $((6 / SLOW))
}

@test "the judges find planted mistakes, and report nothing else" {
    python3 -B "$CORRAL_ROOT/tests/sim_nodes/test_judges.py"
}

# bats test_tags=long
@test "all scenarios hold" {
    play --scenario all --seeds $((3 / SLOW)) --lanes 2
}

@test "a seed gives the same run each time, and another seed gives another one" {
    play --seed 1 --seeds 2 >"$BATS_TEST_TMPDIR/first" || true # a later test reports a failure
    play --seed 1 --seeds 2 >"$BATS_TEST_TMPDIR/second" || true
    diff "$BATS_TEST_TMPDIR/first" "$BATS_TEST_TMPDIR/second"
    [ "$(grep -o 'hash [0-9a-f]*$' "$BATS_TEST_TMPDIR/first" | sort -u | wc -l)" = 2 ]
}

# bats test_tags=long
@test "the seeds from 1 on hold" {
    seeds_from 1
}

# bats test_tags=long
@test "the seeds from 11 on hold" {
    seeds_from 11
}

# bats test_tags=long
@test "the seeds from 21 on hold" {
    seeds_from 21
}

# bats test_tags=long
@test "the seeds from 31 on hold" {
    seeds_from 31
}
