#!/usr/bin/env bats
# The Debian package, installations from a clone and from the tarball, and what the build promises.
# bats file_tags=extended

setup() { load helper; }
teardown() { stop_all; }

# Runs a command in a copy of this machine with its own network. All changes are lost afterwards.
in_a_copy()
{
    mkdir -p "$BATS_TEST_TMPDIR/copy"
    # shellcheck disable=SC2016
    unshare --mount --net --pid --fork --kill-child bash -c '
        set -e
        copy=$1
        shift
        mount -t tmpfs none "$copy"
        mkdir "$copy/changes" "$copy/work" "$copy/root"
        mount -t overlay overlay -o "lowerdir=/,upperdir=$copy/changes,workdir=$copy/work" "$copy/root"
        mount -t proc proc "$copy/root/proc"
        mount --rbind /dev "$copy/root/dev"
        mount -t tmpfs none "$copy/root/run"
        ip link set lo up
        exec chroot "$copy/root" "$@"' - "$BATS_TEST_TMPDIR/copy" "$@" 3>&-
}

built()
{
    [ "$CORRAL_BIN" = "$CORRAL_ROOT/bin" ] || skip "this variant is not what is installed"
    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    make -q -C "$CORRAL_ROOT" all || skip "the programs are not up to date: installing would build them first"
}

# Sets $package to the path of a new Debian package.
make_package()
{
    needs dh
    built
    DPKG_DEB_COMPRESSOR_TYPE=gzip make -C "$CORRAL_ROOT" DEB="$BATS_TEST_TMPDIR/deb" deb # xz takes seconds
    package=$(echo "$BATS_TEST_TMPDIR"/deb/corral_*.deb)
}

@test "lintian accepts the Debian package" {
    needs lintian
    make_package
    lintian --allow-root --fail-on error,warning "$package"
}

@test "the Debian package installs, runs as its own user, and leaves nothing behind when it is removed" {
    make_package
    # An upgrade must not stop or restart the node, because all machines may get it at the same time.
    dpkg-deb -I "$package" postinst >"$BATS_TEST_TMPDIR/postinst"
    not grep -w restart "$BATS_TEST_TMPDIR/postinst"
    dpkg-deb -I "$package" prerm | grep -B1 -w stop | grep '"$1" = remove'
    in_a_copy true || skip "no overlay of the machine can be mounted here"

    run in_a_copy bash -c '
        set -e
        rm -f /var/lib/man-db/auto-update # the index of all manual pages takes longer than everything else
        dpkg -i "$1"
        [ "$(stat -c %a /etc/corral/corral.conf)" = 640 ]
        chown root:corrald /etc/corral/corral.conf
        setpriv --reuid corrald --regid corrald --init-groups corrald /etc/corral/corral.conf &
        for try in $(seq 600); do [ "$(corral ping 2>/dev/null)" != PONG ] || break; sleep 0.1; done
        [ "$(redis-cli set k v)" = OK ]
        printf "get k\r\nquit\r\n" | nc 127.0.0.1 11211
        [ "$(stat -c %U /proc/$!)" = corrald ]
        kill $!
        wait $!
        corral up 3 --maxmemory 32mb --threads 1 &
        for try in $(seq 600); do
            redis-cli set k shared || true
            printf "get k\r\nquit\r\n" | nc 127.0.0.1 11213 | grep shared && break
            sleep 0.1
        done
        kill $!
        wait $! || true # its exit code is 1 if it was still waiting for the nodes
        man -l /usr/share/man/man1/corral.1.gz | grep -q keygen
        [ -s /usr/share/corral/monitoring/alerts.yml ]
        dpkg -P corral
        [ ! -e /etc/corral ]
        [ ! -e /usr/bin/corrald ]
        [ ! -e /usr/share/corral ]
        echo all of it' - "$package"
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *"VALUE k 0 1"* ]]
    [[ $output == *$'\nshared\r'* ]]
    [ "${lines[-1]}" = "all of it" ]
}

