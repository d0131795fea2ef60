#!/usr/bin/env bats
# Moves values between redis-server and Corral with DUMP, RESTORE and redis's MIGRATE. tests/wire/dump.resp.txt
# contains values that are refused.

setup()
{
    load helper
    needs python3
    needs_known_redis
}

teardown() { stop_all; }

@test "values of all types can move from redis-server to Corral and back" {
    local redis

    start_node
    redis=$(free_port)
    redis-server --port "$redis" --bind 127.0.0.1 --save '' --appendonly no --dir "$BATS_TEST_TMPDIR" \
        >"$BATS_TEST_TMPDIR/redis.log" 3>&- &
    STARTED+=($!)
    eventually nc -z 127.0.0.1 "$redis"
    is 400 python3 -B "$BATS_TEST_DIRNAME/dump/exchange.py" "$PORT" "$redis"
}
