#!/usr/bin/env bats
# Variants of the build that use another compiler than ./configure has chosen.
# bats file_tags=extended

setup() { load helper; }
teardown() { stop_all; }

@test "make fuzz and make tsan give their compiler only options that it knows" {
    local variant to

    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    needs make
    needs clang
    for variant in fuzz tsan; do
        to=$BATS_TEST_TMPDIR/$variant
        make -C "$CORRAL_ROOT" VARIANT="$variant" "OBJ_$variant=$to" "$to/server/base/moderation.o"
        [ -s "$to/server/base/moderation.o" ]
    done
}
