#!/usr/bin/env bats
# One seed of the backup drill (tests/drill/README.md).
# bats file_tags=extended

setup() { load helper; }

# bats test_tags=long
@test "the backup of a full and busy cluster is restored into one node and into five" {
    CORRAL_BIN=$CORRAL_BIN "$CORRAL_ROOT/tests/drill/drill" 22
}
