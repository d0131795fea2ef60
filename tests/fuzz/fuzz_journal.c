/* fuzz_journal.c - any bytes are refused as a frame of the journal, or leave a store whose items are sound.
 * record_split() finds the same records in each frame that is accepted. */
#include "server/filter/bloom.h"
#include "server/filter/quotient.h"
#include "server/journal/record_split.h"
#include "server/save/saved.h"
#include "tests/fuzz/collection_checks.h"
#include "tests/fuzz/target.h"

enum { MEMORY = 16 << 20 };

/* A collection must be one that another node would accept. */
static void check_item(void *arg, const struct scan_item *item)
{
    struct slice value = scan_value(item);

    (void)arg;
    if (state_is_collection(item->state))
        check_that_it_arrives(value);
    if (state_is_filter(item->state))
        HOLDS(bloom_is_valid(value.data, value.len) || quotient_is_valid(value.data, value.len));
}

/* Returns UINT64_MAX if the frame cannot be split. */
static uint64_t count_records(struct slice frame)
{
    struct record record;
    uint64_t count = 0;

    for (; frame.len > 0; count++) {
        if (record_split(&frame, &record) != REPLAY_OK)
            return UINT64_MAX;
    }
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    static const uint8_t forget_all[] = {RECORD_FLUSH, 0, RECORD_LIBRARIES, 0};
    static struct replay *replay; /* a new store for each input would be slow */
    uint8_t *frame = exact_copy(in, len);
    struct library *library;
    struct store *store;
    uint64_t cursor = 0, records = count_records((struct slice){frame, len}), before;

    if (replay == NULL)
        HOLDS((replay = replay_begin_apart(MEMORY, true)) != NULL);
    before = replay_report(replay).records;
    if (replay_frame(replay, (struct slice){frame, len}) == REPLAY_OK)
        HOLDS(replay_report(replay).records - before == records);
    free(frame);
    store = replay_exec(replay, 0)->store;
    do
        cursor = store_scan(store, STORE_ALL_DATABASES, cursor, 1000, (instant){0}, check_item, NULL);
    while (cursor != 0);
    for (struct slice all = replay_libraries(replay); (library = saved_next_library(&all)) != NULL;)
        library_unpin(&library);
    HOLDS(replay_frame(replay, (struct slice){forget_all, sizeof forget_all}) == REPLAY_OK);
    return 0;
}
