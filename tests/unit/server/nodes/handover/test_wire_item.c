/* test_wire_item.c - items that move from one store to another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/collection/hashed.h"
#include "server/collection/packed.h"
#include "server/nodes/handover/wire_item.h"
#include "server/herd/lease.h"

enum { MIB = 1 << 20, ROOM = 300000 };

struct side {
    struct store *store;
    struct store_local *local;
};

static struct side side_new(uint64_t seed)
{
    struct store_config config = {.memory_max = 32 * MIB,
                                  .item_max = 8 * MIB,
                                  .shards = 1,
                                  .workers = 1,
                                  .segment_bytes = 256 * 1024,
                                  .seed = seed};
    char err[200];
    struct side s = {store_new(&config, err, sizeof err), NULL};

    assert_non_null(s.store);
    s.local = store_local_new(s.store);
    return s;
}

static void side_free(struct side *s)
{
    store_local_free(&s->local);
    store_free(&s->store);
}

static const instant noon = {1700000000000};
static struct side from, to;
static uint8_t bytes[ROOM];

static int begin(void **state)
{
    (void)state;
    from = side_new(1);
    to = side_new(2);
    return 0;
}

static int end(void **state)
{
    (void)state;
    side_free(&from);
    side_free(&to);
    return 0;
}

static struct store_edit open_at(struct side *s, const char *name, instant now)
{
    static struct key key; /* static, because the edit only points to the key */
    struct store_edit e;

    key = store_key_in(s->store, 3, slice_of(name));
    store_edit_begin(s->store, s->local, &key, now, &e);
    return e;
}

static void put_there(const char *name, struct store_value v)
{
    struct store_edit e = open_at(&from, name, noon);

    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    store_edit_end(&e);
}

/* Moves an item from one store to the other, whose clock is an hour ahead. Returns its serialized size. */
static size_t move(const char *name, instant now)
{
    struct store_edit e = open_at(&from, name, now);
    struct slice rest = {bytes, 0};
    struct wire_item wire_item, decoded;

    assert_true(wire_item_of(&e, &wire_item));
    rest.len = wire_item_size(&wire_item);
    assert_true(rest.len <= sizeof bytes);
    assert_ptr_equal(wire_item_put(bytes, &wire_item), bytes + rest.len);
    store_edit_drop(&e);
    store_edit_end(&e);
    size_t len = rest.len;
    assert_true(wire_item_take(&rest, &decoded));
    assert_int_equal(rest.len, 0);
    assert_int_equal(wire_item_store(to.store, to.local, &decoded, after(now, (span){3600000}), 0, NULL),
                     STORE_OK);
    return len;
}

static void all_properties_of_a_value_are_moved(void **state)
{
    (void)state;
    put_there("k", (struct store_value){.head = slice_of("hello"),
                                        .flags = 77,
                                        .expires = after(noon, (span){5000}),
                                        .key_binary = true,
                                        .cas = 123456,
                                        .herd = {.grace_ms = 900, .fill_ms = 40}});
    move("k", after(noon, (span){1000}));
    struct store_edit e = open_at(&to, "k", after(noon, (span){3601000}));
    assert_true(e.found);
    assert_int_equal(store_edit_value(&e).len, 5);
    assert_memory_equal(store_edit_value(&e).data, "hello", 5);
    assert_int_equal(e.flags, 77);
    assert_true(e.key_binary);
    assert_int_equal(since(e.expires, noon).ms, 3605000);
    assert_int_equal(e.herd.grace_ms, 900);
    assert_int_equal(e.herd.fill_ms, 40);
    assert_int_equal(e.cas, 123456);
    store_edit_end(&e);
    /* New cas numbers are higher than all that have arrived. */
    e = open_at(&to, "other", noon);
    struct store_value v = {.head = slice_of("x"), .wants_cas = true};
    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    assert_true(e.cas > 123456);
    store_edit_end(&e);
    /* The item is no longer in the first store. */
    e = open_at(&from, "k", noon);
    assert_false(e.found || e.graced);
    store_edit_end(&e);
}

