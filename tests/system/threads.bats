#!/usr/bin/env bats
# Nodes with several threads.

setup() { load helper; }
teardown() { stop_all; }

# bats test_tags=extended
@test "no client of a cluster with a rule, kept keys and near copies sees half of an atomic request" {
    needs python3
    python3 -B "$BATS_TEST_DIRNAME/threads/transfers.py" 3>&-
}

# bats test_tags=extended
@test "on one node, each command with several keys takes effect at one moment" {
    needs python3
    start_node --threads 4
    python3 -B "$BATS_TEST_DIRNAME/threads/one_moment.py" "$PORT"
}

@test "CLIENT LIST has the clients of all threads, the oldest one first" {
    local fd id ids=

    start_node --threads 4
    for _ in {1..9}; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$PORT"
        printf 'CLIENT SETNAME listed\r\nCLIENT ID\r\n' >&"$fd"
        read -r _ <&"$fd"
        read -r id <&"$fd"
        ids+="id=${id//[^0-9]/} "
    done
    [ "$(cli CLIENT LIST | awk '/ name=listed / { printf "%s ", $1 }')" = "$ids" ]
}
