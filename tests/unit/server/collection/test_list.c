/* test_list.c - compares lists in both layouts with an array of texts, by random changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/chain.h"

enum { ELEMENTS_MAX = 4000, ROOM = 8 << 20, TEXT_MAX = 9000 };

static uint64_t rng;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

/* ---- the model ---- */

static struct slice texts[ELEMENTS_MAX + 1];
static uint32_t count;

static struct slice any_text(void)
{
    static uint8_t bytes[TEXT_MAX];
    size_t len;

    switch (roll(20)) {
    case 0: len = roll(TEXT_MAX); break;
    case 1: len = 235 + roll(10); break;
    case 2: len = 0; break;
    case 3:
    case 4:
    case 5:
    case 6: len = i64_to_text(bytes, (int64_t)(rng >> roll(64)) * (roll(2) ? 1 : -1)); goto copy;
    default: len = roll(40);
    }
    for (size_t i = 0; i < len; i++)
        bytes[i] = (uint8_t)(roll(3) ? '0' + roll(10) : roll(256));
copy:;
    uint8_t *copy = malloc(len + 1);

    memcpy(copy, bytes, len);
    return (struct slice){copy, len};
}

static void model_insert(uint32_t at, struct slice text)
{
    memmove(texts + at + 1, texts + at, (count - at) * sizeof *texts);
    texts[at] = text;
    count++;
}

static void model_remove(uint32_t at, uint32_t n)
{
    for (uint32_t i = at; i < at + n; i++)
        free((void *)texts[i].data);
    memmove(texts + at, texts + at + n, (count - at - n) * sizeof *texts);
    count -= n;
}

/* ---- the list, in memory that is large enough for it ---- */

struct subject {
    uint8_t *image;
    size_t len;
};

static void insert(struct subject *s, uint32_t at, struct slice text)
{
    struct list_place place = list_place_before(s->image, s->len, at);
    struct element e = element_of(text);
    uint8_t run[PACKED_MAX];
    size_t len = s->len;

    if (!collection_is_hashed(s->image)) {
        if (list_insert(s->image, &s->len, place, &e))
            return;
        memcpy(run, s->image, len);
        s->len = chain_size(len);
        chain_make(s->image, s->len, run, len);
        place = chain_place(s->image, place);
    }
    while (!chain_insert(s->image, &place, &e)) {
        s->len = chain_wants(s->image, &e);
        assert_in_range(s->len, PACKED_MAX + 1, ROOM);
        chain_lengthen(s->image, s->len);
    }
}

static void take_out(struct subject *s, uint32_t at, uint32_t n)
{
    struct list_place place = list_place_before(s->image, s->len, at);
    struct list_walk walk;
    struct slice text;

    if (collection_is_hashed(s->image))
        chain_remove(s->image, &place, n);
    else
        list_remove(s->image, &s->len, place, n);
    if (at + n == count) /* these elements are the last ones */
        return;
    list_walk_begin(&walk, s->image, s->len, place, false);
    assert_true(list_walk_next(&walk, &text) && slice_equals(text, texts[at + n]));
}

/* Replaces an element. If there is no room, nothing may change. An element that is not longer always fits. */
static void exchange(struct subject *s, uint32_t at)
{
    struct list_place place = list_place_before(s->image, s->len, at);
    struct slice text = any_text();
    struct element e = element_of(text), old = element_of(texts[at]);
    bool done = collection_is_hashed(s->image) ? chain_replace(s->image, place, &e)
                                               : list_replace(s->image, &s->len, place, &e);

    assert_true(done || element_size(&e) > element_size(&old));
    if (!done) {
        free((void *)text.data);
        return;
    }
    free((void *)texts[at].data);
    texts[at] = text;
}

static void tidy(struct subject *s)
{
    uint8_t run[PACKED_MAX];
    size_t shorter;

    if (!collection_is_hashed(s->image))
        return;
    chain_tidy(s->image);
    if (chain_is_small(s->image)) {
        s->len = chain_pack(run, s->image);
        memcpy(s->image, run, s->len);
    } else if ((shorter = chain_could_be(s->image)) != 0) {
        chain_shorten(s->image, shorter);
        s->len = shorter;
    }
}

static void check(const struct subject *s)
{
    uint32_t at = roll(count + 1);
    struct list_walk walk;
    struct slice text;

    if (collection_is_hashed(s->image))
        chain_check(s->image);
    else
        assert_true(count == 0 || list_is_valid(s->image, s->len));
    assert_int_equal(collection_count(s->image), count);
    list_walk_begin(&walk, s->image, s->len, list_place_before(s->image, s->len, at), false);
    for (uint32_t i = at; i < count; i++)
        assert_true(list_walk_next(&walk, &text) && slice_equals(text, texts[i]));
    assert_null(list_walk_step(&walk));
    list_walk_begin(&walk, s->image, s->len, list_place_before(s->image, s->len, at), true);
    for (uint32_t i = at; i > 0; i--)
        assert_true(list_walk_next(&walk, &text) && slice_equals(text, texts[i - 1]));
    assert_null(list_walk_step(&walk));
}

/* Copies the list as if another node had sent it. */
static void travel(struct subject *s, uint8_t *room)
{
    struct slice bytes = {s->image, s->len};
    size_t size = collection_arrival_size(bytes);

    assert_in_range(size, PACKED_HEAD + ELEMENT_SHORTEST, ROOM);
    assert_true(collection_arrive(room, size, bytes, 0));
    memcpy(s->image, room, size);
    s->len = size;
}