static void the_time_on_the_way_counts_for_value_grace_and_lease(void **state)
{
    const struct wire_item sent = {.key = slice_of("k"),
                                   .value = slice_of("v"),
                                   .db = 3,
                                   .timed = true,
                                   .left_ms = 1000,
                                   .grace_ms = 500,
                                   .leased = true,
                                   .token = 7,
                                   .lease_ms = 1200,
                                   .granted_ms_ago = 100};
    struct wire_item wire_item = sent;
    struct store_edit e;

    (void)state;
    wire_item_age(&wire_item, (span){1500});
    assert_int_equal(wire_item_store(to.store, to.local, &wire_item, noon, 0, NULL), STORE_OK);
    e = open_at(&to, "k", noon);
    assert_false(e.found || e.graced);
    store_edit_end(&e);
    wire_item = sent;
    wire_item_age(&wire_item, (span){1050});
    assert_int_equal(wire_item_store(to.store, to.local, &wire_item, noon, 0, NULL), STORE_OK);
    e = open_at(&to, "k", noon);
    assert_true(e.graced && !e.found);
    assert_int_equal(since(noon, e.expires).ms, 50);
    assert_int_equal(since(store_edit_steady(&e), e.herd.granted).ms, 1150);
    store_edit_end(&e);
}

static void the_longest_ttl_is_cut_in_both_directions(void **state)
{
    const struct wire_item item = {
        .key = slice_of("k"), .value = slice_of("v"), .timed = true, .left_ms = INT64_MAX};
    struct slice rest = {bytes, wire_item_size(&item)};
    uint8_t *ttl = wire_item_put(bytes, &item) - 8;
    struct wire_item decoded;

    (void)state;
    assert_true(number_get(ttl, 8) == INT64_MAX / 4);
    number_put(ttl, INT64_MAX, 8);
    assert_true(wire_item_take(&rest, &decoded));
    assert_true(decoded.left_ms == INT64_MAX / 4);
}

static void a_value_without_expiry_and_an_empty_one(void **state)
{
    (void)state;
    put_there("k", (struct store_value){.head = {bytes, 0}});
    move("k", noon);
    struct store_edit e = open_at(&to, "k", noon);
    assert_true(e.found);
    assert_int_equal(store_edit_value(&e).len, 0);
    assert_int_equal(e.expires.ms, 0);
    assert_int_equal(e.cas, 0);
    store_edit_end(&e);
}

static void a_large_value_is_moved(void **state)
{
    uint8_t *large = malloc(200000);

    (void)state;
    for (unsigned i = 0; i < 200000; i++)
        large[i] = (uint8_t)(i * 7);
    put_there("k", (struct store_value){.head = {large, 200000}});
    move("k", noon);
    struct store_edit e = open_at(&to, "k", noon);
    assert_true(e.found);
    assert_int_equal(store_edit_value(&e).len, 200000);
    assert_memory_equal(store_edit_value(&e).data, large, 200000);
    store_edit_end(&e);
    free(large);
}

static size_t put_small_hash(uint8_t run[PACKED_MAX])
{
    struct packed_writer w;

    packed_begin(&w, run, COLLECTION_HASH, 0);
    assert_true(packed_add(&w, slice_of("a"), slice_of("1"), COLLECTION_NEVER));
    return packed_end(&w);
}

