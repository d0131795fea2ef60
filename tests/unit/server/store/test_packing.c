/* test_packing.c - a store that packs its values must look like one that does not.
 *
 * Random writes, changes and reads are compared with a simple model, while new dictionaries replace the old
 * ones and the store is too small for all items. Further tests show how much memory is saved, and when a
 * dictionary is freed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <pthread.h>
#include <stdatomic.h>
#include <cmocka.h>

#include "server/pack/pack.h"
#include "server/store/item.h"
#include "server/store/packing/plain_copies.h"
#include "server/store/packing/repack.h"
#include "server/store/packing/unpack_ahead.h"
#include "server/store/store_inside.h"

enum { KEYS = 4000, VALUE_MAX = 70000, MIB = 1 << 20 };

struct model_item {
    bool present;
    uint32_t len;
    uint8_t *value;
};

struct rig {
    struct store *store;
    struct store_local *local;
    struct model_item items[KEYS];
    instant now;
    uint64_t rng;
    unsigned hits;
    bool thaws;
};

static uint32_t roll(struct rig *r, uint32_t n)
{
    r->rng ^= r->rng << 13;
    r->rng ^= r->rng >> 7;
    r->rng ^= r->rng << 17;
    return (uint32_t)((r->rng >> 20) % n);
}

static struct key key_of(struct rig *r, uint32_t k, char text[32])
{
    int len = snprintf(text, 32, "%s:%u", k % 10 == 0 ? "image" : "user", k);

    return store_key(r->store, (struct slice){(uint8_t *)text, (size_t)len});
}

/* Writes a value that resembles the others, as the JSON of one application does. One key in ten has random
 * bytes instead. */
static uint32_t make_value(struct rig *r, uint32_t k, uint32_t len, uint8_t *to)
{
    static const char *const cities[] = {"Berlin", "Lisbon", "Osaka", "Quito", "Tunis", "Uppsala", "Vilnius"};
    char record[200];
    uint32_t at = 0;

    while (k % 10 == 0 && at < len)
        to[at++] = (uint8_t)roll(r, 256);
    while (at < len) {
        int n = snprintf(
            record, sizeof record,
            "{\"id\":%u,\"email\":\"user%u@example.com\",\"city\":\"%s\",\"active\":%s,\"visits\":%u}", k,
            roll(r, 100000), cities[roll(r, 7)], roll(r, 2) ? "true" : "false", roll(r, 1000));
        uint32_t part = (uint32_t)n < len - at ? (uint32_t)n : len - at;
        memcpy(to + at, record, part);
        at += part;
    }
    return len;
}

static void has_value(struct rig *r, struct model_item *m, struct slice value)
{
    assert_true(m->present);
    assert_int_equal(value.len, m->len);
    assert_memory_equal(value.data, m->value, m->len);
    r->hits++;
}

static void do_put(struct rig *r, uint32_t k)
{
    static uint8_t bytes[VALUE_MAX];
    char text[32];
    struct key key = key_of(r, k, text);
    uint32_t len = make_value(r, k, roll(r, 60) == 0 ? roll(r, VALUE_MAX) : 50 + roll(r, 600), bytes);
    uint32_t cut = roll(r, 4) == 0 ? roll(r, len + 1) : len;
    struct store_value v = {
        .head = {bytes, cut}, .tail = {bytes + cut, len - cut}, .wants_cas = roll(r, 9) == 0};
    struct store_edit e;

    if (roll(r, 5) == 0)
        v.expires = after(r->now, (span){1 + roll(r, 100000)});
    store_edit_begin(r->store, r->local, &key, r->now, &e);
    if (e.found && roll(r, 2) == 0)
        has_value(r, &r->items[k], store_edit_value(&e));
    if (store_edit_put(&e, &v) == STORE_OK) {
        r->items[k].present = true;
        r->items[k].len = len;
        memcpy(r->items[k].value, bytes, len);
        has_value(r, &r->items[k], store_edit_value(&e));
    }
    store_edit_end(&e);
}

/* Changes an existing item in one of the ways in which handlers do this. */
static void do_change(struct rig *r, uint32_t k)
{
    char text[32];
    struct key key = key_of(r, k, text);
    struct model_item *m = &r->items[k];
    struct store_edit e;
    uint32_t at;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    if (e.found) {
        switch (roll(r, 5)) {
        case 0:
            store_edit_drop(&e);
            m->present = false;
            break;
        case 1:
            (void)store_edit_expire(&e, after(r->now, (span){1 + roll(r, 100) * INT64_C(86400000)}));
            break;
        case 2: (void)store_edit_cas(&e); break;
        case 3: /* SETRANGE */
            at = roll(r, m->len + 1);
            if (at + 3 <= VALUE_MAX && store_edit_write(&e, at, slice_of("new")) == STORE_OK) {
                memcpy(m->value + at, "new", 3);
                m->len = at + 3 > m->len ? at + 3 : m->len;
            }
            break;
        case 4: { /* prepend of memcached */
            struct store_value v = {
                .head = slice_of("more"), .tail = store_edit_value(&e), .expires = e.expires};
            if (m->len + 4 <= VALUE_MAX && store_edit_put(&e, &v) == STORE_OK) {
                memmove(m->value + 4, m->value, m->len);
                memcpy(m->value, "more", 4);
                m->len += 4;
            }
        }
        }
        if (e.found)
            has_value(r, m, store_edit_value(&e));
    }
    store_edit_end(&e);
}

