/* test_drop_scan.c - a scan deletes exactly those items of a replica that INVALIDATE would have dropped. */
#include <stdio.h>

#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/standby/drop_scan.h"
#include "tests/unit/support/store_rig.h"

enum { REPLICA = HIDDEN_FIRST_REPLICA, DATABASES = 16, MINUTE_MS = 60000 };

static struct rig rig;
static struct server server;
static struct drop_scan *scan;

static int open_all(void **state)
{
    static struct hidden hidden;
    static struct handover handover = {.hidden = &hidden};

    (void)state;
    rig = rig_open(&(struct store_config){.memory_max = 64 << 20,
                                          .item_max = 1 << 20,
                                          .shards = 2,
                                          .workers = 1,
                                          .segment_bytes = 256 * 1024,
                                          .scope = EVICT_ALLKEYS,
                                          .policy = evict_type_find("adaptive"),
                                          .seed = 1});
    rig.now = clock_items();
    hidden = (struct hidden){.lock = PTHREAD_MUTEX_INITIALIZER};
    server.store = rig.store;
    server.handover = &handover;
    server.options.databases = DATABASES;
    store_hide_databases(rig.store, DATABASES);
    assert_non_null(scan = drop_scan_new(&server, REPLICA));
    return 0;
}

static int close_all(void **state)
{
    (void)state;
    drop_scan_free(&scan);
    rig_free(&rig);
    return 0;
}

static unsigned replica_of(unsigned db)
{
    return hidden_create(&server, REPLICA, db, false);
}

static void begin_edit(unsigned db, const char *name, struct store_edit *e)
{
    struct key key = store_key_in(rig.store, db, slice_of(name));

    store_edit_begin(rig.store, rig.local, &key, rig.now, e);
}

static void put_value(unsigned db, const char *name, const struct store_value *value)
{
    struct store_edit e;

    begin_edit(db, name, &e);
    assert_int_equal(store_edit_put(&e, value), STORE_OK);
    store_edit_end(&e);
}

/* Each letter of `letters` is a tag. */
static void put(unsigned db, const char *name, const char *letters)
{
    struct store_tags tags = {0};

    for (; *letters != '\0'; letters++)
        tags.tags[tags.len++] = group_tag((struct slice){(const uint8_t *)letters, 1});
    put_value(db, name, &(struct store_value){.tags = &tags});
}

static bool has(unsigned db, const char *name)
{
    struct store_edit e;
    bool found;

    begin_edit(db, name, &e);
    found = e.found;
    store_edit_end(&e);
    return found;
}

static void invalidate(enum group_kind kind, uint8_t db, const char *first, const char *second)
{
    const struct slice names[] = {slice_of(first), slice_of(second)};

    assert_true(drop_scan_add(scan, &(struct group_drop){.kind = kind, .db = db, .names = names, .len = 2}));
}

/* Returns the number of steps. */
static unsigned finish(void)
{
    unsigned steps = 1;

    while (drop_scan_step(scan, rig.local))
        steps++;
    return steps;
}

static void test_a_prefix_matches_equal_and_longer_keys(void **state)
{
    static const struct {
        const char *name;
        bool stays;
    } keys[] = {{"page:", false}, {"page:1", false},  {"page", true},   {"page;", true},
                {"apage:", true}, {"user:", false},   {"x", false},     {"xy", false},
                {"", true},       {"cart:12", false}, {"cart:1", true}, {"cart:123", false}};

    (void)state;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) /* the value continues the key "page" */
        put_value(replica_of(0), keys[i].name, &(struct store_value){.head = slice_of(":")});
    invalidate(GROUP_PREFIX, 0, "page:", "x");
    invalidate(GROUP_PREFIX, 0, "user:", "cart:12");
    finish();
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (has(replica_of(0), keys[i].name) != keys[i].stays)
            fail_msg("the key '%s' %s", keys[i].name, keys[i].stays ? "is gone" : "is still there");
    }
}

static void test_each_tag_of_an_item_counts(void **state)
{
    static const char *const tagged[] = {"a", "b", "axy", "xay", "xya"};

    (void)state;
    for (size_t i = 0; i < sizeof tagged / sizeof *tagged; i++)
        put(replica_of(0), tagged[i], tagged[i]);
    put(replica_of(0), "a key with other tags", "pq");
    invalidate(GROUP_TAG, 0, "a", "b");
    invalidate(GROUP_PREFIX, 0, "p", "q");
    finish();
    for (size_t i = 0; i < sizeof tagged / sizeof *tagged; i++)
        assert_false(has(replica_of(0), tagged[i]));
    assert_true(has(replica_of(0), "a key with other tags"));
}

static void test_other_databases_and_other_replicas_keep_their_items(void **state)
{
    enum { AFFECTED = 2 };
    const unsigned dbs[] = {replica_of(1),
                            hidden_create(&server, REPLICA, 1, true),
                            replica_of(0),
                            1,
                            hidden_create(&server, REPLICA + 1, 1, false),
                            hidden_create(&server, HIDDEN_RETENTION, 1, false)};

    (void)state;
    for (size_t i = 0; i < sizeof dbs / sizeof *dbs; i++) {
        put(dbs[i], "page:1", "");
        put(dbs[i], "tagged", "a");
    }
    invalidate(GROUP_PREFIX, 1, "page:", "user:");
    invalidate(GROUP_TAG, 1, "a", "b");
    finish();
    for (size_t i = 0; i < sizeof dbs / sizeof *dbs; i++) {
        assert_int_equal(has(dbs[i], "page:1"), i >= AFFECTED);
        assert_int_equal(has(dbs[i], "tagged"), i >= AFFECTED);
    }
}

static void test_an_item_in_its_grace_is_deleted(void **state)
{
    (void)state;
    rig.now.ms -= 2 * MINUTE_MS;
    put_value(replica_of(0), "page:1",
              &(struct store_value){.expires = {rig.now.ms + MINUTE_MS}, .herd.grace_ms = 60 * MINUTE_MS});
    assert_true(has(replica_of(0), "page:1"));
    invalidate(GROUP_PREFIX, 0, "page:", "user:");
    finish();
    assert_false(has(replica_of(0), "page:1"));
}

static void test_many_groups_are_dropped_in_several_steps(void **state)
{
    enum { KEYS = 4000 };
    char name[16];

    (void)state;
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(name, sizeof name, "%u:", i);
        put(replica_of(0), name, "");
        if (i % 2 == 0)
            invalidate(GROUP_PREFIX, 0, name, "unused");
    }
    assert_true(finish() > 2);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(name, sizeof name, "%u:", i);
        assert_int_equal(has(replica_of(0), name), i % 2);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_prefix_matches_equal_and_longer_keys),
        TEST(test_each_tag_of_an_item_counts),
        TEST(test_other_databases_and_other_replicas_keep_their_items),
        TEST(test_an_item_in_its_grace_is_deleted),
        TEST(test_many_groups_are_dropped_in_several_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