/* Small and large collections. Each node hashes their members with a seed of its own. */
static void a_collection_is_moved(void **state)
{
    enum { FIELDS = 1400, SIZE = 65536 };
    uint8_t run[PACKED_MAX], *image = malloc(SIZE), text[20];
    size_t len = put_small_hash(run);
    struct slice value;

    (void)state;
    put_there("small", (struct store_value){.head = {run, len}, .state = ITEM_COLLECTION});
    move("small", noon);
    struct store_edit e = open_at(&to, "small", noon);
    assert_int_equal(e.state, ITEM_COLLECTION);
    assert_true(collection_find(store_edit_value(&e).data, slice_of("a"), &value));
    assert_true(slice_equals(value, slice_of("1")));
    store_edit_end(&e);

    hashed_make(image, SIZE, COLLECTION_HASH, 0, 1);
    for (uint64_t i = 0; i < FIELDS; i++)
        assert_int_equal(hashed_set(image, (struct slice){text, u64_to_text(text, i)}, slice_of("v")),
                         COLLECTION_NEW);
    put_there("large", (struct store_value){.head = {image, SIZE}, .state = ITEM_COLLECTION});
    free(image);
    move("large", noon);
    e = open_at(&to, "large", noon);
    hashed_check(store_edit_value(&e).data);
    assert_int_equal(collection_count(store_edit_value(&e).data), FIELDS);
    assert_true(collection_find(store_edit_value(&e).data, slice_of("399"), &value));
    store_edit_end(&e);
}

/* A collection with the maximum size of its node moves to a node with a lower limit. */
static void a_full_collection_is_moved(void **state)
{
    enum { SIZE = 100000 };
    static const uint8_t score[sizeof(double)];

    (void)state;
    for (enum collection_kind kind = COLLECTION_HASH; kind <= COLLECTION_SORTED; kind++) {
        uint8_t *image = malloc(SIZE), text[20];
        struct slice value = {score, collection_has_values(kind) ? sizeof score : 0};
        uint64_t members = 0;
        struct store_edit e;

        hashed_make(image, SIZE, kind, 0, 1);
        while (hashed_set(image, (struct slice){text, u64_to_text(text, members)}, value) == COLLECTION_NEW)
            members++;
        put_there("full", (struct store_value){.head = {image, SIZE}, .state = ITEM_COLLECTION});
        free(image);
        store_set_item_max(to.store, SIZE / 2);
        move("full", noon);
        e = open_at(&to, "full", noon);
        assert_true(e.found);
        assert_in_range(store_edit_value(&e).len, SIZE / 2, SIZE);
        hashed_check(store_edit_value(&e).data);
        assert_int_equal(collection_count(store_edit_value(&e).data), members);
        store_edit_drop(&e);
        store_edit_end(&e);
    }
}

static void a_damaged_collection_is_refused(void **state)
{
    uint8_t run[PACKED_MAX];
    size_t len = put_small_hash(run);
    struct wire_item wire_item = {.key = slice_of("k"), .db = 3, .state = ITEM_COLLECTION};

    (void)state;
    run[len - 2] = 200; /* longer than the remaining bytes */
    wire_item.value = (struct slice){run, len};
    assert_int_equal(wire_item_store(to.store, to.local, &wire_item, noon, 0, NULL), STORE_TOO_BIG);
    struct store_edit e = open_at(&to, "k", noon);
    assert_false(e.found);
    store_edit_end(&e);
}

/* A brief value has one more tag on its way, even if it has as many as possible. */
static void a_brief_value_stays_brief(void **state)
{
    struct store_tags tags = {0}, back;

    (void)state;
    for (; tags.len < STORE_TAGS_MAX; tags.len++)
        tags.tags[tags.len] = tags.len + 1;
    put_there("k", (struct store_value){.head = slice_of("v"),
                                        .expires = after(noon, (span){1000}),
                                        .again = true,
                                        .brief = true,
                                        .tags = &tags});
    move("k", noon);
    struct store_edit e = open_at(&to, "k", noon);
    assert_true(e.found && e.brief);
    store_edit_tags(&e, &back);
    assert_int_equal(back.len, tags.len);
    assert_memory_equal(back.tags, tags.tags, sizeof tags.tags);
    store_edit_end(&e);
    put_there("long", (struct store_value){.head = slice_of("v")});
    move("long", noon);
    e = open_at(&to, "long", noon);
    assert_true(e.found && !e.brief);
    store_edit_end(&e);
}

