#!/usr/bin/env bats
# Tests the judge in tests/order. `make test-order` runs it for longer.

setup() { load helper; }

# bats test_tags=computes
@test "the checker of the order finds planted anomalies, and accepts the histories of a sequential model" {
    PYTHONPATH=$CORRAL_ROOT/tests python3 -B -m unittest order.test_checker
}

@test "the judge of the order finds nothing in Redis" {
    needs redis-server
    "$CORRAL_ROOT/tests/order/judge" --redis redis-server --forms all --requests 2000 3>&-
}

@test "a long MGET shows no part of a write, although it is sent in pieces" {
    "$CORRAL_ROOT/tests/order/judge" --threads 1 --forms multi-key --value-bytes 100000 --requests 500 3>&-
}

# bats test_tags=extended
@test "the judge of the order finds nothing in a node with four threads" {
    "$CORRAL_ROOT/tests/order/judge" --threads 4 --forms multi-key+pipeline all --requests 10000 3>&-
}

# bats test_tags=extended,alone
@test "the judge of the order finds nothing in three nodes" {
    "$CORRAL_ROOT/tests/order/judge" --nodes 3 --threads 2 --forms multi-key+pipeline+noreply+multi all --requests 5000 -- \
        --cluster-forward-timeout 10000 --cluster-hold-ms 10000 3>&-
}

# bats test_tags=extended,alone
@test "the judge of the order finds nothing in a cluster whose nodes stop and join" {
    "$CORRAL_ROOT/tests/order/judge" --nodes 4 --threads 2 --forms all --steps restart --requests 10000 -- \
        --cluster-forward-timeout 10000 --cluster-hold-ms 10000 3>&-
}
