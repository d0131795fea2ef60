/* test_collection.c - compares hashes and sets in both layouts with a simple list, by random changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/member_walk.h"
#include "server/collection/packed.h"

enum { NAMES = 3000, ROOM = 8 << 20 };

static uint64_t rng;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

/* ---- the model: which names are members, and from which byte their values are made ---- */

struct model {
    bool there, seen;
    uint32_t len;
    uint8_t byte;
};
static struct model model[NAMES];
static uint32_t count;
static uint8_t bytes[100000];

static struct slice name_of(uint32_t i, char text[300])
{
    int len = snprintf(text, 300, "%u", i);

    if (i % 50 == 0) { /* some names are so long that one byte cannot store their length */
        memset(text + len, 'x', 260);
        len += 260;
    }
    return (struct slice){(uint8_t *)text, i == 1 ? 0 : (size_t)len};
}

static struct slice value_of(const struct model *m, bool has_values)
{
    memset(bytes, m->len % 3 == 0 ? '1' + m->byte % 9 : m->byte, m->len); /* some are numbers */
    return (struct slice){bytes, has_values ? m->len : 0};
}

static uint32_t index_of(struct slice name)
{
    uint32_t index = 0;

    for (size_t i = 0; i < name.len && name.data[i] != 'x'; i++)
        index = index * 10 + name.data[i] - '0';
    return name.len == 0 ? 1 : index;
}

/* ---- the collection, in one of both layouts ---- */

struct subject {
    uint8_t *image;
    size_t len;
    bool has_values;
};

static void compare(struct subject *s)
{
    struct slice member, value;
    struct members walk;
    uint32_t seen = 0;
    char text[300];

    if (collection_is_hashed(s->image)) {
        uint32_t next = hashed_load(s->image, name_of(0, text)); /* whether the member exists or not */

        hashed_check(s->image);
        while (next != 0)
            next = hashed_load_next(s->image, next);
    } else
        dense_check(s->image);
    assert_int_equal(collection_count(s->image), count);
    for (uint32_t i = 0; i < NAMES; i++) {
        model[i].seen = false;
        assert_int_equal(collection_find(s->image, name_of(i, text), &value), model[i].there);
        if (model[i].there)
            assert_true(slice_equals(value, value_of(&model[i], s->has_values)));
    }
    for (members_begin(&walk, s->image, MEMBERS_ALL); members_next(&walk, &member, &value);) {
        struct model *m = &model[index_of(member)];

        assert_true(m->there && !m->seen && slice_equals(value, value_of(m, s->has_values)));
        m->seen = true;
        seen++;
    }
    assert_int_equal(seen, count);
}

static void become_hashed(struct subject *s)
{
    uint8_t *to = malloc(ROOM);
    struct slice member, value;
    struct dense_walk walk;

    dense_walk_begin(&walk, s->image, 0);
    hashed_make(to, dense_hashed_size(walk, 0), s->image[0], s->image[1] & COLLECTION_ENCODING, rng);
    while (dense_walk_next(&walk, &member, &value))
        assert_int_equal(hashed_set(to, member, value), COLLECTION_NEW);
    free(s->image);
    s->image = to;
}

static void set(struct subject *s, uint32_t i)
{
    struct model *m = &model[i];
    bool was_there = m->there, is_new;
    struct slice name, value;
    char text[300];

    if (!was_there || s->has_values)
        *m = (struct model){.there = true,
                            .len = roll(200) == 0  ? roll(50000)
                                   : roll(10) == 0 ? roll(400)
                                                   : roll(20),
                            .byte = (uint8_t)roll(256)};
    name = name_of(i, text);
    value = value_of(m, s->has_values);
    count += !was_there;
    if (!collection_is_hashed(s->image)) {
        size_t room = PACKED_MAX;
        enum collection_set how = dense_set(s->image, &room, name, value, COLLECTION_NEVER);

        if (how != COLLECTION_FULL) {
            assert_int_equal(how == COLLECTION_NEW, !was_there);
            return;
        }
        become_hashed(s);
    }
    enum collection_set how = hashed_set(s->image, name, value);
    if (how == COLLECTION_FULL) {
        size_t size = hashed_wants(s->image, name, value, COLLECTION_NEVER);

        assert_true(size > 0 && size <= ROOM);
        hashed_lengthen(s->image, size);
        how = hashed_set(s->image, name, value);
    }
    assert_int_not_equal(how, COLLECTION_FULL);
    is_new = how == COLLECTION_NEW;
    assert_int_equal(is_new, !was_there);
}

