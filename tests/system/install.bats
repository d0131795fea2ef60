#!/usr/bin/env bats
# make install and the systemd unit. The files go to a temporary folder.

setup() { load helper; }
teardown() { stop_all; }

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
        Type=notify Restart=on-failure RestartSec=2; do
        grep -qx "$line" "$to/usr/lib/systemd/system/corrald.service"
    done
    run grep '@[A-Z]*@' "$to/usr/lib/systemd/system/corrald.service"
    [ "$status" -eq 1 ]
    grep -q maxmemory-policy "$to/etc/corral/corral.conf"

    # Each link of the manual leads to an installed file, except for those to the source code.
    cd "$to/usr/share/doc/corral/docs"
    for link in $(grep -oh '](\([^)#:]*\)[)#]' ./*.md | sed 's/^](//; s/[)#]$//' | grep -vE '\.([ch]|def)$' | sort -u); do
        [ -e "$link" ] || lost+=" $link"
    done
    is "" echo "${lost:-}"
    [ -s "$to/usr/share/corral/monitoring/grafana.json" ]
    [ -s "$to/usr/share/bash-completion/completions/corrald" ]

    # A configuration that the operator has changed must stay.
    echo "maxmemory 2gb" >"$to/etc/corral/corral.conf"
    make -C "$CORRAL_ROOT" install DESTDIR="$to" PREFIX=/usr SYSCONFDIR=/etc
    grep -qx "maxmemory 2gb" "$to/etc/corral/corral.conf"
    [ -e "$to/etc/corral/corral.conf.new" ]
}

@test "the manual pages have each command and option, and groff finds no fault in them" {
    needs man
    for program in corral corral-load corral-sim; do
        "$CORRAL_ROOT/server/deploy/manual-page" "$CORRAL_BIN/$program" >"$BATS_TEST_TMPDIR/page.1"
        MANWIDTH=200 man --warnings -l "$BATS_TEST_TMPDIR/page.1" >"$BATS_TEST_TMPDIR/$program" 2>"$BATS_TEST_TMPDIR/faults"
        is "" cat "$BATS_TEST_TMPDIR/faults"
        for option in $("$CORRAL_BIN/$program" --help | sed -n 's/^  \(--[a-z0-9-]*\).*/\1/p'); do
            grep -q -e "^ *$option\b" "$BATS_TEST_TMPDIR/$program"
        done
    done
    grep -x ' *drain' "$BATS_TEST_TMPDIR/corral"
    grep 'Example: corral drain 10.0.0.2:6379' "$BATS_TEST_TMPDIR/corral"
}

# completed WORD...: prints what bash offers for the last word.
completed()
{
    local COMP_WORDS=("$CORRAL_BIN/$1" "${@:2}") COMP_CWORD=$(($# - 1)) COMPREPLY=()

    _corral "${COMP_WORDS[0]}" "${!#}"
    echo "${COMPREPLY[*]}"
}

@test "bash completes commands and options" {
    . "$CORRAL_ROOT/server/deploy/completion.bash"
    is status completed corral sta
    is drain completed corral -p 6380 --tls dr
    is "" completed corral -a sta
    is --cacert completed corral --ca
    is --force completed corral drain 10.0.0.1:6379 --f
    is --park completed corral -u redis : //host : 1 --port = 2 protect --par
    is soft completed corral protect --deletes s
    is set completed corral config s
    is maxmemory-policy completed corral config set maxmemory-p
    is --maxmemory-policy completed corral up 3 --maxmemory-p
    is --check-config completed corrald --check
    is --pipeline completed corral-load --pip
    is --policies completed corral-sim trace --pol
}

# systemd-analyze rates from 0 to 10 how much a unit may do. memcached's unit gets 4.8.
# bats test_tags=extended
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

@test "the systemd unit does not repeat a start that has found its port taken" {
    start_node
    refused --port "$PORT" --memcache-port 0 --supervised systemd
    grep -x "RestartPreventExitStatus=$status" "$CORRAL_ROOT/server/deploy/corrald.service.in"
    refused --port 0 --memcache-port 0 --supervised systemd # other failures are repeated
    [ "$status" -eq 1 ]
}
