/* test_dropped.c - drops of groups of keys: all older items must be gone, and all newer ones must stay.
 *
 * The test keeps its own list of the items that must exist. The store has enough memory for all of them.
 * Meanwhile, items are written in every possible way, grow and move, and ticks walk through them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/groups/groups.h"
#include "server/store/store.h"
#include "server/store/visits.h"

#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
enum { STEPS = 20000 };
#else
enum { STEPS = 200000 };
#endif
enum { TAGS = 9 };
enum { DATABASES = 2, TENANTS = 12, KEYS = 60, MIB = 1 << 20, LONGEST = 60000 };

struct expected {
    bool present;
    uint32_t len;
    uint8_t salt;
    unsigned tags; /* one bit for each tag */
};

struct rig {
    struct store *store;
    struct store_local *local;
    struct store_observer observer;
    struct expected items[DATABASES][TENANTS][KEYS];
    unsigned told[CHANGE_DROPPED + 1];
    instant now;
    uint64_t rng;
};

static uint32_t roll(struct rig *r, uint32_t n)
{
    r->rng ^= r->rng << 13;
    r->rng ^= r->rng >> 7;
    r->rng ^= r->rng << 17;
    return (uint32_t)((r->rng >> 20) % n);
}

static void hear(void *arg, void *by, uint8_t db, struct slice name, struct store_change change)
{
    struct rig *r = arg;

    (void)by;
    (void)db;
    (void)name;
    r->told[change.kind]++;
}

static struct rig *rig_with(uint64_t memory, const char *policy, unsigned shards)
{
    struct store_config config = {.memory_max = memory,
                                  .item_max = 8 * MIB,
                                  .shards = shards,
                                  .workers = 1,
                                  .scope = policy != NULL ? EVICT_ALLKEYS : EVICT_NOTHING,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 11};
    struct rig *r = calloc(1, sizeof *r);
    char err[200] = "";

    assert_non_null(r);
    r->now = (instant){1700000000000};
    r->rng = 88172645463325252;
    if ((r->store = store_new(&config, err, sizeof err)) == NULL)
        fail_msg("%s", err);
    r->local = store_local_new(r->store);
    r->observer = (struct store_observer){.changed = hear, .arg = r};
    store_observe(r->store, &r->observer);
    return r;
}

static struct rig *rig_new(const char *policy, unsigned shards)
{
    return rig_with(UINT64_C(512) * MIB, policy, shards);
}

static void rig_free(struct rig *r)
{
    store_check(r->store);
    store_local_free(&r->local);
    store_free(&r->store);
    free(r);
}

/* The names have different lengths, so that their prefixes do, too. */
static struct key key_of(struct rig *r, unsigned db, unsigned tenant, unsigned k, char text[400])
{
    int len = snprintf(text, 400, "t%u:%u%.*s", tenant * tenant * 7, k, k % 20 == 0 ? 300 : 0,
                       "................................................................................"
                       "................................................................................"
                       "................................................................................"
                       "................................................................................");

    return store_key_in(r->store, db, (struct slice){(uint8_t *)text, (size_t)len});
}

static bool drop_one(struct rig *r, unsigned db, enum group_kind kind, struct slice name)
{
    return store_drop_groups(
        r->store,
        &(struct group_drop){.kind = kind, .db = (uint8_t)db, .names = &name, .len = 1, .now = r->now});
}

static void drop_tenant(struct rig *r, unsigned db, unsigned tenant)
{
    char text[16];
    int len = snprintf(text, sizeof text, "t%u:", tenant * tenant * 7);

    assert_true(drop_one(r, db, GROUP_PREFIX, (struct slice){(uint8_t *)text, (size_t)len}));
    for (unsigned k = 0; k < KEYS; k++)
        r->items[db][tenant][k].present = false;
}

static struct slice tag_name(unsigned tag, char text[2])
{
    text[0] = (char)('a' + tag);
    return (struct slice){(uint8_t *)text, 1};
}

