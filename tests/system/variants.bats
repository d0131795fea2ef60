#!/usr/bin/env bats
# Variants of the build that use another compiler than ./configure has chosen, or fewer libraries.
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

@test "a node can be built without the optional libraries, and says which one is missing" {
    [ "$CORRAL_BIN" = "$CORRAL_ROOT/bin" ] || skip "this variant has other objects"
    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    make -q -C "$CORRAL_ROOT" all || skip "the programs are not up to date"
    CORRAL_BIN=$BATS_TEST_TMPDIR
    make -C "$CORRAL_ROOT" LUA_LIBS= ZSTD_LIBS= MICROHTTPD_LIBS= OPENSSL_LIBS= LIB="$CORRAL_BIN/minimal.a" BIN="$CORRAL_BIN" \
        "$CORRAL_BIN/corrald" "$CORRAL_BIN/corral"
    start_node
    is OK cli SET k v
    is PONG corral ping
    cli EVAL 'return 1' 0 | grep lua-bitop-dev
    refused --pack yes
    [[ $output == *libzstd-dev* ]]
    cp "$BATS_TEST_DIRNAME/journal/files/compressed.corral" "$BATS_TEST_TMPDIR/journal.corral"
    cp "$BATS_TEST_DIRNAME/restart/items.version3" "$BATS_TEST_TMPDIR/items"
    for option in --appendonly=yes --save-file=items; do
        refused --port "$(free_port)" --memcache-port 0 --dir "$BATS_TEST_TMPDIR" --keep '*' "$option"
        [[ $status = 1 && $output == *"it is compressed, and this program was built without zstd"* ]]
        cmp "$BATS_TEST_DIRNAME/restart/items.version3" "$BATS_TEST_TMPDIR/items"
        [ "$option" != --appendonly=yes ] || rm "$BATS_TEST_TMPDIR/journal.corral"
    done
    refused --http-port "$(free_port)"
    [[ $output == *libmicrohttpd-dev* ]]
}
