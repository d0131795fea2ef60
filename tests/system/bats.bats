#!/usr/bin/env bats
# tests/bats plays all these files, so it must report a test that fails.

setup() { load helper; }

@test "tests/bats names the tests that fail, and the commands at which they failed" {
    # The sample says `case`, because `@test` here would be a test of this file.
    sed 's/^case /@test /' >"$BATS_TEST_TMPDIR/sample.bats" <<'END'
setup() { x=1; }
teardown() { [ "$x" != 3 ]; }

inner()
{
    echo heard
    [ "$x" = 2 ]
    echo never
}

case "passes" { [ "$x" = 1 ] && ! inner; x=2; }
case "fails in a function" {
    x=0
    inner
}
case "fails in teardown" { x=3; }
case "is skipped" { skip "no reason"; }
case "ends too early" { exit 0; }
case "wants another exit code" { run -2 bash -c 'exit 4'; }
case "sees what a command says" {
    run bash -c 'echo one; echo two >&2; exit 3'
    [ "$status" = 3 ] && [ "${lines[1]}" = two ] && [ "$output" = $'one\ntwo' ]
}
END
    run -1 "$CORRAL_ROOT/tests/bats" "$BATS_TEST_TMPDIR/sample.bats"
    diff <(sed "s/ in [0-9]*ms//; s|$BATS_TEST_TMPDIR/||" <<<"$output") - <<'END'
1..7
ok 1 passes
not ok 2 fails in a function
# sample.bats:7:    [ "$x" = 2 ]
# sample.bats:14:    inner
# exit code 1
# heard
not ok 3 fails in teardown
# teardown failed
ok 4 is skipped # skip no reason
not ok 5 ends too early
not ok 6 wants another exit code
# sample.bats:19:@test "wants another exit code" { run -2 bash -c 'exit 4'; }
# exit code 1
# exit code 4 instead of 2: bash -c exit 4
ok 7 sees what a command says
END
    run -0 "$CORRAL_ROOT/tests/bats" -f '^(passes|is skipped)$' "$BATS_TEST_TMPDIR/sample.bats"
    [ "${lines[0]}" = 1..2 ]
}

@test "with MISSING_FAILS, tests/run fails if a test is skipped because its program is missing" {
    cd "$BATS_TEST_TMPDIR"
    mkdir tests
    cp "$CORRAL_ROOT"/tests/{run,bats} tests
    printf '@test "%s" { %s; }\n' passes true "is skipped" 'skip "only root can do that"' >tests/other.bats
    printf '@test "%s" { %s; }\n' passes true "is skipped" 'skip "promtool is not installed"' >tests/missing.bats
    export OBJ=obj ONLY=
    MISSING_FAILS= tests/run tests/missing.bats
    MISSING_FAILS=yes tests/run tests/other.bats
    run -1 env MISSING_FAILS=yes tests/run tests/missing.bats
    [[ $output == *"promtool is not installed"* ]]
}

# Makes a tree with the runner, and a sample with two basic tests and two extended ones, of which one fails.
sample_suite()
{
    cd "$BATS_TEST_TMPDIR"
    mkdir tests
    cp "$CORRAL_ROOT"/tests/{run,bats} tests
    printf '%s\n' '@test "first" { touch litter; }' '# bats test_tags=long,extended' '@test "second" { true; }' \
        '@test "third" { [ ! -e litter ]; }' '# bats file_tags=extended' '' '@test "fourth" { false; }' >tests/sample.bats
    export OBJ=obj ONLY="" VARIANT=release
}

@test "each test is either basic or extended, and leaves no file in the tree" {
    sample_suite
    run -0 env SUITE=basic tests/run tests/sample.bats
    [ "${lines[-1]}" = "2 passed, 0 failed" ]
    run -1 env SUITE=extended tests/run tests/sample.bats
    [ "${lines[-1]}" = "1 passed, 1 failed" ]
    [ ! -e litter ]
}

@test "tests/run shows its progress, and ends with the failures and the counts" {
    sample_suite
    run -1 env LANES=1 tests/run tests/sample.bats
    [[ ${lines[0]} == '[  2/2 '*'] FAIL sample.bats'* ]]
    [[ $output == *$'\nFailures:\nFAIL sample.bats\n     fourth\n'*$'make test ONLY=sample.bats\n\n3 passed, 1 failed' ]]
}