static void drop_tag(struct rig *r, unsigned db, unsigned tag)
{
    char text[2];

    assert_true(drop_one(r, db, GROUP_TAG, tag_name(tag, text)));
    for (unsigned i = 0; i < TENANTS * KEYS; i++) {
        struct expected *e = &r->items[db][i / KEYS][i % KEYS];

        if (e->tags >> tag & 1)
            e->present = false;
    }
}

static void roll_tags(struct rig *r, struct expected *e, struct store_tags *tags)
{
    char text[2];

    tags->len = 0;
    e->tags = roll(r, 2) == 0 ? 0 : roll(r, 1 << TAGS);
    for (unsigned t = 0; t < TAGS; t++) {
        if (e->tags >> t & 1)
            tags->tags[tags->len++] = group_tag(tag_name(t, text));
    }
}

static void check_value(const struct expected *e, struct slice value)
{
    /* all zeros, because only the first and the last bytes matter */
    static const uint8_t bytes[LONGEST + 256];

    assert_int_equal(value.len, e->len);
    assert_int_equal(value.data[0], e->salt);
    assert_int_equal(value.data[e->len - 1], e->salt);
    assert_memory_equal(value.data + 1, bytes, e->len - 2);
}

static void look(struct rig *r, const struct key *key, const struct expected *e)
{
    struct store_peek peek;

    switch (store_peek(r->store, r->local, key, r->now, true, &peek)) {
    case PEEK_MISS: assert_false(e->present); return;
    case PEEK_HIT:
        assert_true(e->present && store_peek_ok(&peek));
        check_value(e, (struct slice){peek.value, peek.len});
        return;
    case PEEK_BLOB:
        assert_true(e->present);
        check_value(e, (struct slice){peek.value, peek.len});
        blob_unpin(&peek.blob);
        return;
    }
}

static void put(struct rig *r, struct store_edit *edit, struct expected *e)
{
    uint8_t *bytes = calloc(1, LONGEST + 1);
    struct store_value v = {.wants_cas = roll(r, 8) == 0};
    unsigned kept = edit->found ? e->tags : 0;
    struct store_tags tags;

    *e = (struct expected){true, 2 + roll(r, roll(r, 50) == 0 ? LONGEST : 100), (uint8_t)roll(r, 256), kept};
    bytes[0] = bytes[e->len - 1] = e->salt;
    v.head = (struct slice){bytes, e->len};
    if (roll(r, 3) == 0) {
        roll_tags(r, e, &tags);
        v.tags = &tags;
    }
    if (roll(r, 3) == 0)
        v.expires = after(r->now, (span){1000000});
    assert_int_equal(store_edit_put(edit, &v), STORE_OK);
    free(bytes);
}

static void change(struct rig *r, struct store_edit *edit, struct expected *e)
{
    uint8_t salt = (uint8_t)roll(r, 256);
    struct store_tags tags;

    switch (roll(r, 7)) {
    case 4:
        if (!edit->found)
            return;
        roll_tags(r, e, &tags);
        assert_int_equal(store_edit_tag(edit, &tags), STORE_OK);
        return;
    case 0:
        store_edit_drop(edit);
        e->present = false;
        return;
    case 1: assert_int_equal(store_edit_expire(edit, after(r->now, (span){2000000})), STORE_OK); return;
    case 2: assert_true(edit->found == (store_edit_cas(edit) != 0)); return;
    case 3:
        if (!edit->found)
            return;
        e->salt = salt; /* changed in place */
        assert_int_equal(store_edit_write(edit, 0, (struct slice){&salt, 1}), STORE_OK);
        assert_int_equal(store_edit_write(edit, e->len - 1, (struct slice){&salt, 1}), STORE_OK);
        return;
    default: put(r, edit, e); return;
    }
}