static void do_peek(struct rig *r, uint32_t k)
{
    char text[32];
    struct key key = key_of(r, k, text);
    struct store_peek peek, look;
    enum peek_status status = store_peek(r->store, r->local, &key, r->now, true, &peek);

    assert_int_equal(store_look(r->store, r->local, &key, r->now, false, &look) == PEEK_MISS,
                     status == PEEK_MISS);
    if (status == PEEK_MISS) {
        r->items[k].present = false;
        return;
    }
    has_value(r, &r->items[k], (struct slice){peek.value, peek.len});
    assert_int_equal(look.len, peek.len);
    assert_true(status == PEEK_BLOB || store_peek_ok(&peek));
    if (status == PEEK_BLOB)
        blob_unpin(&peek.blob);
}

static void check_scanned(void *arg, const struct scan_item *item)
{
    struct rig *r = arg;
    char number[16] = "";
    const uint8_t *colon = memchr(item->key.data, ':', item->key.len);

    memcpy(number, colon + 1, item->key.len - (size_t)(colon + 1 - item->key.data));
    assert_int_equal(item->len, scan_value(item).len);
    has_value(r, &r->items[atoi(number)], scan_value(item));
}

static void run_maintenance(struct rig *r)
{
    while (store_pack(r->local, r->now, 1000) || store_tick(r->store, 0, r->now, 1000))
        ;
}

static void churn(struct rig *r, unsigned steps)
{
    for (unsigned i = 0; i < steps; i++) {
        uint32_t k = roll(r, KEYS);
        switch (roll(r, 6)) {
        case 0:
        case 1: do_put(r, k); break;
        case 2: do_change(r, k); break;
        default: do_peek(r, k); break;
        }
        if (roll(r, 10) == 0)
            store_thaw(r->local, r->now, r->thaws);
        if (roll(r, 20) == 0)
            r->now.ms += roll(r, 30);
        if (roll(r, 300) == 0) {
            store_pack(r->local, r->now, 200);
            r->thaws = roll(r, 3) == 0;
            store_tick(r->store, 0, r->now, 200);
        }
    }
    store_check(r->store);
}

static struct rig *rig_new(uint64_t memory, const char *policy, uint64_t seed)
{
    struct rig *r = calloc(1, sizeof *r);
    char err[200] = "";
    const char *why = NULL;
    struct store_config config = {.memory_max = memory,
                                  .item_max = 8 * MIB,
                                  .shards = 1,
                                  .workers = 1,
                                  .segment_bytes = 256 * 1024,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find(policy),
                                  .seed = seed};

    assert_non_null(r);
    r->store = store_new(&config, err, sizeof err);
    assert_non_null(r->store);
    r->local = store_local_new(r->store);
    r->now = (instant){1700000000000};
    r->rng = seed * 2654435761u + 88172645463325252u;
    for (unsigned k = 0; k < KEYS; k++)
        assert_non_null(r->items[k].value = malloc(VALUE_MAX));
    assert_true(store_set_packing(r->store, PACK_ALWAYS, &why));
    return r;
}

static void rig_free(struct rig *r)
{
    store_local_free(&r->local);
    store_free(&r->store);
    for (unsigned k = 0; k < KEYS; k++)
        free(r->items[k].value);
    free(r);
}

static struct store_stats stats_of(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats;
}

/* Replaces the dictionary. Until no item uses the previous one, this has to wait. */
static void learn(struct rig *r)
{
    for (unsigned tries = 0; !store_train(r->store, true); tries++) {
        assert_true(tries < 10);
        run_maintenance(r);
    }
}

static void readers_get_plain_values(void **state)
{
    static const char *const policies[] = {"s3fifo", "lru", "fifo", "gdsf", "arc", "wtinylfu", "adaptive"};

    (void)state;
    for (unsigned p = 0; p < sizeof policies / sizeof *policies; p++) {
        struct rig *r = rig_new(p % 2 == 0 ? 64 * MIB : 4 * MIB, policies[p], p + 1);
        churn(r, 5000);
        for (unsigned i = 0; i < 6; i++) {
            learn(r);
            churn(r, 3000);
            for (uint64_t cursor = 0;;)
                if ((cursor = store_scan(r->store, STORE_ALL_DATABASES, cursor, 100, r->now, check_scanned,
                                         r)) == 0)
                    break;
            run_maintenance(r);
            assert_true(stats_of(r).packed > 100);
        }
        assert_true(r->hits > 10000);
        assert_true(stats_of(r).thawed > 0);
        rig_free(r);
    }
}

