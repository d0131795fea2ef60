#!/usr/bin/env bats
# Client libraries for Go. `make deps DEPS=all` installs them.
# bats file_tags=extended

setup()
{
    local library

    load ../system/helper
    load clients
    BUILT=$CORRAL_ROOT/obj/clients/go
    # Go has no cache without a home directory, and then it refuses to build.
    export GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$BUILT/cache
    command -v go >/dev/null || skip "go is missing: install golang-go"
    for library in github.com/{gomodule/redigo,FZambia/sentinel,mna/redisc,bradfitz/gomemcache} gopkg.in/redis.v5; do
        [ -d "$GOPATH/src/$library" ] || skip "$library is missing: install it with make deps DEPS=all"
    done
}
teardown() { stop_all; }

# The tests may run at the same time. With the lock, only the first one compiles.
go_parts()
{
    mkdir -p "$BUILT"
    flock "$BUILT/busy" go build -o "$BUILT/libraries" "$HERE/go/libraries.go"
    passes "$BUILT/libraries" "$@"
}

@test "redigo, go-redis and gomemcache" {
    serve
    go_parts redigo go-redis gomemcache
}

@test "Go's Sentinel clients" {
    [ "${CLIENTS_AGAINST:-corral}" != real ] || skip "it needs a sentinel"
    SENTINEL_PORT=$(free_port)
    export SENTINEL_PORT
    serve --sentinel-port "$SENTINEL_PORT" --sentinel-replica-port "$(free_port)"
    go_parts redigo-sentinel go-redis-sentinel
}

@test "Go's cluster clients, and the others at any node" {
    [ "${CLIENTS_AGAINST:-corral}" != real ] || skip "it needs a cluster"
    serve_cluster
    go_parts redigo-cluster go-redis-cluster redigo go-redis gomemcache
}