static void random_changes_agree_with_an_array(void **state)
{
    uint8_t *room = malloc(ROOM);
    struct subject s = {.image = malloc(ROOM)};

    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        uint32_t most = seed % 4 == 0 ? ELEMENTS_MAX : seed % 4 == 1 ? 20 : 300;

        rng = seed * 7368787;
        count = 0;
        s.len = list_make(s.image);
        for (unsigned step = 0; step < 1200; step++) {
            uint32_t at = roll(4) ? roll(2) * count : roll(count + 1), n;
            bool grows = step / 200 % 2 == 0;

            if (count < most && (count == 0 || roll(10) < (grows ? 8U : 3U))) {
                struct slice text = any_text();

                for (n = roll(12) ? 1 : 1 + roll(most / 4 + 1); n > 0 && count < most; n--) {
                    insert(&s, at, text);
                    model_insert(at, text);
                    text = any_text();
                }
                free((void *)text.data);
            } else {
                at = at == count ? count - 1 : at;
                n = roll(12) ? 1 : 1 + roll(count - at);
                take_out(&s, at, n);
                model_remove(at, n);
            }
            if (count > 0)
                exchange(&s, roll(count));
            tidy(&s);
            if (step % 16 == 0 || most == 20)
                check(&s);
            if (step % 50 == 0 && count > 0) {
                travel(&s, room);
                check(&s);
            }
        }
        model_remove(0, count);
    }
    free(room);
    free(s.image);
}

/* If elements are added at one end and removed from the other, there are no holes, and the memory does not
 * grow. */
static void a_queue_of_constant_length_does_not_grow(void **state)
{
    struct subject s = {.image = malloc(ROOM)};
    size_t longest = 0;

    (void)state;
    rng = 1;
    count = 0;
    s.len = list_make(s.image);
    for (unsigned i = 0; i < 100000; i++) {
        insert(&s, i % 2 == 0 ? 0 : UINT32_MAX, slice_of("some twenty bytes ..."));
        if (i >= 2000) {
            struct list_place place = list_place_before(s.image, s.len, i % 2 == 0 ? 1999 : 0);

            chain_remove(s.image, &place, 1);
            tidy(&s);
            longest = s.len > longest ? s.len : longest;
        }
    }
    assert_int_equal(collection_count(s.image), 2000);
    assert_in_range(longest, 2000 * 23, 2000 * 23 * 3 / 2);
    chain_check(s.image);
    free(s.image);
}

/* Older versions of Corral have no milestones in the head of a large list, so its chunks begin earlier. */
static void a_list_from_an_older_version_arrives(void **state)
{
    enum { SHIFT = sizeof(struct milestones), HEAD = offsetof(struct chain, milestones) };
    struct subject s = {.image = malloc(ROOM)};
    uint8_t *room = malloc(ROOM);
    struct chain *h = (struct chain *)(void *)s.image;

    (void)state;
    rng = 1;
    count = 0;
    s.len = list_make(s.image);
    for (unsigned i = 0; i < 1000; i++) {
        struct slice text = any_text();

        insert(&s, count, text);
        model_insert(count, text);
    }
    for (uint32_t at = h->first, after; at != 0; at = after) {
        struct chunk *c = (struct chunk *)(void *)(s.image + at + HEAP_OVERHEAD);

        after = c->after;
        c->before -= c->before != 0 ? SHIFT : 0;
        c->after -= c->after != 0 ? SHIFT : 0;
    }
    h->first -= SHIFT;
    h->last -= SHIFT;
    memmove(s.image + HEAD, s.image + sizeof *h, s.len - sizeof *h);
    s.len -= SHIFT;
    travel(&s, room);
    check(&s);
    model_remove(0, count);
    free(room);
    free(s.image);
}

/* Otherwise, LINDEX would still be correct, but follow many links. */
static void milestones_are_spread_over_the_list(void **state)
{
    enum { ELEMENTS = 100000, AVERAGE = ELEMENTS / (MILESTONES + 1) };
    struct subject s = {.image = malloc(ROOM)};

    (void)state;
    for (unsigned where = 0; where < 4; where++) { /* at the end, at the start, in the middle, anywhere */
        const struct milestones *m = &chain_look(s.image)->milestones;
        uint32_t last = 0;

        rng = 1;
        s.len = list_make(s.image);
        for (uint32_t i = 0; i < ELEMENTS; i++)
            insert(&s,
                   where == 0   ? i
                   : where == 1 ? 0
                   : where == 2 ? i / 2
                                : roll(i + 1),
                   slice_of("some twenty bytes ..."));
        assert_int_equal(m->used, MILESTONES);
        for (uint32_t i = 0; i < m->used; last = milestone_number(m, i++))
            assert_in_range(milestone_number(m, i) - last, 1, 3 * AVERAGE);
        assert_in_range(ELEMENTS - last, 1, 3 * AVERAGE);
    }
    free(s.image);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_changes_agree_with_an_array),
                                       cmocka_unit_test(a_queue_of_constant_length_does_not_grow),
                                       cmocka_unit_test(a_list_from_an_older_version_arrives),
                                       cmocka_unit_test(milestones_are_spread_over_the_list)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