static void fill(struct rig *r)
{
    for (uint32_t k = 0; k < KEYS; k++)
        do_put(r, k);
}

static void existing_values_are_packed_too(void **state)
{
    struct rig *r = rig_new(64 * MIB, "lru", 7);
    const char *why;
    struct store_stats before, packed;

    (void)state;
    assert_true(store_set_packing(r->store, PACK_NEVER, &why));
    fill(r);
    before = stats_of(r);
    assert_int_equal(before.packed, 0);
    assert_true(store_set_packing(r->store, PACK_ALWAYS, &why));
    learn(r);
    run_maintenance(r);
    packed = stats_of(r);
    assert_int_equal(packed.items, before.items);
    assert_true(packed.packed >
                KEYS * 8 / 10); /* all but the random ones and those that are too short or long */
    assert_true(packed.packed_bytes * 3 < packed.packed_plain_bytes);
    assert_true(packed.value_bytes < before.value_bytes);
    for (uint32_t k = 0; k < KEYS; k++)
        do_peek(r, k);
    assert_int_equal(stats_of(r).items, KEYS);
    rig_free(r);
}

static void put(struct store *store, struct store_local *local, const char *name, struct slice value)
{
    struct key key = store_key(store, slice_of(name));
    struct store_value v = {.head = value};
    struct store_edit e;

    store_edit_begin(store, local, &key, (instant){1}, &e);
    if (value.len != 0)
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    else
        store_edit_drop(&e);
    store_edit_end(&e);
}

static void store_similar(struct rig *r, uint32_t from, uint32_t to)
{
    for (uint32_t k = from; k < to; k++) {
        char name[32];
        uint8_t value[600];
        snprintf(name, sizeof name, "more:%u", k);
        put(r->store, r->local, name, (struct slice){value, make_value(r, 10 * k + 1, sizeof value, value)});
    }
}

static void packing_begins_when_it_saves_more_than_it_needs(void **state)
{
    struct rig *r = rig_new(64 * MIB, "lru", 12);

    (void)state;
    store_similar(r, 0, 1000);
    assert_false(store_train(r->store, false));
    assert_int_equal(stats_of(r).dictionary_bytes, 0);
    store_similar(r, 1000, 10000);
    for (unsigned i = 0; i < 100 && stats_of(r).packed == 0; i++) {
        (void)store_train(r->store, false); /* its thread may have been faster */
        run_maintenance(r);
    }
    assert_int_equal(stats_of(r).packed, 10000);
    rig_free(r);
}

/* Returns a store in which 10,000 similar values are packed. */
static struct rig *packed_rig(uint64_t memory, const char *policy)
{
    struct rig *r = rig_new(memory, policy, 13);

    store_similar(r, 0, 10000);
    learn(r);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10000);
    return r;
}

static void assert_value(struct rig *r, const char *name, struct slice value)
{
    struct key key = store_key(r->store, slice_of(name));
    struct store_peek peek;
    enum peek_status status = store_peek(r->store, r->local, &key, r->now, true, &peek);

    assert_int_not_equal(status, PEEK_MISS);
    assert_true(slice_equals((struct slice){peek.value, peek.len}, value));
    if (status == PEEK_BLOB)
        blob_unpin(&peek.blob);
}

static void writers_pack_nothing(void **state)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");

    (void)state;
    assert_int_equal(store_pack_need(r->local), PACK_NEED_NONE);
    store_similar(r, 9000, 11000);
    assert_int_equal(stats_of(r).packed, 9000);
    assert_true(stats_of(r).pack_backlog_bytes >= 2000 * 600);
    assert_int_equal(store_pack_need(r->local), PACK_NEED_SOON);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 11000);
    assert_int_equal(stats_of(r).pack_backlog_bytes, 0);
    assert_int_equal(store_pack_need(r->local), PACK_NEED_NONE);
    rig_free(r);
}

static void a_value_in_the_place_of_an_incompressible_one_is_packed(void **state)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");
    uint8_t value[600];

    (void)state;
    put(r->store, r->local, "more:x", (struct slice){value, make_value(r, 10, sizeof value, value)});
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10000);
    put(r->store, r->local, "more:x", (struct slice){value, make_value(r, 11, sizeof value, value)});
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    rig_free(r);
}