static void step(struct rig *r)
{
    unsigned db = roll(r, DATABASES), tenant = roll(r, TENANTS), k = roll(r, KEYS);
    struct expected *e = &r->items[db][tenant][k];
    struct store_edit edit;
    char text[400];
    struct key key = key_of(r, db, tenant, k, text);

    if (roll(r, 500) == 0)
        drop_tenant(r, db, tenant);
    if (roll(r, 500) == 0)
        drop_tag(r, db, roll(r, TAGS));
    if (roll(r, 100) == 0) {
        r->now.ms += roll(r, 20);
        store_tick(r->store, 0, r->now, 1 + roll(r, 100));
    }
    if (roll(r, 2) == 0) {
        look(r, &key, e);
        return;
    }
    store_edit_begin(r->store, r->local, &key, r->now, &edit);
    assert_int_equal(edit.found, e->present);
    if (edit.found)
        check_value(e, store_edit_value(&edit));
    change(r, &edit, e);
    store_edit_end(&edit);
}

static void count(void *arg, const struct scan_item *item)
{
    (void)item;
    ++*(unsigned *)arg;
}

static void compare_all(struct rig *r)
{
    unsigned there = 0, seen = 0;
    uint64_t cursor = 0;
    char text[400];

    for (unsigned i = 0; i < DATABASES * TENANTS * KEYS; i++)
        there += r->items[i / (TENANTS * KEYS)][i / KEYS % TENANTS][i % KEYS].present;
    do
        cursor = store_scan(r->store, STORE_ALL_DATABASES, cursor, 1000000, r->now, count, &seen);
    while (cursor != 0);
    assert_int_equal(seen, there);
    for (unsigned i = 0; i < DATABASES * TENANTS * KEYS; i++) {
        unsigned db = i / (TENANTS * KEYS), tenant = i / KEYS % TENANTS, k = i % KEYS;
        struct key key = key_of(r, db, tenant, k, text);

        look(r, &key, &r->items[db][tenant][k]);
    }
}

static void tick_to_the_end(struct rig *r)
{
    for (unsigned i = 0; i < 10; i++) {
        r->now.ms += 30000;
        while (store_tick(r->store, 0, r->now, 1000))
            ;
    }
}

static void dropped_items_do_not_come_back(void **state)
{
    static const char *const policies[] = {"s3fifo", "lru", "random", "adaptive"};

    (void)state;
    for (size_t p = 0; p < sizeof policies / sizeof *policies; p++) {
        struct rig *r = rig_new(policies[p], p == 0 ? 4 : 1);
        struct store_stats stats;

        for (unsigned i = 0; i < STEPS; i++) {
            step(r);
            if (i % (STEPS / 10) == 0) {
                compare_all(r);
                store_check(r->store);
            }
        }
        tick_to_the_end(r);
        compare_all(r);
        store_stats(r->store, &stats);
        assert_int_equal(stats.evicted, 0);
        assert_int_equal(r->told[CHANGE_DROPPED], stats.dropped);
        assert_true(stats.dropped > 0);
        rig_free(r);
    }
}

/* When the drop returns, no item was visited yet, but no item can be found any more. The memory is freed
 * later. */
static void dropping_is_quick_for_any_number_of_items(void **state)
{
    enum { MANY = 50000 };
    struct rig *r = rig_new("adaptive", 2);
    static const uint8_t value[500];
    struct store_value v = {.head = {value, sizeof value}};
    struct store_stats before, after_it;
    struct store_edit edit;
    unsigned seen = 0;
    char name[16];

    (void)state;
    for (unsigned i = 0; i < MANY; i++) {
        int len = snprintf(name, sizeof name, "user:%u", i);
        struct key key = store_key(r->store, (struct slice){(uint8_t *)name, (size_t)len});

        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        assert_int_equal(store_edit_put(&edit, &v), STORE_OK);
        store_edit_end(&edit);
    }
    store_stats(r->store, &before);
    assert_true(drop_one(r, 0, GROUP_PREFIX, slice_of("user:")));
    store_stats(r->store, &after_it);
    assert_int_equal(after_it.value_bytes, before.value_bytes);
    assert_int_equal(store_scan(r->store, 0, 0, 2 * MANY, r->now, count, &seen), 0);
    assert_int_equal(seen, 0);
    tick_to_the_end(r);
    store_stats(r->store, &after_it);
    assert_int_equal(after_it.items, 0);
    assert_int_equal(after_it.dropped, MANY);
    assert_true(after_it.segment_bytes < before.segment_bytes / 2);
    rig_free(r);
}

