/* fuzz_voters.c - a message about the voters is read correctly, or refused.
 *
 * Input: a packet. If it can be read, writing it again must give the same bytes, and its record must be
 * valid. */
#include "cluster/voters/voter_message.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    uint8_t again[VOTER_MESSAGE_MAX], *copy = exact_copy(in, len);
    struct voter_message m;

    if (voter_message_read((struct slice){copy, len}, &m)) {
        HOLDS(voter_message_write(&m, again) == len && memcmp(again, copy, len) == 0);
        HOLDS(m.record.number == 0 || voters_are_valid(&m.record));
    }
    free(copy);
    return 0;
}
