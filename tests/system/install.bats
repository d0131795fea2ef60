#!/usr/bin/env bats
# make install and the systemd unit. The files go to a temporary folder.

setup() { load helper; }

@test "make install installs the programs, the manual page, a sample configuration and the systemd unit" {
    [ -e "$CORRAL_ROOT/config.mk" ] || skip "this tree is not configured"
    needs make
    if ! make -q -C "$CORRAL_ROOT" all; then
        skip "the programs are not up to date: installing would build them first"
    fi
    to=$BATS_TEST_TMPDIR/root
    make -C "$CORRAL_ROOT" install DESTDIR="$to" PREFIX=/usr SYSCONFDIR=/etc
    for program in corrald corral corral-load corral-sim; do
        [ -x "$to/usr/bin/$program" ]
    done
    "$to/usr/bin/corrald" --version
    grep -q '^\.TH' "$to/usr/share/man/man8/corrald.8"
    grep -q 'ExecStart=/usr/bin/corrald' "$to/usr/lib/systemd/system/corrald.service"
    # The network may get its address late. By default, systemd would give up after 5 starts in 10 s.
    for line in Wants=network-online.target After=network-online.target StartLimitIntervalSec=0 \
        Restart=on-failure RestartSec=2; do
        grep -qx "$line" "$to/usr/lib/systemd/system/corrald.service"
    done
    run grep '@[A-Z]*@' "$to/usr/lib/systemd/system/corrald.service"
    [ "$status" -eq 1 ]
    grep -q maxmemory-policy "$to/etc/corral/corral.conf"

    # A configuration that the operator has changed must stay.
    echo "maxmemory 2gb" >"$to/etc/corral/corral.conf"
    make -C "$CORRAL_ROOT" install DESTDIR="$to" PREFIX=/usr SYSCONFDIR=/etc
    grep -qx "maxmemory 2gb" "$to/etc/corral/corral.conf"
    [ -e "$to/etc/corral/corral.conf.new" ]
}

# systemd-analyze rates from 0 to 10 how much a unit may do. memcached's unit gets 4.8.
@test "the systemd unit limits what the node may do" {
    needs systemd-analyze
    sed -e 's|@PREFIX@|/usr|' -e 's|@SYSCONFDIR@|/etc|' "$CORRAL_ROOT/server/deploy/corrald.service.in" \
        >"$BATS_TEST_TMPDIR/corrald.service"
    level=$(systemd-analyze security --offline=yes --no-pager "$BATS_TEST_TMPDIR/corrald.service" |
        sed -n 's/.*exposure level[^:]*: \([0-9.]*\).*/\1/p')
    [ -n "$level" ] || skip "this systemd-analyze cannot tell offline"
    awk -v level="$level" 'BEGIN { exit !(level <= 2) }'
}

# unixsocketgroup needs the system call chown, and the real groups of the machine.
@test "the systemd unit allows the option unixsocketgroup" {
    local unit=$CORRAL_ROOT/server/deploy/corrald.service.in

    is SystemCallFilter=@chown eval 'grep ^SystemCallFilter "$unit" | tail -n 1' # the last line counts
    ! grep -q ^PrivateUsers=yes "$unit"
}