static void values_that_are_never_evicted_do_not_wait_when_memory_is_short(void **state)
{
    struct rig *r = packed_rig(16 * MIB, "lru");

    (void)state;
    assert_true(store_set_policy(r->store, EVICT_NOTHING, NULL));
    for (uint32_t k = 10000; k < 50000; k += 100) { /* plain, they would need 25 MB */
        store_similar(r, k, k + 100);
        if (store_pack_need(r->local) == PACK_NEED_NOW)
            (void)store_pack(r->local, r->now, 0);
    }
    assert_int_equal(stats_of(r).items, 50000);
    store_check(r->store);
    rig_free(r);
}

/* Returns a store in which no key that begins with "kept:" is evicted. */
static struct rig *lasting_rig(bool has_rule)
{
    static _Atomic uint8_t databases[STORE_DATABASES_MAX];
    struct rig *r = packed_rig(16 * MIB, "lru");

    if (has_rule)
        assert_true(store_set_keep(r->store, slice_of("kept:*"), databases, 4 * MIB));
    else
        assert_true(store_set_policy(r->store, EVICT_NOTHING, NULL));
    return r;
}

static bool takes(struct rig *r, uint32_t k, struct slice head, struct slice tail)
{
    struct store_value v = {.head = head, .tail = tail};
    struct store_edit e;
    char name[32];
    bool ok;

    snprintf(name, sizeof name, "kept:%u", k);
    struct key key = store_key(r->store, slice_of(name));
    store_edit_begin(r->store, r->local, &key, r->now, &e);
    ok = store_edit_put(&e, &v) == STORE_OK;
    store_edit_end(&e);
    return ok;
}

static void a_full_store_overwrites_packed_values(void **state)
{
    static uint8_t page[40000]; /* a blob, if it is plain */
    const struct slice none = {NULL, 0}, values[] = {{page, sizeof page}, {page, 6000}, {page, 600}};

    (void)state;
    for (unsigned has_rule = 0; has_rule < 2; has_rule++) {
        struct rig *r = lasting_rig(has_rule);
        uint32_t k = 0;

        make_value(r, 1, sizeof page, page);
        while (takes(r, k, values[k % 3], none)) {
            k++;
            (void)store_pack(r->local, r->now, 1000);
        }
        run_maintenance(r);
        while (takes(r, k, (struct slice){page, PACK_VALUE_MIN - 1}, none))
            k++;
        for (k = 0; k < 30; k++) {
            struct slice same = values[k % 3];

            assert_true(takes(r, k, same, none));
            assert_true(takes(r, k, (struct slice){page, 100}, (struct slice){page + 100, same.len - 100}));
        }
        assert_value(r, "kept:0", values[0]);
        assert_true(takes(r, 1, (struct slice){page, 3000}, none));
        assert_value(r, "kept:1", (struct slice){page, 3000});
        store_check(r->store);
        rig_free(r);
    }
}

/* A worker cannot pack between the commands of a script. */
static void one_request_stores_more_than_fits_plain(void **state)
{
    uint8_t value[12000];

    (void)state;
    for (unsigned has_rule = 0; has_rule < 2; has_rule++) {
        struct rig *r = lasting_rig(has_rule);
        uint32_t count = has_rule ? 500 : 2000; /* one and a half times the memory */

        for (uint32_t k = 0; k < count; k++)
            assert_true(takes(r, k, (struct slice){value, make_value(r, 1, sizeof value, value)},
                              (struct slice){NULL, 0}));
        assert_int_equal(store_pack_need(r->local), PACK_NEED_NOW);
        (void)store_pack(r->local, r->now, 0);
        assert_int_equal(stats_of(r).packed, 10000 + count);
        store_check(r->store);
        rig_free(r);
    }
}

/* The log takes values of up to 32 KB here, so a page is a blob while it is plain. */
static void pages_are_packed_and_thawed(void **state)
{
    static uint8_t page[PACK_VALUE_MAX + 1];
    struct rig *r = packed_rig(64 * MIB, "adaptive");
    struct slice longest = {page, make_value(r, 1, sizeof page, page) - 1}, too_long = {page, sizeof page};

    (void)state;
    put(r->store, r->local, "page:longest", longest);
    put(r->store, r->local, "page:too long", too_long);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    assert_in_range(stats_of(r).blob_bytes, sizeof page, sizeof page * 3 / 2);
    store_check(r->store);
    /* A page that is read often gets a plain copy. That does not keep a saturated worker from thawing it. */
    for (uint32_t i = 0; i < r->store->shards_len; i++)
        plain_copies_round(r->store->shards[i].packing.copies, MIB);
    for (unsigned i = 0; i < 10; i++)
        assert_value(r, "page:longest", longest);
    assert_int_equal(stats_of(r).packed, 10001);
    assert_in_range(stats_of(r).plain_copies_bytes, longest.len, 2 * longest.len);
    for (unsigned i = 0; i < 10; i++) {
        store_thaw(r->local, r->now, true);
        assert_value(r, "page:longest", longest);
        assert_value(r, "page:too long", too_long);
    }
    assert_int_equal(stats_of(r).packed, 10000);
    assert_true(stats_of(r).blob_bytes >= 2 * longest.len);
    store_check(r->store);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    rig_free(r);
}