/* Dropped items look like expired ones that are in their grace, until memory is needed or the time for
 * stale values is over. */
static void stale_values_stay_for_their_grace(void **state)
{
    struct rig *r = rig_new("adaptive", 1);
    struct slice name = slice_of("page:");
    struct key key = store_key(r->store, slice_of("page:1"));
    struct store_value v = {.head = slice_of("old")};
    const struct store_herd herd = {.grace_ms = 300};
    struct store_edit edit;
    struct store_peek peek;
    struct store_stats stats;

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct group_drop drop = {.names = &name, .len = 1, .now = r->now, .stale_ms = 500};

        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        assert_int_equal(store_edit_put(&edit, &v), STORE_OK);
        store_edit_end(&edit);
        assert_true(store_drop_groups(r->store, &drop));
        while (store_tick(r->store, 0, r->now, 1000))
            ;
        assert_int_equal(store_peek(r->store, r->local, &key, r->now, true, &peek), PEEK_MISS);
        assert_true(peek.herded);
        store_edit_begin(r->store, r->local, &key, after(r->now, (span){200}), &edit);
        assert_false(edit.found);
        assert_true(edit.graced);
        assert_true(slice_equals(store_edit_value(&edit), slice_of("old")));
        assert_int_equal(edit.herd.grace_ms, 300);
        if (i == 1) /* the item changes, but its time stays the same */
            assert_int_equal(store_edit_mark(&edit, ITEM_LIVE, edit.expires, &herd), STORE_OK);
        store_edit_end(&edit);
        r->now.ms += 500;
        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        assert_false(edit.found || edit.graced);
        store_edit_end(&edit);
        tick_to_the_end(r);
    }
    store_stats(r->store, &stats);
    assert_int_equal(stats.items, 0);
    rig_free(r);
}

/* If a value was read from a database after this node had noted a drop, it is newer than the drop. This
 * is true even if other nodes have not noted the drop yet. */
static void items_that_are_stored_after_a_drop_stay(void **state)
{
    struct rig *r = rig_new("adaptive", 1);
    struct slice red = slice_of("red");
    const struct group_drop open = {.kind = GROUP_TAG, .names = &red, .len = 1, .begun_by = 7};
    const struct store_tags tags = {.len = 1, .tags = {group_tag(red)}},
                            others = {.len = 1, .tags = {group_tag(slice_of("blue"))}};
    struct key key = store_key(r->store, slice_of("shirt"));
    uint64_t before = store_last_drop(r->store), settled = store_settled_drops(r->store), since;
    struct store_edit edit;

    (void)state;
    assert_true(store_drop_groups(r->store, &open));
    since = store_last_drop(r->store);
    store_edit_begin(r->store, r->local, &key, r->now, &edit);
    assert_true(store_edit_dropped_since(&edit, &tags, before));
    assert_false(store_edit_dropped_since(&edit, &others, before));
    assert_false(store_edit_dropped_since(&edit, &tags, since));
    assert_true(store_edit_may_be_void(&edit, &tags, settled)); /* an item from another node */
    store_edit_end(&edit);
    rig_free(r);
}

/* If there are too many groups, the store refuses the drop. After a walk has freed the memory, drops are
 * possible again. */
