/* fuzz_replica.c - any bytes are refused as records for a standby, or leave valid items. These are in hidden
 * databases, and only those in the databases for kept keys are kept. */
#include "server/filter/bloom.h"
#include "server/filter/quotient.h"
#include "server/journal/core/record.h"
#include "server/journal/replay.h"
#include "server/nodes/locations/move_notes.h"
#include "tests/fuzz/collection_checks.h"
#include "tests/fuzz/target.h"

/* The last database of the clients gets no hidden ones, as if none were left. */
enum { MEMORY = 16 << 20, DATABASES = 4, FIRST_KEPT = 8, FIRST_COPIES = 16, AHEAD_MS = 50 };

static struct server server;
static struct store_local *local;

static uint8_t on_database(void *arg, unsigned number, bool is_kept, bool creates)
{
    (void)arg;
    (void)creates;
    HOLDS(number < DATABASES);
    return number == DATABASES - 1 ? 0 : (uint8_t)((is_kept ? FIRST_KEPT : FIRST_COPIES) + number);
}

static void on_flush(void *arg, unsigned number)
{
    (void)arg;
    HOLDS(number == STORE_ALL_DATABASES || number < STORE_DATABASES_MAX);
}

static bool on_drop(void *arg, const struct group_drop *drop)
{
    (void)arg;
    HOLDS(drop->len > 0 && groups_fit_at_all(drop->kind, drop->names, drop->len));
    return true;
}

static bool on_note(void *notes, struct slice note)
{
    return notes_apply(notes, note);
}

static void open_store(void)
{
    static const _Atomic uint8_t databases[STORE_DATABASES_MAX];
    const struct store_config config = {
        .memory_max = MEMORY, .item_max = MEMORY / 4, .workers = 1, .scope = EVICT_NOTHING};
    char why[256];

    options_defaults(&server.options);
    server.options.databases = DATABASES;
    HOLDS((server.store = store_new(&config, why, sizeof why)) != NULL);
    HOLDS((local = store_local_new(server.store)) != NULL);
    store_hide_databases(server.store, DATABASES);
    for (unsigned i = 0; i < DATABASES; i++)
        store_keep_always(server.store, FIRST_KEPT + i, true);
    HOLDS(store_set_keep(server.store, slice_of(""), databases, MEMORY / 2));
}

static void check_item(void *has_kept, const struct scan_item *item)
{
    struct slice value = scan_value(item);

    HOLDS(item->db >= FIRST_KEPT && item->db < FIRST_COPIES + DATABASES);
    *(bool *)has_kept |= item->db < FIRST_COPIES;
    if (state_is_collection(item->state))
        check_that_it_arrives(value);
    if (state_is_filter(item->state))
        HOLDS(bloom_is_valid(value.data, value.len) || quotient_is_valid(value.data, value.len));
}

/* The first record is usually the time. It becomes the present, so that the seeds do not expire. */
static int64_t ahead_of(struct slice frame)
{
    struct record_in in = {.rest = frame};

    (void)record_number(&in);
    return clock_items().ms - (int64_t)record_at_most(&in, INT64_C(1) << 50) + AHEAD_MS;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct notes *notes = notes_new();
    const struct replay_replica calls = {on_database, on_flush, on_drop, on_note, notes};
    uint64_t cursor = 0, hidden;
    struct replay *replay;
    bool has_kept = false;

    if (server.store == NULL)
        open_store(); /* a new store for each input would be slow */
    HOLDS((replay = replay_begin_replica(&server, local, &calls)) != NULL);
    replay_set_ahead(replay, ahead_of((struct slice){in, len}));
    (void)replay_frame(replay, (struct slice){in, len});
    replay_end(&replay);
    notes_free(&notes);
    do
        cursor =
            store_scan(server.store, STORE_ALL_DATABASES, cursor, 1000, (instant){0}, check_item, &has_kept);
    while (cursor != 0);
    HOLDS(store_kept_bytes(server.store, &hidden) == hidden && (hidden > 0) == has_kept);
    store_flush(server.store);
    HOLDS(store_kept_bytes(server.store, &hidden) == 0);
    return 0;
}