static struct slice page_of(struct rig *r, uint32_t len)
{
    static uint8_t page[PACK_VALUE_MAX];

    return (struct slice){page, make_value(r, 1, len, page)};
}

static void begin_to_pack_a_page(struct rig *r)
{
    put(r->store, r->local, "page", page_of(r, 200000));
    for (unsigned step = 0; step < 8; step++)
        assert_true(store_pack(r->local, r->now, 0));
    assert_int_equal(stats_of(r).packed, 10000);
}

static void anything_may_happen_between_the_steps_of_a_page(void **state)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");
    struct slice page;

    (void)state;
    begin_to_pack_a_page(r);
    put(r->store, r->local, "page", page = page_of(r, 200000));
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    assert_value(r, "page", page);

    /* The same value returns, but another dictionary has got the number of the old one. */
    begin_to_pack_a_page(r);
    store_flush(r->store);
    (void)store_train(r->store, false);
    store_similar(r, 20000, 30000);
    put(r->store, r->local, "page", page);
    learn(r);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    assert_value(r, "page", page);

    begin_to_pack_a_page(r);
    store_check(r->store);
    rig_free(r);
}

static uint64_t queue_key(struct rig *r, const char *name)
{
    struct key key = store_key(r->store, slice_of(name));

    return unpack_ahead_add(r->local, &key);
}

static struct slice put_packed_page(struct rig *r, const char *name)
{
    struct slice page = page_of(r, 200000);

    put(r->store, r->local, name, page);
    run_maintenance(r);
    return page;
}

static struct rig *rig_that_unpacks_ahead(void)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");

    assert_false(unpack_ahead_is_on(r->local));
    assert_value(r, "first", put_packed_page(r, "first"));
    assert_true(unpack_ahead_is_on(r->local));
    return r;
}

static unsigned count_steps(struct rig *r, uint64_t ticket)
{
    unsigned steps = 0;

    while (unpack_ahead_step(r->local, ticket))
        steps++;
    return steps;
}

static void a_read_uses_the_page_that_was_unpacked_ahead(void **state)
{
    struct rig *r = rig_that_unpacks_ahead();
    struct slice page = put_packed_page(r, "page");
    struct key key = store_key(r->store, slice_of("page"));
    uint64_t ticket = queue_key(r, "page");
    struct store_peek peek;

    (void)state;
    assert_int_equal(queue_key(r, "page"), ticket);
    assert_int_equal(queue_key(r, "missing"), 0);
    assert_true(queue_key(r, "first") > ticket);
    assert_int_equal(count_steps(r, ticket), 12);
    assert_int_equal(store_peek(r->store, r->local, &key, r->now, true, &peek), PEEK_BLOB);
    assert_false(peek.fetched);
    assert_true(slice_equals((struct slice){peek.value, peek.len}, page));
    blob_unpin(&peek.blob);
    rig_free(r);
}

static void anything_may_happen_while_a_page_is_unpacked_ahead(void **state)
{
    struct rig *r = rig_that_unpacks_ahead();
    struct slice page = put_packed_page(r, "read");
    uint64_t ticket;

    (void)state;
    assert_true(unpack_ahead_step(r->local, queue_key(r, "read")));
    assert_value(r, "read", page);

    assert_true(unpack_ahead_step(r->local, ticket = queue_key(r, "first")));
    page = put_packed_page(r, "first");
    (void)count_steps(r, ticket);
    assert_value(r, "first", page);

    (void)put_packed_page(r, "flushed");
    assert_true(unpack_ahead_step(r->local, ticket = queue_key(r, "flushed")));
    store_flush(r->store);
    (void)store_train(r->store, false);
    assert_int_equal(stats_of(r).dictionary_bytes, 0);
    assert_int_equal(count_steps(r, ticket), 11);
    rig_free(r);
}

static void pages_that_nobody_reads_are_limited_and_dropped(void **state)
{
    struct rig *r = rig_that_unpacks_ahead();
    uint64_t before = blob_bytes_total();

    (void)state;
    for (char name[] = "a"; name[0] <= 'h'; name[0]++) {
        (void)put_packed_page(r, name);
        (void)unpack_ahead_step(r->local, queue_key(r, name));
    }
    assert_in_range(blob_bytes_total() - before, MIB / 2, MIB);
    for (unsigned i = 0; i < UNPACK_AHEAD_IDLE_TICKS; i++)
        unpack_ahead_tick(r->local);
    assert_int_equal(blob_bytes_total(), before);
    assert_false(unpack_ahead_is_on(r->local) || unpack_ahead_step(r->local, 1));
    rig_free(r);
}