static void too_many_groups_are_refused(void **state)
{
    enum { LIMIT = 16 * MIB / GROUPS_MEMORY_PER_ENTRY };
    struct rig *r = rig_with(16 * MIB, "adaptive", 2);
    struct slice name;
    char text[GROUPS_LENGTHS_NOTED + 2];
    unsigned n = 0;

    (void)state;
    memset(text, 'x', sizeof text);
    for (name = (struct slice){(uint8_t *)text, 1}; drop_one(r, 0, GROUP_PREFIX, name); name.len++)
        ;
    assert_int_equal(name.len, GROUPS_LENGTHS_NOTED + 1);
    assert_true(drop_one(r, 0, GROUP_PREFIX, (struct slice){(uint8_t *)text, 3})); /* the same group again */
    tick_to_the_end(r);
    assert_true(drop_one(r, 0, GROUP_PREFIX, name));
    tick_to_the_end(r);
    do
        snprintf(text, sizeof text, "%06u", n);
    while (drop_one(r, 0, GROUP_PREFIX, (struct slice){(uint8_t *)text, 6}) && ++n < 2 * LIMIT);
    assert_int_equal(n, LIMIT);
    tick_to_the_end(r);
    assert_true(drop_one(r, 0, GROUP_PREFIX, (struct slice){(uint8_t *)text, 6}));
    rig_free(r);
}

/* Stores up to n items of a group, with 10,000 bytes each. Returns how many of them had room. */
static unsigned fill(struct rig *r, const char *group, unsigned n)
{
    static const uint8_t value[10000];
    struct store_value v = {.head = {value, sizeof value}};
    struct store_edit edit;
    enum store_status status = STORE_OK;
    unsigned done = 0;
    char name[32];

    while (done < n && status == STORE_OK) {
        int len = snprintf(name, sizeof name, "%s%u", group, done);
        struct key key = store_key(r->store, (struct slice){(uint8_t *)name, (size_t)len});

        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        status = store_edit_put(&edit, &v);
        store_edit_end(&edit);
        done += status == STORE_OK;
    }
    return done;
}

static void name_lengths(struct slice *names, unsigned n)
{
    static const uint8_t text[GROUPS_LENGTHS_NOTED + 1];

    for (unsigned i = 0; i < n; i++)
        names[i] = (struct slice){text, i + 1};
}

/* A drop notes either all of its groups or none. */
static void groups_are_dropped_together(void **state)
{
    enum { LIMIT = GROUPS_LENGTHS_MAX };
    struct rig *r = rig_new("adaptive", 1);
    struct slice names[GROUPS_LENGTHS_NOTED + 1];
    const struct group_drop most = {.kind = GROUP_PREFIX, .names = names, .len = LIMIT};
    struct store_value v = {.head = slice_of("value")};
    struct key key = store_key(r->store, (struct slice){(const uint8_t *)"\0", 1});
    struct store_edit edit;

    (void)state;
    name_lengths(names, GROUPS_LENGTHS_NOTED + 1);
    assert_false(groups_fit_at_all(GROUP_PREFIX, names, LIMIT + 1));
    assert_true(groups_fit_at_all(GROUP_PREFIX, names, LIMIT));
    assert_true(groups_fit_at_all(GROUP_TAG, names, LIMIT + 1));
    store_edit_begin(r->store, r->local, &key, r->now, &edit);
    assert_int_equal(store_edit_put(&edit, &v), STORE_OK);
    store_edit_end(&edit);
    for (unsigned i = LIMIT; i <= GROUPS_LENGTHS_NOTED; i++) /* room for one length too few */
        assert_true(drop_one(r, 0, GROUP_PREFIX, names[i]));
    assert_false(store_drop_groups(r->store, &most));
    store_edit_begin(r->store, r->local, &key, r->now, &edit);
    assert_true(edit.found);
    store_edit_end(&edit);
    tick_to_the_end(r);
    assert_true(store_drop_groups(r->store, &most));
    store_edit_begin(r->store, r->local, &key, r->now, &edit);
    assert_false(edit.found);
    store_edit_end(&edit);
    rig_free(r);
}

