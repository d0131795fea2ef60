#!/usr/bin/env bats
# Three nodes behave like one, however a library wraps its requests.

setup() { load helper; }

@test "every command has the same reply at one node and at three, in every form" {
    wait_for_nodes
    python3 -B "$BATS_TEST_DIRNAME/forms/every_command.py" 3>&-
}

@test "the model of snapshots holds, and finds planted mistakes" {
    python3 -B "$BATS_TEST_DIRNAME/forms/snapshot_model.py"
}

# bats test_tags=extended
@test "the model of locks during faults holds, and finds planted mistakes" {
    python3 -B "$BATS_TEST_DIRNAME/forms/locks_model.py"
}

@test "the model of the recovery of locked writes holds, and finds planted mistakes" {
    python3 -B "$BATS_TEST_DIRNAME/forms/recovery_model.py"
}

# bats test_tags=extended
@test "the model of reads without locks holds, and finds planted mistakes" {
    python3 -B "$BATS_TEST_DIRNAME/forms/quiet_reads_model.py"
}

# bats test_tags=extended
@test "the model of redirected invalidations holds, and finds planted mistakes" {
    python3 -B "$BATS_TEST_DIRNAME/forms/redirect_model.py"
}