/* Packed, these pages are longer than the other items of the log may be. */
static void a_full_store_keeps_long_pages_packed(void **state)
{
    struct rig *r = packed_rig(12 * MIB, "lru");
    struct slice page = page_of(r, PACK_VALUE_MAX);
    struct store_edit e;
    char name[32];

    (void)state;
    make_value(r, 10, 25000, (uint8_t *)page.data);
    for (unsigned i = 0; i < 400; i++) {
        snprintf(name, sizeof name, "page:%u", roll(r, 500));
        page.len = PACK_VALUE_MAX - roll(r, 10000);
        put(r->store, r->local, name, page);
        run_maintenance(r);
        struct key key = store_key(r->store, slice_of(name));
        store_edit_begin(r->store, r->local, &key, r->now, &e);
        assert_in_range(e.stored.len, e.shard->log_item_max, shard_packed_item_max(e.shard));
        assert_int_not_equal(store_edit_cas(&e), 0); /* this stores the item again */
        store_edit_end(&e);
        assert_value(r, name, page);
    }
    assert_true(stats_of(r).evicted > 0 && stats_of(r).packed_plain_bytes > 36 * MIB);
    store_check(r->store);
    rig_free(r);
}

/* These values shrink to a half, which is still too long for the log. */
static void a_useless_dictionary_is_not_made_again_at_once(void **state)
{
    static uint8_t value[200000];
    struct rig *r = rig_new(64 * MIB, "lru", 15);

    (void)state;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)roll(r, 16);
    for (char name[] = "a"; name[0] <= 'z'; name[0]++)
        put(r->store, r->local, name, (struct slice){value, sizeof value});
    learn(r);
    run_maintenance(r);
    for (unsigned round = 0; round < 3; round++)
        assert_false(store_train(r->store, false));
    assert_int_equal(stats_of(r).dictionary_bytes, 0);
    rig_free(r);
}

static void a_long_value_that_is_changed_in_place_stays_plain(void **state)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");
    struct key key = store_key(r->store, slice_of("bitmap"));
    struct store_edit e;

    (void)state;
    store_edit_begin(r->store, r->local, &key, r->now, &e);
    assert_int_equal(store_edit_write(&e, 200000, slice_of("x")), STORE_OK);
    store_edit_end(&e);
    learn(r);
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10000);
    put(r->store, r->local, "bitmap", page_of(r, 200000));
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10001);
    rig_free(r);
}

static void a_long_bitmap_stays_plain_if_it_is_stored_as_a_whole(void **state)
{
    static uint8_t bits[200000];
    struct rig *r = packed_rig(64 * MIB, "adaptive");

    (void)state;
    for (unsigned i = 0; i < 20000; i++)
        bits[roll(r, sizeof bits)] |= (uint8_t)(1 << roll(r, 8));
    put(r->store, r->local, "bitmap", (struct slice){bits, sizeof bits});
    run_maintenance(r);
    assert_int_equal(stats_of(r).packed, 10000);
    rig_free(r);
}

static void edited_values_do_not_keep_the_trainer_busy(void **state)
{
    struct rig *r = rig_new(64 * MIB, "lru", 15);
    struct store_edit e;

    (void)state;
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) {
        struct key key = store_key(r->store, slice_of(name));

        store_edit_begin(r->store, r->local, &key, r->now, &e);
        assert_int_equal(store_edit_write(&e, 0, page_of(r, 200000)), STORE_OK);
        store_edit_end(&e);
    }
    learn(r);
    run_maintenance(r);
    for (unsigned round = 0; round < 3; round++)
        assert_false(store_train(r->store, false));
    rig_free(r);
}

/* Many clients compress only their longer values. */
static void compressed_values_do_not_keep_others_plain(void **state)
{
    static const char *const prefixes[] = {"views", "more"};
    uint8_t value[2700];
    const char *why;
    char name[32];

    (void)state;
    for (unsigned p = 0; p < sizeof prefixes / sizeof *prefixes; p++) {
        struct rig *r = rig_new(64 * MIB, "lru", 14);

        assert_true(store_set_packing(r->store, PACK_NEVER, &why));
        for (uint32_t k = 0; k < 4000; k++) {
            snprintf(name, sizeof name, "%s:x%u", prefixes[p], k);
            put(r->store, r->local, name, (struct slice){value, make_value(r, 10, sizeof value, value)});
            if (k % 200 == 0)
                store_similar(r, k, k + 200);
        }
        assert_true(store_set_packing(r->store, PACK_ALWAYS, &why));
        (void)store_train(r->store, false); /* its thread may have been faster */
        run_maintenance(r);
        assert_in_range(stats_of(r).packed, 4000, 4100); /* the dictionary may contain a few others */
        assert_true(stats_of(r).packed_bytes * 4 < stats_of(r).packed_plain_bytes);
        rig_free(r);
    }
}