static void store_small(struct rig *r, unsigned n)
{
    struct store_value v = {.head = slice_of("small")};
    struct store_edit edit;

    for (unsigned i = 0; i < n; i++) {
        struct key key = store_key(r->store, (struct slice){(uint8_t *)&i, sizeof i});

        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        assert_int_equal(store_edit_put(&edit, &v), STORE_OK);
        store_edit_end(&edit);
    }
}

/* Does all background work that is due. Returns how many items it has visited. */
static uint64_t tick(struct rig *r)
{
    uint64_t before = visits.walked;

    while (store_tick(r->store, 0, r->now, 1000))
        ;
    store_tick(r->store, 0, r->now, 1000); /* this tick forgets the entries */
    return visits.walked - before;
}

static bool drop_numbered_tag(struct rig *r, unsigned n)
{
    return drop_one(r, 0, GROUP_TAG, (struct slice){(uint8_t *)&n, sizeof n});
}

static void a_refused_drop_makes_the_walk_hurry(void **state)
{
    struct rig *r = rig_new("adaptive", 1);
    struct slice names[GROUPS_LENGTHS_NOTED + 1];

    (void)state;
    name_lengths(names, GROUPS_LENGTHS_NOTED + 1);
    store_small(r, 200000);
    for (unsigned i = 0; i < GROUPS_LENGTHS_NOTED; i++)
        assert_true(drop_one(r, 0, GROUP_PREFIX, names[i]));
    assert_false(drop_one(r, 0, GROUP_PREFIX, names[GROUPS_LENGTHS_NOTED]));
    tick(r);
    assert_true(drop_one(r, 0, GROUP_PREFIX, names[GROUPS_LENGTHS_NOTED]));
    rig_free(r);
}

static struct rig *full_rig(void)
{
    struct rig *r = rig_with(16 * MIB, "adaptive", 1);
    struct store_stats stats;

    store_small(r, 800000);
    store_stats(r->store, &stats);
    assert_true(stats.evicted > 0 && stats.items > 400000);
    return r;
}

/* One drop a second concerns no item. Neither the writers nor the ticks walk through all items for it. */
static void rare_drops_cost_the_same_in_a_large_store(void **state)
{
    struct rig *r = full_rig();

    (void)state;
    for (unsigned second = 0; second < 5; second++) {
        char group[16];

        visits = (struct visits){0};
        assert_true(drop_numbered_tag(r, second));
        sprintf(group, "new%u:", second);
        assert_int_equal(fill(r, group, 50), 50); /* more than a step of the reserve, so items must go */
        assert_true(visits.removed > 1000);
        assert_in_range(visits.walked, 0, 200);
        r->now.ms += 1000;
        assert_in_range(tick(r), 10000, 25000);
    }
    rig_free(r);
}

/* There are several times as many drops as the store can note. It needs no hurry to make room for them. */
static void frequent_drops_cost_the_same_in_a_large_store(void **state)
{
    enum { DROPS = 30000 };
    struct rig *r = full_rig();
    uint64_t walked = 0;

    (void)state;
    for (unsigned n = 0; n < DROPS; n++) {
        assert_true(drop_numbered_tag(r, n));
        if (n % 100 == 0)
            walked += tick(r);
    }
    assert_in_range(walked, 0, 130 * DROPS);
    rig_free(r);
}

/* The table of entries is large for so few items, so a slow walk is enough. Replicas repeat each drop. */
static void drops_earn_only_the_visits_that_their_entries_need(void **state)
{
    enum { DROPS = 20000 };
    struct rig *r = rig_with(64 * MIB, "adaptive", 1);
    uint64_t walked = 0;

    (void)state;
    store_small(r, 100000);
    for (unsigned n = 0; n < DROPS; n++) {
        struct slice name = {(uint8_t *)&n, sizeof n};
        struct group_drop again = {
            .kind = GROUP_TAG, .db = 200, .is_hidden = true, .names = &name, .len = 1, .now = r->now};

        assert_true(drop_numbered_tag(r, n) && store_drop_groups(r->store, &again));
        if (n % 100 == 0)
            walked += tick(r);
    }
    assert_in_range(walked, 4 * DROPS, 9 * DROPS);
    rig_free(r);
}