/* A client gets a lease from the old node, and stores the value at the new one. The lease moves along. */
static void a_moved_lease_can_still_store_its_value(void **state)
{
    uint64_t token;
    uint32_t took;
    enum store_status why;

    (void)state;
    struct store_edit e = open_at(&from, "k", noon);
    assert_int_equal(lease_take(&e, 2000, &token), LEASE_GRANTED);
    store_edit_end(&e);
    move("k", after(noon, (span){500}));
    e = open_at(&to, "k", after(noon, (span){3600500}));
    assert_int_equal(lease_state(&e), LEASE_PENDING);
    uint64_t other;
    assert_int_equal(lease_take(&e, 2000, &other), LEASE_HELD);
    assert_int_equal(since(lease_end(&e), noon).ms, 3602000);
    struct store_value v = {.head = slice_of("v")};
    assert_int_equal(lease_fill(&e, token, v, &why, &took), FILL_STORED);
    store_edit_end(&e);
}

static void a_stale_value_stays_stale(void **state)
{
    (void)state;
    put_there("k", (struct store_value){.head = slice_of("old"),
                                        .expires = after(noon, (span){1000}),
                                        .herd = {.grace_ms = 10000, .fill_ms = 1}});
    move("k", after(noon, (span){3000}));
    struct store_edit e = open_at(&to, "k", after(noon, (span){3603000}));
    assert_false(e.found);
    assert_int_equal(lease_state(&e), LEASE_STALE);
    assert_memory_equal(store_edit_value(&e).data, "old", 3);
    store_edit_end(&e);
    e = open_at(&to, "k", after(noon, (span){3612000}));
    assert_int_equal(lease_state(&e), LEASE_ABSENT); /* the grace ends at the same time as on the old node */
    store_edit_end(&e);
}

/* The grace ends before the value is stored. From then on, clients do not see the old value, and no other
 * client gets a lease. */
static void a_moved_lease_can_last_longer_than_the_grace(void **state)
{
    struct store_edit e;
    uint64_t token;

    (void)state;
    put_there("k", (struct store_value){.head = slice_of("old"),
                                        .expires = after(noon, (span){1000}),
                                        .herd = {.grace_ms = 500}});
    e = open_at(&from, "k", after(noon, (span){1200}));
    assert_int_equal(lease_take(&e, 2000, &token), LEASE_GRANTED);
    store_edit_end(&e);
    move("k", after(noon, (span){1300}));
    e = open_at(&to, "k", after(noon, (span){3601499}));
    assert_int_equal(lease_state(&e), LEASE_STALE);
    store_edit_end(&e);
    e = open_at(&to, "k", after(noon, (span){3603199}));
    assert_int_equal(lease_state(&e), LEASE_PENDING);
    assert_int_equal(e.herd.token, token);
    assert_int_equal(since(lease_end(&e), store_edit_steady(&e)).ms, 1);
    store_edit_end(&e);
    e = open_at(&to, "k", after(noon, (span){3603200}));
    assert_int_equal(lease_state(&e), LEASE_ABSENT);
    store_edit_end(&e);
}

static void a_value_that_is_already_there_stays(void **state)
{
    (void)state;
    struct store_edit e = open_at(&to, "k", noon);
    struct store_value v = {.head = slice_of("new")};
    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    store_edit_end(&e);
    put_there("k", (struct store_value){.head = slice_of("old")});
    move("k", noon);
    e = open_at(&to, "k", noon);
    assert_memory_equal(store_edit_value(&e).data, "new", 3);
    store_edit_end(&e);
}