static void read_similar(struct rig *r, uint32_t k)
{
    char name[32];
    struct store_peek peek;

    snprintf(name, sizeof name, "more:%u", k);
    struct key key = store_key(r->store, slice_of(name));
    assert_int_equal(store_peek(r->store, r->local, &key, r->now, true, &peek), PEEK_HIT);
}

/* Reads each of the first 100 keys 50 times, and 2,500 others twice. */
static void read_few_often(struct rig *r, bool thaws)
{
    for (uint32_t i = 0; i < 5000; i++) {
        read_similar(r, roll(r, 100));
        read_similar(r, (thaws ? 1000 : 5000) + i / 2);
        store_thaw(r->local, r->now, thaws);
    }
}

static void only_values_with_many_reads_are_thawed(void **state)
{
    struct rig *r = packed_rig(64 * MIB, "adaptive");

    (void)state;
    read_few_often(r, true);
    assert_in_range(stats_of(r).thawed, 95, 100);
    assert_int_equal(stats_of(r).packed, 10000 - stats_of(r).thawed);
    run_maintenance(r);
    read_few_often(r, false);
    assert_int_equal(stats_of(r).packed, 10000);
    rig_free(r);

    r = packed_rig(64 * MIB, "adaptive");
    assert_true(store_set_policy(r->store, EVICT_NOTHING, NULL));
    read_few_often(r, true);
    assert_int_equal(stats_of(r).thawed, 0);
    rig_free(r);
}

static void old_dictionaries_are_freed(void **state)
{
    struct rig *r = rig_new(64 * MIB, "lru", 8);
    uint64_t one;

    (void)state;
    fill(r);
    learn(r);
    run_maintenance(r);
    (void)store_train(r->store, false);
    one = stats_of(r).dictionary_bytes;
    assert_in_range(one, PACK_DICTIONARY_MAX / 8, 6 * PACK_DICTIONARY_MAX);
    for (unsigned i = 0; i < 5; i++) {
        learn(r);
        run_maintenance(r);
        (void)store_train(r->store, false);
        assert_in_range(stats_of(r).dictionary_bytes, 1, one * 3 / 2);
    }
    /* A dictionary contains pieces of values. They must not stay after a flush. */
    store_flush(r->store);
    (void)store_train(r->store, false);
    assert_int_equal(stats_of(r).dictionary_bytes, 0);
    for (uint32_t k = 0; k < KEYS; k++)
        r->items[k].present = false;
    churn(r, 10000);
    learn(r);
    churn(r, 10000);
    rig_free(r);
}

/* ---- prefixes ---- */

enum { KINDS = 6, OF_EACH = 6000, PHRASE = 40, PHRASES = 1000, PHRASES_EACH = 12 };

/* Stores values of several kinds. Each kind has its own phrases, and all together are too many for a single
 * dictionary. `begin` comes before each key. */
static void store_kinds(struct rig *r, const char *begin, bool own_prefixes)
{
    static uint8_t phrases[KINDS][PHRASES][PHRASE];
    uint8_t value[PHRASES_EACH * PHRASE];
    char name[64];

    for (size_t i = 0; i < sizeof phrases; i++)
        ((uint8_t *)phrases)[i] = (uint8_t)('a' + roll(r, 26));
    for (unsigned i = 0; i < KINDS * OF_EACH; i++) {
        unsigned kind = i % KINDS;
        for (unsigned p = 0; p < PHRASES_EACH; p++)
            memcpy(value + (size_t)p * PHRASE, phrases[kind][roll(r, PHRASES)], PHRASE);
        snprintf(name, sizeof name, "%skind%u:%u", begin, own_prefixes ? kind : 0, i);
        put(r->store, r->local, name, (struct slice){value, sizeof value});
    }
}

/* Returns the memory of the items when they are packed. */
static uint64_t packed_bytes_of(const char *begin, bool own_prefixes, uint64_t *dictionaries)
{
    struct rig *r = rig_new(256 * MIB, "lru", 11);
    uint64_t bytes;

    store_kinds(r, begin, own_prefixes);
    learn(r);
    run_maintenance(r);
    (void)store_train(r->store, false);
    store_check(r->store);
    bytes = stats_of(r).value_bytes;
    *dictionaries = stats_of(r).dictionary_bytes;
    rig_free(r);
    return bytes;
}

static void large_prefixes_have_dictionaries_of_their_own(void **state)
{
    uint64_t common, own, one, many;

    (void)state;
    common = packed_bytes_of("", false, &one);
    own = packed_bytes_of("", true, &many);
    assert_in_range(own, 1, common * 85 / 100);
    assert_in_range(many, one * KINDS, one * (KINDS + 2));
    /* If all keys begin with the name of the application, the second part of the key counts. */
    own = packed_bytes_of("app:", true, &many);
    assert_in_range(own, 1, common * 85 / 100);
}

/* ---- readers without a lock ---- */

