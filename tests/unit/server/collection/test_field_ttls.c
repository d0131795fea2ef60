/* test_field_ttls.c - compares the expiry of fields, in a hash with an index, with a simple list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/hashed.h"
#include "server/collection/packed.h"

enum { NAMES = 700, MOMENTS = 1000, ROOM = 1 << 20 };

static uint64_t rng = 88172645463325252;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

static struct {
    bool there;
    uint32_t len; /* of its value */
    double moment;
} model[NAMES];

static struct slice name_of(uint32_t i, char text[16])
{
    return (struct slice){(uint8_t *)text, (size_t)snprintf(text, 16, "%u", i)};
}

static struct slice value_of(uint32_t i)
{
    static uint8_t bytes[400];

    memset(bytes, (int)i & 255, sizeof bytes);
    return (struct slice){bytes, model[i].len};
}

static void compare(const uint8_t *image)
{
    double now = roll(MOMENTS), least = COLLECTION_NEVER, moment;
    uint32_t count = 0, overdue = 0;
    struct slice value, field;
    char text[16];

    hashed_check(image);
    for (uint32_t i = 0; i < NAMES; i++) {
        assert_int_equal(hashed_find_until(image, name_of(i, text), &value, &moment), model[i].there);
        if (!model[i].there)
            continue;
        assert_true(moment == model[i].moment && slice_equals(value, value_of(i)));
        count++;
        overdue += moment <= now;
        least = moment < least ? moment : least;
    }
    assert_int_equal(hashed_count(image), count);
    assert_int_equal(hashed_overdue(image, now), overdue);
    assert_true(hashed_next_due(image, &field) == least);
    assert_true(least == COLLECTION_NEVER || model[atoi((const char *)field.data)].moment == least);
}

static void set(uint8_t *image, uint32_t i)
{
    struct slice name, value;
    char text[16];

    if (!model[i].there || roll(2))
        model[i].len = roll(5) ? roll(20) : roll(400);
    model[i].there = true;
    model[i].moment = roll(3) ? roll(MOMENTS) : COLLECTION_NEVER;
    name = name_of(i, text);
    value = value_of(i);
    while (hashed_set_until(image, name, value, model[i].moment) == COLLECTION_FULL) {
        size_t size = hashed_wants(image, name, value, model[i].moment);

        assert_true(size > 0 && size <= ROOM);
        hashed_lengthen(image, size);
    }
}

static void large_hashes_find_the_field_that_expires_next(void **state)
{
    uint8_t *image = malloc(ROOM), *other = malloc(ROOM);
    struct slice field;
    char text[16];
    size_t size;

    (void)state;
    hashed_make(image, hashed_size(COLLECTION_HASH, 0, 0), COLLECTION_HASH, 0, 7);
    for (unsigned round = 0; round < 40; round++) {
        for (unsigned step = 0; step < 200; step++) {
            uint32_t i = roll(NAMES);

            if (roll(10) < (round % 8 < 5 ? 8u : 1u)) {
                set(image, i);
            } else {
                assert_int_equal(hashed_remove(image, name_of(i, text)), model[i].there);
                model[i].there = false;
            }
        }
        compare(image);
    }
    /* The collection moves to another node, whose clock is five seconds ahead. */
    size = ((struct hashed *)(void *)image)->heap.size;
    assert_true(hashed_size_of(image, size) <= ROOM);
    assert_true(hashed_take_over(other, hashed_size_of(image, size), image, size, 5000, NULL));
    for (uint32_t i = 0; i < NAMES; i++)
        model[i].moment += 5000;
    compare(other);
    while (hashed_next_due(other, &field) != COLLECTION_NEVER) {
        model[atoi((const char *)field.data)].there = false;
        assert_true(hashed_remove(other, field));
    }
    compare(other);
    free(image);
    free(other);
}

static void invalid_expiries_are_refused(void **state)
{
    uint8_t run[PACKED_MAX];
    struct packed_writer w;
    double nothing = NAN;
    size_t len;

    (void)state;
    packed_begin(&w, run, COLLECTION_HASH, 0);
    packed_add(&w, slice_of("a"), slice_of("b"), 5);
    len = packed_end(&w);
    assert_true(collection_arrival_size((struct slice){run, len}) > 0);
    assert_int_equal(collection_arrival_size((struct slice){run, len - 1}), 0);
    run[0] = COLLECTION_SET;
    assert_int_equal(collection_arrival_size((struct slice){run, len}), 0);
    run[0] = COLLECTION_HASH;
    memcpy(run + len - sizeof nothing, &nothing, sizeof nothing);
    assert_int_equal(collection_arrival_size((struct slice){run, len}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_hashes_find_the_field_that_expires_next),
        cmocka_unit_test(invalid_expiries_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