/* Random bytes are refused, or are a wire item that is encoded as the same bytes. */
static void damaged_wire_items_are_refused(void **state)
{
    uint64_t rng = 88172645463325252u;

    (void)state;
    put_there("some key", (struct store_value){.head = slice_of("some value"),
                                               .expires = after(noon, (span){1000}),
                                               .cas = 9,
                                               .herd = {.grace_ms = 100, .fill_ms = 1}});
    size_t len = move("some key", noon);
    uint8_t *good = malloc(len), *back = malloc(ROOM);
    memcpy(good, bytes, len);
    for (size_t cut = 0; cut < len; cut++) {
        struct slice s = {good, cut};
        struct wire_item wire_item;
        assert_false(wire_item_take(&s, &wire_item));
    }
    for (unsigned i = 0; i < 200000; i++) {
        uint8_t *broken = malloc(len);
        struct wire_item wire_item;

        memcpy(broken, good, len);
        rng ^= rng << 13, rng ^= rng >> 7, rng ^= rng << 17;
        broken[rng % len] ^= (uint8_t)(rng >> 32);
        struct slice s = {broken, len};
        if (wire_item_take(&s, &wire_item)) {
            size_t used = len - s.len;
            assert_int_equal(wire_item_size(&wire_item), used);
            wire_item_put(back, &wire_item);
            if (wire_item.left_ms != TTL_SENT_MAX_MS) /* it may have been cut */
                assert_memory_equal(back, broken, used);
        }
        free(broken);
    }
    free(good);
    free(back);
}

/* Both nodes know that the group was dropped. If a node has asked for the key before the drop was settled,
 * it may get an older item. */
static void an_item_of_a_dropped_group_is_not_stored(void **state)
{
    enum { WHO = 5 };
    struct slice name = slice_of("k");
    const struct group_drop drop = {.db = 3, .names = &name, .len = 1, .begun_by = WHO};
    uint64_t before = store_settled_drops(to.store);

    (void)state;
    assert_true(store_drop_groups(to.store, &drop));
    for (unsigned i = 0; i < 3; i++) {
        struct wire_item wire_item = {.db = 3, .key = slice_of("k1"), .value = slice_of("new")};
        struct store_edit e;

        if (i == 1)
            store_settle_drops(to.store, WHO);
        assert_int_equal(wire_item_store(to.store, to.local, &wire_item, noon,
                                         i < 2 ? before : store_settled_drops(to.store), NULL),
                         STORE_OK);
        e = open_at(&to, "k1", noon);
        assert_int_equal(e.found, i == 2);
        store_edit_end(&e);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_properties_of_a_value_are_moved, begin, end),
        cmocka_unit_test_setup_teardown(the_time_on_the_way_counts_for_value_grace_and_lease, begin, end),
        cmocka_unit_test(the_longest_ttl_is_cut_in_both_directions),
        cmocka_unit_test_setup_teardown(a_value_without_expiry_and_an_empty_one, begin, end),
        cmocka_unit_test_setup_teardown(a_large_value_is_moved, begin, end),
        cmocka_unit_test_setup_teardown(a_collection_is_moved, begin, end),
        cmocka_unit_test_setup_teardown(a_full_collection_is_moved, begin, end),
        cmocka_unit_test_setup_teardown(a_damaged_collection_is_refused, begin, end),
        cmocka_unit_test_setup_teardown(a_brief_value_stays_brief, begin, end),
        cmocka_unit_test_setup_teardown(a_moved_lease_can_still_store_its_value, begin, end),
        cmocka_unit_test_setup_teardown(a_moved_lease_can_last_longer_than_the_grace, begin, end),
        cmocka_unit_test_setup_teardown(a_stale_value_stays_stale, begin, end),
        cmocka_unit_test_setup_teardown(a_value_that_is_already_there_stays, begin, end),
        cmocka_unit_test_setup_teardown(an_item_of_a_dropped_group_is_not_stored, begin, end),
        cmocka_unit_test_setup_teardown(damaged_wire_items_are_refused, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
