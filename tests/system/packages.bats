#!/usr/bin/env bats
# The Debian package, an installation from a clone, and the files for Kubernetes.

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
        man -l /usr/share/man/man1/corral.1.gz | grep -q keygen
        dpkg -P corral
        [ ! -e /etc/corral ]
        [ ! -e /usr/bin/corrald ]
        echo all of it' - "$package"
    echo "$output"
    [ "$status" -eq 0 ]
    [[ $output == *"VALUE k 0 1"* ]]
    [ "${lines[-1]}" = "all of it" ]
}

# The objects are copied from here to save the time of compiling. Everything else must come from the clone.
@test "a clone of the repository can be installed in another folder, and the node runs" {
    git -C "$CORRAL_ROOT" rev-parse HEAD >/dev/null 2>&1 || skip "this is no checkout"
    built
    git clone -q --depth 1 "file://$CORRAL_ROOT" "$BATS_TEST_TMPDIR/clone"
    cd "$BATS_TEST_TMPDIR/clone"
    cp -r "$CORRAL_ROOT"/{config.mk,config.h,obj,bin} .
    find config.mk config.h obj bin -type f -exec touch -r "$(mktemp)" {} +
    make install PREFIX="$BATS_TEST_TMPDIR/there" SYSCONFDIR="$BATS_TEST_TMPDIR/there/etc"
    rm -rf "$BATS_TEST_TMPDIR/clone"
    cd /

    CORRAL_BIN=$BATS_TEST_TMPDIR/there/bin
    NODE_FILE=("$BATS_TEST_TMPDIR/there/etc/corral/corral.conf")
    start_node
    [ "$(cli set k v)" = OK ]
    [ "$(corral ping)" = PONG ]
}

# Three addresses of this machine take the place of the pods.
@test "the configuration for Kubernetes starts a cluster of three nodes" {
    in_a_copy true || skip "no overlay of the machine can be mounted here"
    sed -n '/^  corral.conf: |/,/^---/s/^    //p' "$CORRAL_ROOT/server/deploy/kubernetes.yaml" >"$BATS_TEST_TMPDIR/corral.conf"
    # The configuration uses these names and paths, so the other parts of the file must define them.
    for part in 'mountPath: /etc/corral/secret}' 'name: corral-nodes' 'path: /readyz, port: http' \
        'containerPort: 8080' 'args: \["--cluster-announce-ip", "$(POD_IP)"\]'; do
        grep -q -- "$part" "$CORRAL_ROOT/server/deploy/kubernetes.yaml"
    done

    run in_a_copy bash -c '
        set -e
        mkdir -p /etc/corral/secret
        cp "$1" /etc/corral/corral.conf
        "$2/corral" keygen /etc/corral/secret/cluster.key
        echo "requirepass abc" >/etc/corral/secret/password.conf
        : >/etc/hosts
        for n in 0 1 2; do
            ip address add "10.9.0.$n/32" dev lo
            echo "10.9.0.$n corral-$n.corral-nodes" >>/etc/hosts
        done
        for n in 0 1 2; do
            "$2/corrald" /etc/corral/corral.conf --bind "10.9.0.$n" --cluster-announce-ip "10.9.0.$n" --maxmemory 64mb &
        done
        for n in 0 1 2; do
            for try in $(seq 600); do curl -sf "http://10.9.0.$n:8080/readyz" && break; sleep 0.1; done
        done
        export REDISCLI_AUTH=abc CORRAL_PASSWORD=abc
        # If a node freezes for two seconds, its keys are lost. So the value is written again.
        for try in $(seq 600); do
            redis-cli -h 10.9.0.0 set k v
            value=$(redis-cli -h 10.9.0.2 get k)
            [ "$value" != v ] || break
            sleep 0.1
        done
        echo "read: $value"
        for try in $(seq 600); do redis-cli -h 10.9.0.1 info cluster | grep members_alive:3 && break; sleep 0.1; done' - "$BATS_TEST_TMPDIR/corral.conf" "$CORRAL_BIN"
    echo "$output"
    [[ $output == *"read: v"* ]]
    [[ $output == *"cluster_members_alive:3"* ]]
}