static void unset(struct subject *s, uint32_t i)
{
    char text[300];
    struct slice name = name_of(i, text);
    bool was_there = model[i].there;

    model[i].there = false;
    count -= was_there;
    if (!collection_is_hashed(s->image)) {
        assert_int_equal(dense_remove(s->image, name), was_there);
        return;
    }
    assert_int_equal(hashed_remove(s->image, name), was_there);
    size_t shorter = hashed_could_be(s->image);
    if (shorter != 0)
        hashed_shorten(s->image, shorter);
}

static void begin(struct subject *s, enum collection_kind kind, uint64_t seed)
{
    rng = seed * 104729;
    memset(model, 0, sizeof model);
    count = 0;
    *s = (struct subject){.image = malloc(PACKED_MAX), .has_values = kind == COLLECTION_HASH};
    dense_make(s->image, kind, 0);
}

static void collections_agree_with_a_simple_list(void **state)
{
    struct subject s;

    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        begin(&s, seed % 3 == 0 ? COLLECTION_SET : COLLECTION_HASH, seed);
        uint32_t names = seed % 2 ? NAMES : 60;
        for (unsigned phase = 0; phase < 6; phase++) {
            for (unsigned step = 0; step < 2 * names; step++) {
                if (roll(8) < (phase % 2 ? 2u : 6u))
                    set(&s, roll(names));
                else
                    unset(&s, roll(names));
            }
            compare(&s);
        }
        for (uint32_t i = 0; i < names; i++)
            unset(&s, i);
        compare(&s);
        if (collection_is_hashed(s.image)) /* its memory was released, too */
            assert_true(((struct hashed *)(void *)s.image)->heap.size < 16 * 1024);
        free(s.image);
    }
}

/* ---- scans while the collection changes ---- */

static void see(void *arg, struct slice member, struct slice value)
{
    (void)arg, (void)value;
    model[index_of(member)].seen = true;
}

static void a_scan_returns_all_members_that_stay(void **state)
{
    struct subject s;

    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        uint64_t cursor = 0;
        unsigned steps = 0;

        begin(&s, COLLECTION_SET, seed);
        become_hashed(&s);
        /* Even names stay. Odd ones are added or removed during the scan. */
        for (uint32_t i = 0; i < NAMES; i++)
            if (i % 2 == 0 || seed % 2)
                set(&s, i);
        for (uint32_t i = 0; i < NAMES; i++)
            model[i].seen = false;
        do {
            cursor = hashed_scan(s.image, cursor, see, NULL);
            for (unsigned n = 0; n < 4; n++) {
                uint32_t i = roll(NAMES / 2) * 2 + 1;
                seed % 2 ? unset(&s, i) : set(&s, i);
            }
        } while (cursor != 0 && ++steps < 100000);
        assert_int_equal(cursor, 0);
        for (uint32_t i = 0; i < NAMES; i += 2)
            assert_true(model[i].seen);
        free(s.image);
    }
}

/* Returns a large set with all names. */
static struct subject full_set(uint64_t seed)
{
    struct subject s;

    begin(&s, COLLECTION_SET, seed);
    become_hashed(&s);
    for (uint32_t i = 0; i < NAMES; i++)
        set(&s, i);
    return s;
}

/* Scans half of the first image, and goes on with the second one. Returns the number of steps there. */
static unsigned scan_two(const uint8_t *first, const uint8_t *second)
{
    uint64_t cursor = 0;
    unsigned steps = 0;

    for (uint32_t i = 0; i < NAMES; i++)
        model[i].seen = false;
    for (unsigned i = 0; i < 2048; i++)
        cursor = hashed_scan(first, cursor, see, NULL);
    assert_in_range(cursor, 1, INT32_MAX);
    for (; cursor != 0; steps++)
        cursor = hashed_scan(second, cursor, see, NULL);
    for (uint32_t i = 0; i < NAMES; i++)
        assert_true(model[i].seen);
    return steps;
}

static void a_scan_goes_on_after_a_move(void **state)
{
    struct subject s = full_set(1);
    size_t len = ((const struct hashed *)(const void *)s.image)->heap.size,
           size = hashed_size_of(s.image, len);
    uint8_t *moved = malloc(size);

    (void)state;
    assert_true(hashed_take_over(moved, size, s.image, len, 0, NULL));
    assert_int_equal(scan_two(s.image, moved), 2048);
    free(moved);
    free(s.image);
}

static void a_scan_begins_again_if_the_seed_has_changed(void **state)
{
    struct subject first = full_set(1), second = full_set(2);

    (void)state;
    assert_int_equal(scan_two(first.image, second.image), 4096);
    free(first.image);
    free(second.image);
}

