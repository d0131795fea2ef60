#!/usr/bin/env bats
# `make lint-scripts` must find a fault in each language, and must not pass if it has checked nothing.
# bats file_tags=extended

setup()
{
    load helper
    mkdir -p "$BATS_TEST_TMPDIR"/tree/{tests/lint,bench,obj}
    cd "$BATS_TEST_TMPDIR/tree" || return
    : >tests/lint/exempt.txt
}

lint() { "$CORRAL_ROOT/tests/lint/scripts" .; }

# write FILE LINE...: a line may begin with TEST, because `@test` there would be a test of this file.
write() { printf '%s\n' "${@:2}" | sed 's/^TEST /@test /' >"$1"; }

# reports PATTERN...: the lint fails, and its output has a line for each pattern.
reports()
{
    local pattern

    run -1 lint
    echo "$output"
    for pattern; do
        grep -q -E -- "$pattern" <<<"$output"
    done
}

needs_all()
{
    local program

    for program; do
        needs "$program"
    done
}

@test "the lint finds a fault in each language, by the extension or by the first line" {
    needs_all shellcheck shfmt flake8 node php ruby
    write a.sh '[[ -e x ]]'
    write a.bash 'rm $1'
    write tests/a.bats 'TEST "x" {' 'rm $1' '}'
    write tests/a.py 'print(unknown)'
    write a.mjs 'let a; let a;'
    write a.php '<?php echo (;'
    write a.rb 'def a' '  unused = 1' 'end'
    write sh '#!/bin/sh' '[[ -e x ]]'
    write bash '#!/usr/bin/env bash' 'rm $1'
    write tests/python '#!/usr/bin/python3 -B' 'print(unknown)'
    write node '#!/usr/bin/env node' 'let a; let a;'
    write php '#!/usr/bin/env php' '<?php echo (;'
    write ruby '#!/usr/bin/env ruby' 'def a('
    reports '^a.sh:1:.*SC3010' '^a.bash:1:.*SC2086' '^tests/a.bats:2:.*SC2086' '^tests/a.py:1:.*F821' '/a.mjs:1' \
        'a.php on line 1' '^a.rb:2: warning' '^sh:2:.*SC3010' '^bash:2:.*SC2086' '^tests/python:2:.*F821' '/node:2' \
        ' php on line 2' '^ruby:2: syntax error'
}

@test "each linter alone makes the lint fail, and correct files pass" {
    needs_all shellcheck flake8 node php ruby
    while IFS='|' read -r file right wrong; do
        write "$file" "$right"
        lint
        write "$file" "$wrong"
        run -1 lint
        rm "$file"
    done <<'END'
a.sh|rm "$1"|rm $1
tests/a.py|print(1)|print(unknown)
a.mjs|await import("fs");|let a; let a;
a.php|<?php echo 1;|<?php echo (;
a.rb|def a; 1; end|def a; unused = 1; end
END
}

@test "Python needs correct types, unless it is a test" {
    needs_all flake8 mypy
    write tests/untyped.py 'def f(x):' '    return x'
    write bench/untyped.py 'def f(x):' '    return x'
    write bench/wrong '#!/usr/bin/env python3' 'number: int = "one"'
    reports '^bench/untyped.py:1: .*no-untyped-def' '^bench/wrong:2: .*assignment'
    [[ $output != *tests/untyped* ]]
}

@test "the lint refuses hand-written RESP in Python, unless the line has a reason or the file is exempt" {
    needs flake8
    write tests/a.py 'print(b"*%d\r\n" % 1)' 'print(f"${len([])}\r\n")' 'print("*" + str(len([])) + "\r\n")' \
        'print(b"*1\r\n$4\r\nPING\r\n")'
    reports '^tests/a.py:'{1,2,3,4}': hand-written RESP'
    echo tests/a.py >tests/lint/exempt.txt
    write tests/b.py 'print(b"*%d\r\n" % -7)  # raw RESP: a bad length' 'print(b"get %s\r\n" % b"key")'
    lint
}

@test "the lint finds checks that cannot fail, also in exempt files" {
    needs shfmt
    echo tests/a.bats >tests/lint/exempt.txt
    sed 's/^TEST /@test /' >tests/a.bats <<'END'
is_ready() {
    [ -e a ] # lost
    [ -e b ] || return
    [ -e c ]
}
TEST "x" {
    ! grep a b # lost
    ! cat a | grep b # lost
    [ -e a ] && [ -e b ] # lost
    [[ -e a ]] && # lost
        is 1 cli GET k
    [ -e a ] || ! grep a b # lost
    if [ -e a ] && ! grep a b; then
        ! grep a c # lost
    fi
    ! sanitized || skip
    sanitized && skip
    { echo a && cat b; } >c
    eventually is_ready
    for i in 1 2; do
        ! grep "$i" b # lost
    done
}
TEST "y" {
    [ -e a ] && ! grep a b
}
END
    run -1 lint
    diff <(grep -n '# lost' tests/a.bats | cut -d: -f1) <(cut -d: -f2 <<<"$output" | sort -n)
}

@test "the lint leaves out exempt and built files, and reports an exempt file that is gone" {
    write old.sh 'rm $1'
    write obj/built.sh 'rm $1'
    echo old.sh >tests/lint/exempt.txt
    lint
    rm old.sh
    reports 'there is no script old.sh'
}

@test "the lint fails if a linter is missing" {
    write a.php '<?php echo 1;'
    run -1 env PATH=/nonexistent "$(python3 -c 'import sys; print(sys.executable)')" "$CORRAL_ROOT/tests/lint/scripts" .
    [[ $output == "php is not installed: "*php-cli ]]
}

@test "no commit adds a file to those that the lint leaves out" {
    git -C "$CORRAL_ROOT" rev-parse HEAD >/dev/null 2>&1 || skip "this is no checkout"
    git -C "$CORRAL_ROOT" log -p --format= --diff-filter=M -- tests/lint/exempt.txt >changes
    grep '^-[^-#]' changes | sed 's|^.||; s|.*/||' >removed # a file may move to another folder
    grep '^+[^+#]' changes | sed 's|^.||; s|.*/||' >added
    not grep -vxFf removed added
}

@test "an unknown entry at the top level is reported, also if it is hidden" {
    "$CORRAL_ROOT/tests/lint/top_level" .
    mkdir cluster-127.0.0.1-6379.aside
    touch .backups
    run -1 "$CORRAL_ROOT/tests/lint/top_level" .
    [[ $output == *'cluster-127.0.0.1-6379.aside does not belong'* && $output == *'.backups does not belong'* ]]
    [ "${#lines[@]}" = 2 ]
}
