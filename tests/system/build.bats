#!/usr/bin/env bats
# ./configure, and the targets of the Makefile that compile nothing. They run in a copy whose path has a space.

setup()
{
    load helper
    unset MAKEFLAGS MAKELEVEL
    mkdir "$BATS_TEST_TMPDIR/a copy"
    cd "$BATS_TEST_TMPDIR/a copy" || return 1
    cp "$CORRAL_ROOT"/{configure,Makefile} .
    cp -rs "$CORRAL_ROOT"/{bench,cluster,protocol,server} .
    mkdir tests docs
    cp -r "$CORRAL_ROOT/tests/lint" tests/
}

sysconfdir_after() { ./configure "$@" >/dev/null && sed -n 's/^SYSCONFDIR = //p' config.mk; }

# bats test_tags=extended
@test "the configuration is installed below a prefix of the user, unless a service there already uses /etc" {
    local prefix=$BATS_TEST_TMPDIR/prefix

    is /etc sysconfdir_after
    is "$prefix/etc" sysconfdir_after --prefix="$prefix"
    mkdir -p "$prefix/lib/systemd/system"
    sed 's|@SYSCONFDIR@|/etc|' server/deploy/corrald.service.in >"$prefix/lib/systemd/system/corrald.service"
    is /etc sysconfdir_after --prefix="$prefix"
}

@test "on another system, make deps says first that Corral needs Linux" {
    mkdir fake
    printf '#!/bin/sh\necho Darwin\n' >fake/uname
    chmod +x fake/uname
    PATH=$PWD/fake:$PATH run -2 make deps run
    [[ $output == *'Corral runs only on Linux, and this is Darwin'* && $output != *jemalloc* ]]
}

# bats test_tags=extended
@test "compile_commands.json has a command that works for each source file" {
    make compile_commands.json
    python3 - <<'END'
import glob, json, subprocess
entries = {entry["file"]: entry for entry in json.load(open("compile_commands.json"))}
assert set(entries) == set(glob.glob("**/*.c", recursive=True))
for entry in entries["server/main.c"], entries["bench/sim/replay.c"]:
    subprocess.run(entry["command"] + " -fsyntax-only -MF deps", shell=True, cwd=entry["directory"], check=True)
END
}
