#!/usr/bin/env bats
# maxmemory holds while many clients ask for long replies at once.

setup() { load helper; }

play()
{
    needs python3
    python3 -B "$BATS_TEST_DIRNAME/memory/bursts.py" "$1" "$(sanitized && echo yes || echo no)"
}

@test "a burst of transactions and scripts stays within maxmemory, and costs neither clients nor items" {
    play prompt_readers
}

# bats test_tags=extended
@test "the same holds if other nodes have the values" {
    play other_nodes
}

# bats test_tags=extended
@test "and if these nodes answer late" {
    play late_answers
}

# bats test_tags=extended
@test "a node does not write all of a reply that is too long for another node" {
    play endless_reply
}

@test "clients that do not read are closed before a full cache is evicted for them" {
    play full_node
}

@test "a full node that evicts nothing serves a client that reads only after its whole pipeline" {
    play writers_first
}

# bats test_tags=extended
@test "CONFIG SET keep needs little memory to move the items of a full node, and evicts none of them" {
    play keep
}

# bats test_tags=extended
@test "neither does it evict them while the journal is on" {
    play keep_with_journal
}

@test "a client that reads only after its whole pipeline does not wait for a stalled one" {
    play writer_beside_stalled_client
}

# bats test_tags=extended
@test "slow readers are not closed together with clients that never read" {
    play slow_readers
}

@test "a node that was busy does not take its clients for stalled" {
    play busy_node
}

# bats test_tags=extended
@test "neither does it if other clients have stalled before" {
    play busy_after_stalled_clients
}

# bats test_tags=extended
@test "a burst of scripts with long replies evicts few items of a full node" {
    play scripts_in_full_node
}

@test "a single script or transaction cannot exceed the memory limit of a node that evicts nothing" {
    play huge_requests
}

# bats test_tags=extended
@test "neither can huge replies that other nodes write" {
    play huge_answers
}

# bats test_tags=extended
@test "a full cache makes room while it writes a huge list in one piece" {
    play huge_list
}