static uint64_t dropped_keys(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats.dropped;
}

/* One drop every three seconds leaves enough quiet time for a quick walk, but does not get one each time. */
static void a_single_drop_is_swept_soon_but_not_each_one(void **state)
{
    enum { ITEMS = 600000, SECONDS = 12 };
    struct rig *r = rig_new("adaptive", 2);
    uint64_t walked = 0;

    (void)state;
    store_small(r, ITEMS);
    assert_int_equal(fill(r, "few:", 10), 10);
    assert_true(drop_one(r, 0, GROUP_PREFIX, slice_of("few:")));
    r->now.ms += 2000;
    tick(r);
    assert_int_equal(dropped_keys(r), 10);
    for (unsigned second = 0; second < SECONDS; second++) {
        if (second % 3 == 0)
            assert_true(drop_numbered_tag(r, second));
        r->now.ms += 1000;
        walked += tick(r);
    }
    assert_in_range(walked, ITEMS, 125000 * SECONDS);
    rig_free(r);
}

/* Fills keep-memory with a few items, which are too few for the walk to notice them. */
static struct rig *rig_with_full_keep_memory(unsigned *kept)
{
    static const _Atomic uint8_t databases[STORE_DATABASES_MAX];
    struct rig *r = rig_new("adaptive", 2);

    assert_true(store_set_keep(r->store, slice_of("kept:*"), databases, 50000));
    store_small(r, 300000);
    *kept = fill(r, "kept:old:", UINT32_MAX);
    assert_in_range(*kept, 3, 5);
    return r;
}

/* There is never a quiet time, and no write is refused after the drop. */
static void the_walk_is_faster_if_keep_memory_is_nearly_full(void **state)
{
    unsigned most;
    struct rig *r = rig_with_full_keep_memory(&most);

    (void)state;
    assert_true(drop_one(r, 0, GROUP_PREFIX, slice_of("kept:old:")));
    for (unsigned second = 0; second < 2; second++) {
        assert_true(drop_numbered_tag(r, second));
        r->now.ms += 1000;
        tick(r);
    }
    assert_true(fill(r, "kept:new:", most) > 0);
    rig_free(r);
}

/* The first walk has spared the items, so the second one has to hurry. */
static void a_full_keep_memory_makes_the_walk_for_stale_values_hurry(void **state)
{
    unsigned most;
    struct rig *r = rig_with_full_keep_memory(&most);
    struct slice name = slice_of("kept:old:");

    (void)state;
    assert_true(store_drop_groups(
        r->store, &(struct group_drop){.names = &name, .len = 1, .now = r->now, .stale_ms = 10}));
    assert_int_equal(fill(r, "kept:new:", most), 0);
    tick(r);
    r->now.ms += 10;
    assert_int_equal(fill(r, "kept:new:", most), 0);
    tick(r);
    assert_int_equal(fill(r, "kept:new:", most), most);
    rig_free(r);
}

/* A tenth of the items is enough. No time passes. */
static void a_large_group_is_freed_at_full_speed(void **state)
{
    enum { ITEMS = 256 * 800, PREFIXES = 26 };
    struct rig *r = rig_new("adaptive", 2);
    struct store_stats stats;

    (void)state;
    store_small(r, ITEMS);
    for (unsigned i = 0; i < PREFIXES; i++)
        assert_true(drop_one(r, 0, GROUP_PREFIX, (struct slice){&(uint8_t){(uint8_t)i}, 1}));
    tick(r);
    store_stats(r->store, &stats);
    assert_int_equal(stats.dropped, ITEMS / 256 * PREFIXES);
    rig_free(r);
}

