/* fuzz_peer_counts.c - a node takes any bytes as a message with counts, and as an answer. A message that
 * arrives twice changes nothing. */
#include "protocol/cut.h"
#include "server/nodes/locations/peer_counts.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    static const struct view_member members[] = {{.id = {{1}}}, {.id = {{2}}}};
    static const struct view view = {.members = members, .member_count = 2};
    struct peer_counts *counts = peer_counts_new();
    struct slice input = {in, len}, left, reply;
    struct counts_call call;
    struct out out = {0};
    uint64_t receivers[2];

    peer_counts_follow(counts, &view, 0, 1);
    for (unsigned i = 0; i < 2; i++) {
        bool is_valid = peer_counts_take(counts, &members[1].id, input, 1000, &out).is_valid;

        HOLDS(out.len == is_valid);
        receivers[i] = peer_counts_receivers(counts, COUNT_CHANNEL, slice_of("news"));
        out_clear(&out, 0);
    }
    HOLDS(receivers[0] == receivers[1]);
    peer_counts_list(counts, COUNT_CHANNEL, slice_of("*"), &out);
    left = (struct slice){out.data, out.len};
    HOLDS(cut_reply(&left, &reply) && left.len == 0);

    (void)peer_counts_ask_sizes(counts);
    HOLDS(peer_counts_next(counts, (instant){1}, &call) && peer_counts_put(counts, &call, &out));
    peer_counts_end(counts, &call, COUNTS_ANSWERED, input);
    (void)peer_counts_size(counts, 0);
    out_free(&out);
    peer_counts_free(&counts);
    return 0;
}
