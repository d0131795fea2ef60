/* fuzz_backup_cut.c - the cut of a backup is refused, or its node's name is harmless in a file name, and it
 * stays the same when it is written and read again. */
#include "server/journal/backup_cut.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct backup_coverage coverage = {0};
    struct backup_cut cut, again;
    struct out bytes = {0};

    if (!backup_cut_read((struct slice){in, len}, &cut))
        return 0;
    HOLDS(cut.node[0] != '\0' && strpbrk(cut.node, "/\n\"") == NULL);
    backup_cut_put(&cut, &bytes);
    HOLDS(backup_cut_read((struct slice){bytes.data, bytes.len}, &again) &&
          memcmp(&cut, &again, sizeof cut) == 0);
    backup_coverage_add(&coverage, &cut);
    HOLDS(!coverage.has_overlap && coverage.slots <= SLOTS);
    backup_coverage_add(&coverage, &again);
    HOLDS(coverage.has_overlap == (coverage.slots > 0));
    out_free(&bytes);
    return 0;
}
