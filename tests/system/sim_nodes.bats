#!/usr/bin/env bats
# Real nodes in a simulated world: the scenarios and the fixed seeds of tests/sim_nodes. `make sim-nodes` plays new seeds.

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

# scenarios QUARTER: with a sanitizer, each gets only one schedule.
scenarios()
{
    local few=()

    [ "$SLOW" = 1 ] || few=(--seeds 1)
    play --scenario all --part "$1/4" "${few[@]}"
}

# fixed_seeds QUARTER: with a sanitizer, plays fewer of them.
fixed_seeds()
{
    play --seeds fixed --part "$1/$((4 * SLOW))" || {
        echo "The seeds are listed in tests/sim_nodes/fixed_seeds.txt"
        return 1
    }
}

@test "the judges find planted mistakes, and report nothing else" {
    python3 -B "$CORRAL_ROOT/tests/sim_nodes/test_judges.py"
}

# bats test_tags=long
@test "a sample of the scenarios holds" {
    play --scenario sample --seeds 1
}

# bats test_tags=long
@test "a sample of the fixed seeds holds" {
    play --seeds fixed --part 7/15 # these have short plans
}

# bats test_tags=computes,extended
@test "a seed gives the same run each time, and another seed gives another one" {
    play --seed 1 --seeds 2 >"$BATS_TEST_TMPDIR/first" || true # here it does not matter whether they hold
    play --seed 1 --seeds 2 >"$BATS_TEST_TMPDIR/second" || true
    diff "$BATS_TEST_TMPDIR/first" "$BATS_TEST_TMPDIR/second"
    [ "$(grep -o 'hash [0-9a-f]*$' "$BATS_TEST_TMPDIR/first" | sort -u | wc -l)" = 2 ]
}

# bats test_tags=computes,extended
@test "the first quarter of the scenarios holds" {
    scenarios 1
}

# bats test_tags=computes,extended
@test "the second quarter of the scenarios holds" {
    scenarios 2
}

# bats test_tags=computes,extended
@test "the third quarter of the scenarios holds" {
    scenarios 3
}

# bats test_tags=computes,extended
@test "the last quarter of the scenarios holds" {
    scenarios 4
}

# bats test_tags=computes,extended
@test "the first quarter of the fixed seeds holds" {
    fixed_seeds 1
}

# bats test_tags=computes,extended
@test "the second quarter of the fixed seeds holds" {
    fixed_seeds 2
}

# bats test_tags=computes,extended
@test "the third quarter of the fixed seeds holds" {
    fixed_seeds 3
}

# bats test_tags=computes,extended
@test "the last quarter of the fixed seeds holds" {
    fixed_seeds 4
}
