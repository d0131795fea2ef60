/* test_copied.c - the store reports the end of each item of which another node has a copy, and only once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "server/store/eviction/keep_watch.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, MEMORY = 16 * MIB, HOUR_MS = 3600 * 1000, CHANGE = 77 };

static struct rig rig;
static unsigned ends, prolongations;
static uint64_t ended_hash;
static instant copy_expires;

static void on_end(void *arg, const struct key *key)
{
    (void)arg;
    ends++;
    ended_hash = key->hash;
}

static void on_prolonged(void *arg, const struct key *key, instant expires, instant now)
{
    (void)arg;
    (void)key;
    assert_int_equal(now.ms, rig.now.ms);
    prolongations++;
    copy_expires = expires;
}

static uint64_t unsettled(void *arg, uint64_t hash)
{
    (void)arg;
    return hash == ended_hash ? CHANGE : 0;
}

static struct store_edit open_key(const char *name)
{
    struct key key = store_key(rig.store, slice_of(name));
    struct store_edit e;

    store_edit_begin(rig.store, rig.local, &key, rig.now, &e);
    return e;
}

static void put(const char *name, size_t size)
{
    static uint8_t bytes[MIB];
    struct store_value v = {.head = {bytes, size}, .expires = after(rig.now, (span){HOUR_MS})};
    struct store_edit e = open_key(name);

    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    store_edit_end(&e);
}

static void put_copied(size_t size)
{
    struct store_edit e;

    put("key", size);
    e = open_key("key");
    assert_false(store_edit_is_copied(&e));
    assert_true(store_edit_copied(&e) && store_edit_is_copied(&e));
    store_edit_end(&e);
    copy_expires = after(rig.now, (span){HOUR_MS});
    ends = prolongations = 0;
    ended_hash = 0;
}

static void expire(instant expires)
{
    struct store_edit e = open_key("key");

    assert_int_equal(store_edit_expire(&e, expires), STORE_OK);
    store_edit_end(&e);
}

static bool may_copy(void *arg, struct slice name)
{
    (void)arg, (void)name;
    return true;
}

static int open_store(void **state)
{
    (void)state;
    rig = rig_open(&(struct store_config){.memory_max = MEMORY,
                                          .item_max = MIB,
                                          .workers = 1,
                                          .scope = EVICT_ALLKEYS,
                                          .policy = evict_type_find("lru")});
    store_set_keep_watcher(rig.store, &(struct keep_watcher){.unsettled = unsettled});
    assert_true(store_watch_copies(rig.store, &(struct copy_watcher){on_end, on_prolonged, may_copy, NULL}));
    return 0;
}

static int close_store(void **state)
{
    (void)state;
    rig_free(&rig);
    return 0;
}

enum change { PUT, OVERWRITE, APPEND, SHORTEN, END, DROP, DROP_MOVED, CHANGES };

static void change(enum change how, struct store_edit *e)
{
    switch (how) {
    case PUT:
        assert_int_equal(store_edit_put(e, &(struct store_value){.head = slice_of("new")}), STORE_OK);
        break;
    case OVERWRITE: assert_int_equal(store_edit_write(e, 0, slice_of("new")), STORE_OK); break;
    case APPEND:
        assert_int_equal(store_edit_write(e, store_edit_value(e).len, slice_of("new")), STORE_OK);
        break;
    case SHORTEN:
        assert_int_equal(store_edit_expire(e, after(rig.now, (span){HOUR_MS - 1})), STORE_OK);
        break;
    case END: store_edit_end_copies(e); break;
    case DROP: store_edit_drop(e); break;
    case DROP_MOVED: store_edit_drop_moved(e); break;
    case CHANGES: fail();
    }
}

static void each_change_ends_the_copy_once(void **state)
{
    static const size_t sizes[] = {3, 1000, MIB / 2};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        for (enum change how = 0; how < CHANGES; how++) {
            put_copied(sizes[i]);
            struct store_edit e = open_key("key");

            change(how, &e);
            assert_false(store_edit_is_copied(&e));
            store_edit_end(&e);
            assert_int_equal(ends, 1);
            put("key", sizes[i]);
            assert_int_equal(ends, 1);
        }
    }
}

static void an_eviction_ends_the_copy(void **state)
{
    struct store_edit e;
    char name[16];

    (void)state;
    put_copied(1000);
    for (unsigned i = 0; i < 2 * MEMORY / 1000; i++) {
        snprintf(name, sizeof name, "page:%u", i);
        put(name, 1000);
    }
    assert_int_equal(ends, 1);
    e = open_key("key");
    assert_false(store_edit_copied(&e));
    store_edit_end(&e);
}

static uint64_t awaited_by_read(const char *name)
{
    struct key key = store_key(rig.store, slice_of(name));
    struct store_peek peek;

    store_keep_changes(rig.local)->seen = 0;
    (void)store_look(rig.store, rig.local, &key, rig.now, true, &peek);
    return store_keep_changes(rig.local)->seen;
}

static void replies_wait_until_the_copy_is_gone(void **state)
{
    (void)state;
    put_copied(10);
    assert_int_equal(awaited_by_read("key"), 0);
    put("key", 20);
    assert_int_equal(store_keep_changes(rig.local)->seen, CHANGE);
    assert_int_equal(awaited_by_read("key"), CHANGE);
    assert_int_equal(awaited_by_read("other"), 0);
}

static void a_longer_life_is_seldom_reported(void **state)
{
    enum { SECONDS = 3600 };

    (void)state;
    put_copied(10);
    for (unsigned i = 0; i < SECONDS; i++) {
        rig.now.ms += 1000;
        expire(after(rig.now, (span){HOUR_MS}));
        assert_in_range(since(copy_expires, rig.now).ms, HOUR_MS / 8 * 7, HOUR_MS);
    }
    assert_in_range(prolongations, 8, 16);
    expire((instant){0});
    assert_true(copy_expires.ms == 0 && ends == 0);
    expire(after(rig.now, (span){HOUR_MS}));
    assert_int_equal(ends, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_store, close_store)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_change_ends_the_copy_once),
        TEST(an_eviction_ends_the_copy),
        TEST(replies_wait_until_the_copy_is_gone),
        TEST(a_longer_life_is_seldom_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