# installs_and_serves FOLDER: installs from these sources, removes them, and runs three nodes. The objects are copied
# from here to save the time of compiling. Everything else must come from the folder.
installs_and_serves()
{
    local there=$BATS_TEST_TMPDIR/there commit program

    commit=$(git -C "$CORRAL_ROOT" rev-parse --short=8 HEAD)
    cd "$1"
    cp "$CORRAL_ROOT"/{config.mk,config.h} .
    tar -C "$CORRAL_ROOT" -c obj/{bench,cluster,protocol,server,libcorral.a} | tar -x
    find config.mk config.h obj -type f -exec touch -r "$(mktemp -p "$BATS_TEST_TMPDIR")" {} +
    make install PREFIX="$there" SYSCONFDIR="$there/etc"
    cd /
    rm -rf "$1"

    CORRAL_BIN=$there/bin
    for program in corrald corral corral-load corral-sim; do
        [[ $("$CORRAL_BIN/$program" --version) == "$program "[0-9]*" (${commit:0:8}"*")" ]]
    done
    NODE_FILE=("$there/etc/corral/corral.conf")
    start_cluster 3
    eventually is_shared
}

is_shared()
{
    is OK at 0 SET k v || return
    mc_at 2 "get k" | grep -x v
}

in_a_checkout()
{
    [ -e "$CORRAL_ROOT/.git" ] || skip "this is no checkout"
    built
    git -C "$CORRAL_ROOT" diff --quiet HEAD -- Makefile || skip "the Makefile has changes that are not committed"
}

@test "a clone of the repository can be installed in another folder, and three nodes serve" {
    in_a_checkout
    git clone -q --depth 1 "file://$CORRAL_ROOT" "$BATS_TEST_TMPDIR/clone"
    installs_and_serves "$BATS_TEST_TMPDIR/clone"
}

@test "the tarball can be installed without git, knows its commit, and three nodes serve" {
    in_a_checkout
    make -C "$CORRAL_ROOT" dist OBJ="$BATS_TEST_TMPDIR"
    tar -C "$BATS_TEST_TMPDIR" -xf "$BATS_TEST_TMPDIR"/corral-*.tar.gz
    [ ! -e "$BATS_TEST_TMPDIR"/corral-*/.git ]
    installs_and_serves "$BATS_TEST_TMPDIR"/corral-*/
}

@test "a new commit compiles one file, and changes only the four programs" {
    built
    run make -C "$CORRAL_ROOT" -n COMMIT=12345678 all
    is 1 grep -c -e ' -c ' <<<"$output"
    is 4 grep -c -e ' -o bin/' <<<"$output"
    not grep 'ar rcs' <<<"$output"
}

@test "make deps installs only what the other targets need" {
    local package

    # Without apt-get, the target lists the packages.
    wanted()
    {
        make -C "$CORRAL_ROOT" -n -o all -o run -o check -o test -o test-all ONLY= DEPS= deps "$@" |
            grep -E 'echo "  (to|other) '
    }
    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    wanted run lab check >"$BATS_TEST_TMPDIR/run"
    wanted run test >"$BATS_TEST_TMPDIR/test"
    wanted test-all >"$BATS_TEST_TMPDIR/all"
    grep libjemalloc-dev "$BATS_TEST_TMPDIR/run"
    wanted check | grep "libcmocka-dev bats"
    for package in postgresql podman redis-server clang; do
        not grep -w "$package" "$BATS_TEST_TMPDIR/run"
        grep -w "$package" "$BATS_TEST_TMPDIR/all"
    done
    grep -w "bats redis-server" "$BATS_TEST_TMPDIR/test"
    not grep -wE 'podman|clang|chromium|python3-celery' "$BATS_TEST_TMPDIR/test"
    wanted test ONLY=queues | grep python3-celery
}

@test "the programs are hardened" {
    needs readelf
    built
    grep -q '^HARDENING_CFLAGS = .*FORTIFY' "$CORRAL_ROOT/config.mk" || skip "configured without these flags"
    for program in corrald corral; do
        readelf -W --dynamic --dyn-syms "$CORRAL_BIN/$program" >"$BATS_TEST_TMPDIR/elf"
        for sign in __stack_chk_fail __snprintf_chk 'Flags:.* NOW' 'Flags:.* PIE'; do
            grep "$sign" "$BATS_TEST_TMPDIR/elf"
        done
    done
}
