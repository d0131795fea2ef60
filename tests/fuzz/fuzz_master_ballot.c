/* fuzz_master_ballot.c - a ballot is refused, or is written again as the same bytes. A node that takes any
 * ballot from a peer that then vanishes still ends up with a master that lives. */
#include <string.h>

#include "server/sentinel/election.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct sentinel_node all[] = {
        {.id = {{1}},
         .boots = 5,
         .ports = {1, 2, 3},
         .is_self = true,
         .is_active = true,
         .has_answered = true},
        {.id = {{2}}, .boots = 5, .ports = {1, 2, 3}, .is_active = true, .has_answered = true}};
    struct sentinel_nodes nodes = {all, 2};
    struct election_state state = {.has_quorum = true, .lease = {1000}};
    struct election e = {.own = {.boots = 5, .generation = 1}};
    uint8_t again[MASTER_BALLOT_BYTES];
    struct master_ballot ballot;

    if (!master_ballot_take((struct slice){in, len}, &ballot))
        return 0;
    master_ballot_put(again, &ballot);
    HOLDS(memcmp(in, again, sizeof again) == 0);
    election_hear(&e, &all[1], &ballot);
    for (state.now.ms = 1000; state.now.ms < 8000; state.now.ms += 1000)
        election_turn(&e, nodes, &state);
    HOLDS(election_master(&e, nodes) != NULL && e.own.choice.epoch >= ballot.choice.epoch);
    return 0;
}