struct race {
    struct store *store;
    struct store_local *local;
    _Atomic bool stop;
};

static void *read_foo(void *arg)
{
    struct race *r = arg;
    struct key key = store_key(r->store, slice_of("foo"));
    struct store_peek peek;

    while (!atomic_load_explicit(&r->stop, memory_order_relaxed))
        if (store_peek(r->store, r->local, &key, (instant){1}, true, &peek) == PEEK_HIT &&
            store_peek_ok(&peek))
            assert_int_equal(peek.len, 1);
    return NULL;
}

/* While a reader looks at an item, its place may be reused for a value that looks like a packed item with the
 * same key. No value is packed here, so the reader has no packer. */
static void readers_notice_a_reused_place(void **state)
{
    enum { WRITES = 700000, PAD = 120 };
    struct rig *r = rig_new(64 * MIB, "fifo", 9);
    struct race race = {r->store, store_local_new(r->store), false};
    uint32_t fake[3] = {word0_make(3, 8, ITEM_PACKED), 0, 0};
    uint8_t junk[1200], pad[PAD] = {0};
    const char *why;
    pthread_t reader;

    (void)state;
    assert_true(store_set_packing(r->store, PACK_NEVER, &why));
    memcpy(&fake[1], "foo", 3);
    for (size_t at = 0; at < sizeof junk; at += sizeof fake)
        memcpy(junk + at, fake, sizeof fake);
    pthread_create(&reader, NULL, read_foo, &race);
    for (unsigned i = 0; i < WRITES; i++) { /* foo is at another place of the log each time */
        put(r->store, r->local, "pad", (struct slice){pad, 1 + i % 24 * 4});
        put(r->store, r->local, "foo", slice_of("v"));
        put(r->store, r->local, "foo", (struct slice){NULL, 0});
        put(r->store, r->local, "pad", (struct slice){NULL, 0});
        put(r->store, r->local, "junk", (struct slice){junk, sizeof junk});
        put(r->store, r->local, "junk", (struct slice){NULL, 0});
    }
    atomic_store(&race.stop, true);
    pthread_join(reader, NULL);
    store_local_free(&race.local);
    rig_free(r);
}

/* A key that is nearly as large as the log allows makes its item a blob, even if the value is short. */
static void long_keys_keep_their_values(void **state)
{
    struct rig *r = rig_new(64 * MIB, "lru", 10);
    static uint8_t name[STORE_KEY_MAX], value[1000];
    struct store_value v = {.head = {value, make_value(r, 1, sizeof value, value)}};
    struct store_edit e;

    (void)state;
    fill(r);
    learn(r);
    memset(name, 'k', sizeof name);
    for (size_t len = 30000; len < sizeof name; len += 100) {
        struct key key = store_key(r->store, (struct slice){name, len});
        store_edit_begin(r->store, r->local, &key, r->now, &e);
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
        assert_true(slice_equals(store_edit_value(&e), v.head));
        store_edit_end(&e);
    }
    rig_free(r);
}

/* With an argument, only the tests run whose names match it. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(readers_get_plain_values),
        cmocka_unit_test(existing_values_are_packed_too),
        cmocka_unit_test(packing_begins_when_it_saves_more_than_it_needs),
        cmocka_unit_test(writers_pack_nothing),
        cmocka_unit_test(a_value_in_the_place_of_an_incompressible_one_is_packed),
        cmocka_unit_test(values_that_are_never_evicted_do_not_wait_when_memory_is_short),
        cmocka_unit_test(a_full_store_overwrites_packed_values),
        cmocka_unit_test(one_request_stores_more_than_fits_plain),
        cmocka_unit_test(pages_are_packed_and_thawed),
        cmocka_unit_test(anything_may_happen_between_the_steps_of_a_page),
        cmocka_unit_test(a_read_uses_the_page_that_was_unpacked_ahead),
        cmocka_unit_test(anything_may_happen_while_a_page_is_unpacked_ahead),
        cmocka_unit_test(pages_that_nobody_reads_are_limited_and_dropped),
        cmocka_unit_test(a_full_store_keeps_long_pages_packed),
        cmocka_unit_test(a_useless_dictionary_is_not_made_again_at_once),
        cmocka_unit_test(a_long_value_that_is_changed_in_place_stays_plain),
        cmocka_unit_test(a_long_bitmap_stays_plain_if_it_is_stored_as_a_whole),
        cmocka_unit_test(edited_values_do_not_keep_the_trainer_busy),
        cmocka_unit_test(compressed_values_do_not_keep_others_plain),
        cmocka_unit_test(only_values_with_many_reads_are_thawed),
        cmocka_unit_test(old_dictionaries_are_freed),
        cmocka_unit_test(large_prefixes_have_dictionaries_of_their_own),
        cmocka_unit_test(readers_notice_a_reused_place),
        cmocka_unit_test(long_keys_keep_their_values),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
