#!/usr/bin/env bats
# Follows docs/PRODUCTION.md from the Debian package on, and takes its applications through a bad day.
# bats file_tags=extended

setup() { load helper; }

# The nodes and the clients have the time limits of the page.
# bats test_tags=alone
@test "the production recipe serves Django and pymemcache through a stampede, a full cache, a crash and a restore" {
    local apart=(unshare --mount --net --pid --fork --kill-child --mount-proc)

    needs dh
    needs haproxy
    needs promtool
    [ "$(id -u)" = 0 ] || skip "only root can install a package"
    "${apart[@]}" true || skip "there are no namespaces here"
    [ "$CORRAL_BIN" -ef "$CORRAL_ROOT/bin" ] || skip "this variant is not what is installed"
    make -q -C "$CORRAL_ROOT" all || skip "the programs are not up to date: installing would build them first"
    DPKG_DEB_COMPRESSOR_TYPE=none make -C "$CORRAL_ROOT" DEB="$BATS_TEST_TMPDIR/deb" deb
    cd "$BATS_TEST_TMPDIR"
    "${apart[@]}" /usr/bin/python3 -B "$BATS_TEST_DIRNAME/production/recipe.py" "$CORRAL_ROOT/docs/PRODUCTION.md" deb/*.deb 3>&-
}
