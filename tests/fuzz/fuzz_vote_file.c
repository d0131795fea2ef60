/* fuzz_vote_file.c - a sector of a vote file is refused, or leaves a voter in a valid state.
 *
 * Input: a sector. It gets the right checksum, because the fuzzer would never find it. */
#include "cluster/voters/vote_file.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    static const struct node_id id;
    uint8_t bytes[VOTE_SECTOR_BYTES] = {0};
    struct grant_entry entries[VOTES_PER_SECTOR];
    struct vote_sector s;
    struct voter_state voter;

    if (len > 0)
        memcpy(bytes, in, len < sizeof bytes ? len : sizeof bytes);
    vote_sector_seal(&id, bytes);
    if (!vote_sector_read(bytes, &id, &s))
        return 0;
    voter_start(&voter, entries, VOTES_PER_SECTOR, s.list, 1000, 1, 0);
    voter_adopt(&voter, s.list, s.record & 1);
    voter.is_durable = true;
    for (unsigned g = 0; g < VOTES_PER_SECTOR; g++) {
        voter_restore(&voter, g, &s.votes[g], s.record & 2);
        HOLDS(s.votes[g].vouches || !entries[g].vouches);
    }
    voter_check(&voter);
    return 0;
}