static void a_full_keep_memory_makes_the_walk_hurry(void **state)
{
    unsigned most;
    struct rig *r = rig_with_full_keep_memory(&most);

    (void)state;
    assert_true(drop_one(r, 0, GROUP_PREFIX, slice_of("kept:old:")));
    assert_int_equal(fill(r, "kept:new:", most), 0);
    tick(r);
    assert_int_equal(fill(r, "kept:new:", most), most);
    rig_free(r);
}

/* There is always a stale value, but a walk that spares it still counts for the drops whose grace is over. */
static void stale_values_do_not_keep_older_entries(void **state)
{
    struct rig *r = rig_new("adaptive", 1);
    char text[16];

    (void)state;
    for (unsigned i = 0; i < 10; i++) {
        struct slice name = {(uint8_t *)text, (size_t)sprintf(text, "%u:", i)};

        assert_int_equal(fill(r, text, 1), 1);
        assert_true(store_drop_groups(
            r->store, &(struct group_drop){.names = &name, .len = 1, .now = r->now, .stale_ms = 2500}));
        r->now.ms += 1000;
        tick(r);
    }
    for (unsigned i = 0; i < 10; i++) {
        struct key key =
            store_key(r->store, (struct slice){(uint8_t *)text, (size_t)sprintf(text, "%u:0", i)});
        struct store_edit edit;

        assert_int_equal(store_last_drop_of(r->store, &key, NULL), i < 8 ? 0 : i + 1);
        store_edit_begin(r->store, r->local, &key, r->now, &edit);
        assert_false(edit.found);
        assert_int_equal(edit.graced, i >= 8);
        store_edit_end(&edit);
    }
    rig_free(r);
}

/* If memory is needed, dropped items go before valid ones, even if no tick has come since the drop. */
static void dropped_items_are_evicted_first(void **state)
{
    enum { SMALL = 100000, ROUNDS = 4 };
    static const char *const policies[] = {NULL, "s3fifo", "lru", "adaptive"};

    (void)state;
    for (size_t p = 0; p < sizeof policies / sizeof *policies; p++) {
        struct rig *r = rig_with(UINT64_C(64) * MIB, policies[p], 1);
        struct store_stats stats;
        unsigned most = 3000;

        store_small(r, SMALL);
        if (policies[p] == NULL)
            most = fill(r, "big:", UINT32_MAX) * 9 / 10;
        for (unsigned i = 0; i < ROUNDS; i++) {
            assert_true(drop_one(r, 0, GROUP_PREFIX, slice_of("big:")));
            while (i % 2 == 0 && store_tick(r->store, 0, r->now, 100))
                r->now.ms += 1000;
            assert_int_equal(fill(r, "big:", most), most);
        }
        store_stats(r->store, &stats);
        assert_true(stats.evicted < SMALL / 100);
        rig_free(r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dropped_items_do_not_come_back),
        cmocka_unit_test(dropping_is_quick_for_any_number_of_items),
        cmocka_unit_test(stale_values_stay_for_their_grace),
        cmocka_unit_test(items_that_are_stored_after_a_drop_stay),
        cmocka_unit_test(too_many_groups_are_refused),
        cmocka_unit_test(groups_are_dropped_together),
        cmocka_unit_test(a_refused_drop_makes_the_walk_hurry),
        cmocka_unit_test(rare_drops_cost_the_same_in_a_large_store),
        cmocka_unit_test(frequent_drops_cost_the_same_in_a_large_store),
        cmocka_unit_test(drops_earn_only_the_visits_that_their_entries_need),
        cmocka_unit_test(a_single_drop_is_swept_soon_but_not_each_one),
        cmocka_unit_test(the_walk_is_faster_if_keep_memory_is_nearly_full),
        cmocka_unit_test(a_full_keep_memory_makes_the_walk_for_stale_values_hurry),
        cmocka_unit_test(a_large_group_is_freed_at_full_speed),
        cmocka_unit_test(a_full_keep_memory_makes_the_walk_hurry),
        cmocka_unit_test(stale_values_do_not_keep_older_entries),
        cmocka_unit_test(dropped_items_are_evicted_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
