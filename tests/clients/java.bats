#!/usr/bin/env bats
# Client libraries for Java. `make deps DEPS=all` installs them.
# bats file_tags=extended

setup() { load ../system/helper; load clients; }
teardown() { stop_all; }

@test "spymemcached, with the text protocol and the binary one" {
    local jar=/usr/share/java/spymemcached.jar

    command -v javac >/dev/null || skip "javac is missing: install default-jdk-headless"
    [ -f "$jar" ] || skip "spymemcached is missing: install libspymemcached-java"
    serve
    passes java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$jar" "$HERE/java/Spymemcached.java"
}
