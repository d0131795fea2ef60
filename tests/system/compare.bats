#!/usr/bin/env bats
# Tests `make compare` itself; see tests/compare/README.md.

setup() { load helper; }

compare() { "$CORRAL_ROOT/tests/compare/compare" "$@" 3>&-; }

@test "make compare counts alike in all forms, and fails for the right counts" {
    PYTHONPATH=$CORRAL_ROOT/tests:$CORRAL_ROOT/tests/compare python3 -B -m unittest test_compare 3>&-
}

@test "make compare refuses an unknown row, and a directory without a build" {
    run compare --only queue,nothing
    [[ $status = 2 && $output = *"no row matches 'nothing'"* ]]
    run compare --before "$BATS_TEST_TMPDIR"
    [[ $status = 2 && $output = *"there is no corrald in"* ]]
}

# bats test_tags=extended
@test "make compare passes a row against the same build" {
    needs redis-server
    compare --only sessions/pipeline --before "$CORRAL_BIN"
}

# bats test_tags=extended
@test "a joint node that borrowed queues have filled still accepts writes" {
    needs redis-server
    compare --only queue/script
}
