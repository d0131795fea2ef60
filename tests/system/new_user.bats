#!/usr/bin/env bats
# The first commands of the README and the manual work for an ordinary user with a clean PATH.
# bats file_tags=extended

setup()
{
    load helper
    [ "$CORRAL_BIN" = "$CORRAL_ROOT/bin" ] || skip "a new user does not build this variant"
    [ "$(id -u)" = 0 ] || skip "only root can become somebody else"
    unshare --net true || skip "network namespaces are not allowed here"
}

as_user() { "$CORRAL_ROOT/tests/as_user" "$@" 3>&-; }

# The nodes have their default time limits.
# bats test_tags=alone
@test "make deps run serves both protocols, and leaves the checkout clean" {
    as_user bash -exc '
        [ "$(id -u)" != 0 ]
        before=$(ls -A)
        exec 4< <(make deps run)
        sed "/Ctrl-C stops them all/q" <&4
        [ "$(redis-cli set greeting hello)" = OK ]
        printf "get greeting\r\nquit\r\n" | nc 127.0.0.1 11213 | grep ^hello
        [ "$(ls -A)" = "$before" ]'
}

@test "make deps lab prints its table" {
    run -0 as_user make deps lab
    grep -E '^zipf +10% +[0-9.]+%' <<<"$output"
}

@test "make deps deb makes a package whose files belong to root" {
    needs dh
    as_user bash -exc 'make deps deb && dpkg-deb -c obj/deb/corral_*.deb | grep "root/root .*/usr/bin/corrald$"'
}

# bats test_tags=alone
@test "the README and the tutorial work" {
    run as_user bash -ec 'for page in README.md docs/TUTORIAL.md; do tests/system/documents/play $page; done'
    echo "$output"
    [ "$status" != 77 ] || skip "an ordinary user gets no namespaces here"
    [ "$status" = 0 ]
}
