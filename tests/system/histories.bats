#!/usr/bin/env bats
# Short runs of the histories with stale sets (tests/histories/README.md).

setup() { load helper; }

play() { CORRAL_BIN=$CORRAL_BIN "$CORRAL_ROOT/tests/histories/run" --histories 100 --lease-max-ms 3000 "$@"; }

@test "with a rule, no history leaves a stale value" {
    play
}

@test "the judge finds the stale values of keys that the rule does not match" {
    run -1 play --rule 'other:*' --histories 20
    [[ $output == *'stale for good: seed '* ]]
}

# bats test_tags=extended,long
@test "no history leaves a stale value while the nodes of a cluster fail" {
    play --nodes 3 --faults --histories 300
}

# bats test_tags=extended,alone
@test "without a rule, no history ends worse than in Redis" {
    play --rule '' --changes DS --histories 200
}
