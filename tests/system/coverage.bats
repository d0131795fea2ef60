#!/usr/bin/env bats
# `make coverage SINCE=...`, with the real Makefile in a tiny tree. Its only test kills the node.
# bats file_tags=extended

# write_function FILE HEAD STATEMENT...
write_function() { printf '%s\n' "$2" '{' "${@:3}" '}' >>"$1"; }

setup()
{
    load helper
    needs git
    needs gcov
    grep -qE '^CC = g?cc' "$CORRAL_ROOT/config.mk" || skip "this tree is not configured for gcc"
    unset MAKEFLAGS MAKELEVEL ONLY VARIANT LD_PRELOAD
    cd "$CORRAL_ROOT" || return
    cp -a --parents Makefile configure config.{mk,h} .gitignore tests/coverage server/base/process/version.[ch] "$BATS_TEST_TMPDIR"
    cd "$BATS_TEST_TMPDIR" || return
    mkdir protocol server/evict
    touch server/evict/policies.def protocol/sign.h
    printf '#include %s\n' '<stdio.h>' '<unistd.h>' '"protocol/sign.h"' >server/main.c
    write_function server/main.c 'int old(void)' 'return 7;'
    printf '%s\n' '#!/bin/bash' 'read -r < <(exec "$CORRAL_BIN/corrald") && kill -KILL $! && exit "${RESULT:-0}"' >tests/run
    chmod +x tests/run
    git init -q
    git add .
    git -c user.name=test -c user.email=test@corral.invalid commit -q -m base
    write_function server/main.c 'int main(int argc, char **argv)' 'if (sign(argc) < 0)' 'return 3;' \
        'return dprintf(1, "ready\n") && pause();'
}

coverage() { make coverage WARNINGS= SIM_OBJECTS= "$@" 3>&-; }

@test "it lists the changed lines that no test reaches, in sources, headers and new files" {
    write_function protocol/sign.h 'static inline int sign(int n)' 'if (n < 0)' 'return -1;' 'return 1;'
    write_function protocol/new.c 'int unused(void)' '/* a comment */' 'return 5;'
    run -0 coverage SINCE=HEAD
    is $'protocol/new.c:4:return 5;\nprotocol/sign.h:4:return -1;\nserver/main.c:11:return 3;' cat obj-coverage/unreached.txt
    [[ $output == *'server/main.c:11:return 3;'*'3 of     7 lines missed  in all'* ]]

    RESULT=1 run -2 coverage SINCE=HEAD
    [[ $output == *'Some tests have failed'* ]]
    run -2 coverage SINCE=no-such-commit
    [[ $output == *'git has failed'*no-such-commit* ]]
}
