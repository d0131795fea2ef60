#!/usr/bin/env bats
# tests/run chooses tests, counts their results, and ends those that hang.

# Each test has a tree of its own with the runner.
setup()
{
    load helper
    mkdir tests
    cp "$CORRAL_ROOT/tests/run" "$CORRAL_ROOT/tests/system/helper.bash" tests
    export OBJ=obj ONLY="" VARIANT=release
}

teardown() { stop_all; }

# sample LINE...: writes tests/sample.bats.
sample() { printf '%s\n' 'setup() { load helper; }' "$@" >tests/sample.bats; }

@test "a failure names its lines in the test's file, and shows the output" {
    sample 'inner() {' 'is 1 echo 2' 'true' '}' '@test "in a function" {' 'inner' 'true' '}' \
        '@test "in the test" {' 'run echo heard' '[[ $output == other ]]' 'true' '}'
    run -1 tests/run tests/sample.bats
    [[ $output == *"inner' in file tests/sample.bats, line 3,"*"tests/sample.bats, line 7)"*"wanted: 1"* ]]
    [[ $output == *"tests/sample.bats, line 12)"*"# heard"* ]]
}

@test "with MISSING_FAILS, a test fails if it is skipped because its program is missing" {
    sample '@test "passes" { true; }' '@test "is skipped" { skip "only root can do that"; }'
    MISSING_FAILS=yes tests/run tests/sample.bats
    sample '@test "passes" { true; }' '@test "is skipped" { needs no-such-program; }'
    MISSING_FAILS= tests/run tests/sample.bats
    run -1 env MISSING_FAILS=yes tests/run tests/sample.bats
    [[ $output == *"no-such-program is not installed"* ]]
}

two_suites()
{
    sample '@test "first" { touch litter; }' '# bats test_tags=long,extended' '@test "second" { true; }' \
        '@test "third" { [ ! -e litter ]; }' '# bats file_tags=extended' '' '@test "fourth" { false; }'
}

@test "each test is either basic or extended, and leaves no file in the tree" {
    two_suites
    run -0 env SUITE=basic tests/run tests/sample.bats
    [ "${lines[-1]}" = "2 passed, 0 failed" ]
    run -1 env SUITE=extended tests/run tests/sample.bats
    [ "${lines[-1]}" = "1 passed, 1 failed" ]
    [ ! -e litter ]
}

@test "the runner shows its progress, and ends with the failures and the counts" {
    two_suites
    run -1 env LANES=1 tests/run tests/sample.bats
    [[ ${lines[0]} == '[  2/2 '*'] FAIL sample.bats'* ]]
    [[ $output == *$'\nFailures:\nFAIL sample.bats\n     fourth\n'*$'make test ONLY=sample.bats\n\n3 passed, 1 failed' ]]
}

has_ended() { [[ $(ps -o stat= -p "$1") != [^Z]* ]]; }

@test "when the runner is stopped, a waiting test runs its teardown, and its processes end" {
    local node stray

    sample 'teardown() { stop_all; touch "$MARKS/torn_down"; }' '@test "hangs" {' 'start_node' 'freeze "$PID"' \
        'sleep 600 3>&- &' 'echo "$PID $!" >"$MARKS/pids"' 'eventually false' '}'
    MARKS=$PWD tests/run tests/sample.bats 3>&- &
    STARTED+=($!)
    eventually [ -s pids ]
    read -r node stray <pids
    kill -TERM "${STARTED[0]}"
    ended "${STARTED[0]}" || [ $? = 130 ]
    [ -e torn_down ]
    eventually has_ended "$node"
    eventually has_ended "$stray"
}

@test "a later test gets no port on which a connection of a stopped node lingers" {
    start_node
    memcache version # the node closes first, so the connection lingers on its side
    stop_node
    rm "$BATS_FILE_TMPDIR/ports.$FIRST_PORT"
    find_lingering_ports
    [[ " $(free_port) $(free_port) " != *" $MC_PORT "* ]]
}
