#!/usr/bin/env bats
# Tests the parts of bench/apps that need no framework.

setup()
{
    load helper
    needs python3
}

@test "bench-apps: the judge notices each kind of harm, and the sites follow the manual's recipes" {
    python3 -B "$BATS_TEST_DIRNAME/apps/test_judge.py"
}

@test "bench-apps: words choose the rows, and an unknown one is an error" {
    is rails/burst "$CORRAL_ROOT/bench/apps/run" --list rails/bu
    run "$CORRAL_ROOT/bench/apps/run" rails hanami
    [ "$status" -eq 2 ]
    [[ $output == *"no row has 'hanami' in its name"* ]]
}
