#!/usr/bin/env bats
# Variants of the build that use another compiler than ./configure has chosen.
# bats file_tags=extended

setup() { load helper; }
teardown() { stop_all; }

@test "make fuzz gives its compiler only options that it knows" {
    local to=$BATS_TEST_TMPDIR/fuzz

    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    needs make
    needs clang-22
    make -C "$CORRAL_ROOT" VARIANT=fuzz "OBJ_fuzz=$to" "$to/server/base/moderation.o"
    [ -s "$to/server/base/moderation.o" ]
}
