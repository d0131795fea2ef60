/* fuzz_load_record.c - the record of a key's loads, which another node sends. An entry is refused, or a third
 * node would get the same one. An accepted row does no harm to the table of loads. */
#include "server/herd/moves/load_record.h"
#include "tests/fuzz/target.h"

static const struct load_moment moment = {{INT64_C(1) << 40}, 7}, elsewhere = {{INT64_C(1) << 41 | 5}, 0};

static void use_row(struct row *row)
{
    static struct fetching *fetching;
    struct fetching_by by = {.key = 1,
                             .client = 2,
                             .now = moment.now,
                             .copies = true,
                             .lost_after = {1000},
                             .longest = {10000},
                             .dropped = 7};
    struct fetching_miss miss;

    HOLDS(fetching != NULL || (fetching = fetching_new()) != NULL);
    fetching_insert(fetching, &by, row);
    (void)fetching_stored(fetching, &by, slice_of("value"));
    (void)fetching_missed(fetching, &by, true, &miss);
    fetching_deleted(fetching, &by);
    (void)fetching_extract(fetching, &by, row);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice record = {in, len};
    struct load_entry entry, passed_on;

    while (load_entry_cut(&record, &entry, moment)) {
        uint8_t bytes[LOAD_ENTRY_MAX], again[LOAD_ENTRY_MAX];
        size_t size = (size_t)(load_entry_put(bytes, &entry, moment) - bytes);
        struct slice rest = {bytes, size};

        HOLDS(size <= LOAD_ENTRY_MAX && load_entry_cut(&rest, &passed_on, elsewhere) && rest.len == 0);
        HOLDS(load_entry_put(again, &passed_on, elsewhere) == again + size &&
              memcmp(bytes, again, size) == 0);
        if (entry.kind == LOAD_ROW)
            use_row(&entry.row);
    }
    return 0;
}