static void count_member(void *arg, struct slice member, struct slice value)
{
    (void)member, (void)value;
    ++*(uint32_t *)arg;
}

static void a_scan_of_more_buckets_than_its_cursor_can_name_returns_all_members(void **state)
{
    enum { MEMBERS = 300000 };
    size_t size = hashed_size(COLLECTION_SET, 8 * MEMBERS, MEMBERS);
    uint8_t *image = malloc(size);
    uint64_t cursor = 0;
    uint32_t seen = 0;

    (void)state;
    hashed_make(image, size, COLLECTION_SET, 0, 1);
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_int_equal(hashed_set(image, (struct slice){(uint8_t *)&i, sizeof i}, (struct slice){0}),
                         COLLECTION_NEW);
    while ((cursor = hashed_scan(image, cursor, count_member, &seen)) != 0)
        assert_true(cursor <= INT32_MAX);
    assert_int_equal(seen, MEMBERS);
    free(image);
}

static void random_picks_are_evenly_distributed(void **state)
{
    enum { MEMBERS = 100, DRAWS = 200000 };
    unsigned drawn[MEMBERS + 2] = {0};
    struct slice member, value;
    struct subject s;

    (void)state;
    begin(&s, COLLECTION_SET, 5);
    become_hashed(&s);
    for (uint32_t i = 2; i < MEMBERS + 2; i++)
        set(&s, i);
    for (unsigned i = 0; i < DRAWS; i++) {
        hashed_any(s.image, &rng, &member, &value);
        drawn[index_of(member)]++;
    }
    for (uint32_t i = 2; i < MEMBERS + 2; i++)
        assert_in_range(drawn[i], DRAWS / MEMBERS * 8 / 10, DRAWS / MEMBERS * 12 / 10);
    free(s.image);
}

/* ---- images from other nodes ---- */

static void damaged_images_are_refused(void **state)
{
    struct subject s, copy;
    unsigned refused = 0;

    (void)state;
    begin(&s, COLLECTION_HASH, 9);
    become_hashed(&s);
    for (uint32_t i = 0; i < 500; i++)
        set(&s, i);
    for (uint32_t i = 0; i < 200; i++)
        unset(&s, roll(500));
    size_t len = ((struct hashed *)(void *)s.image)->heap.size;
    size_t size = hashed_size_of(s.image, len);
    assert_true(size > 0);
    copy = (struct subject){.image = malloc(size), .len = size, .has_values = true};
    assert_true(hashed_take_over(copy.image, size, s.image, len, 0, NULL));
    compare(&copy);
    free(copy.image);
    for (unsigned i = 0; i < 2000; i++) {
        uint32_t at = roll((uint32_t)len);
        uint8_t was = s.image[at];

        s.image[at] = (uint8_t)roll(256);
        size = hashed_size_of(s.image, len - 4 * roll(2));
        if (size > 0) {
            copy.image = malloc(size);
            if (hashed_take_over(copy.image, size, s.image, len, 0, NULL))
                hashed_check(copy.image);
            free(copy.image);
        }
        refused += size == 0;
        s.image[at] = was;
    }
    assert_true(refused > 100);
    free(s.image);
}

/* The length of a field has a longer form from 255 bytes on, and that of a hash's value from 253 bytes on. */
static void a_small_hash_is_valid_with_fields_and_values_of_any_length(void **state)
{
    uint8_t run[PACKED_MAX], text[300];

    (void)state;
    memset(text, 'x', sizeof text);
    for (size_t n = 0; n <= sizeof text; n++) {
        struct slice both = {text, n}, sent, value;
        uint8_t arrived[PACKED_MAX];
        struct packed_writer w;

        packed_begin(&w, run, COLLECTION_HASH, 0);
        assert_true(packed_add(&w, both, both, COLLECTION_NEVER));
        sent = (struct slice){run, packed_end(&w)};
        assert_true(collection_arrival_size(sent) > 0);
        assert_true(collection_arrive(arrived, collection_arrival_size(sent), sent, 0));
        assert_true(collection_find(arrived, both, &value) && slice_equals(value, both));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(collections_agree_with_a_simple_list),
        cmocka_unit_test(a_scan_returns_all_members_that_stay),
        cmocka_unit_test(a_scan_goes_on_after_a_move),
        cmocka_unit_test(a_scan_begins_again_if_the_seed_has_changed),
        cmocka_unit_test(a_scan_of_more_buckets_than_its_cursor_can_name_returns_all_members),
        cmocka_unit_test(random_picks_are_evenly_distributed),
        cmocka_unit_test(a_small_hash_is_valid_with_fields_and_values_of_any_length),
        cmocka_unit_test(damaged_images_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
