/* test_sorted.c - compares sorted sets in both layouts with an array that is sorted again for each check, by
 * random changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/hashed.h"
#include "server/collection/order.h"
#include "server/collection/packed.h"

enum { NAMES = 2000, ROOM = 1 << 20 };

static uint64_t rng;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

/* ---- the model ---- */

struct entry {
    char name[40];
    struct slice member;
    bool there;
    double score;
};
static struct entry entries[NAMES];
static const struct entry *sorted[NAMES];
static uint32_t count;

static int compare_entries(const void *a, const void *b)
{
    const struct entry *const *x = a, *const *y = b;

    if ((*x)->score != (*y)->score)
        return (*x)->score < (*y)->score ? -1 : 1;
    return slice_compare(&(*x)->member, &(*y)->member);
}

static void sort_entries(void)
{
    count = 0;
    for (uint32_t i = 0; i < NAMES; i++)
        if (entries[i].there)
            sorted[count++] = &entries[i];
    qsort(sorted, count, sizeof *sorted, compare_entries);
}

static void begin(uint64_t seed)
{
    rng = seed * 7368787;
    for (uint32_t i = 0; i < NAMES; i++) {
        int len = snprintf(entries[i].name, sizeof entries[i].name, "%.*s%u", (int)(i % 30),
                           "a name of some length that differs", i);

        entries[i].member = (struct slice){(uint8_t *)entries[i].name, (size_t)len};
        entries[i].there = false;
    }
}

/* ---- the sorted set, in one of both layouts ---- */

struct subject {
    uint8_t *image;
    size_t len;
};

static struct slice value_of(const double *score)
{
    return (struct slice){(const uint8_t *)score, sizeof *score};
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

static void set(struct subject *s, struct entry *e, double score)
{
    struct slice value = value_of(&score);
    bool was_there = e->there;

    e->there = true;
    e->score = score;
    if (!collection_is_hashed(s->image)) {
        size_t room = PACKED_MAX;
        enum collection_set how = dense_set(s->image, &room, e->member, value, COLLECTION_NEVER);

        if (how != COLLECTION_FULL) {
            assert_int_equal(how == COLLECTION_KNOWN, was_there);
            return;
        }
        become_hashed(s);
    }
    enum collection_set how = hashed_set(s->image, e->member, value);
    if (how == COLLECTION_FULL) {
        hashed_check(s->image);
        hashed_lengthen(s->image, hashed_wants(s->image, e->member, value, COLLECTION_NEVER));
        how = hashed_set(s->image, e->member, value);
    }
    assert_int_equal(how, was_there ? COLLECTION_KNOWN : COLLECTION_NEW);
}

static void unset(struct subject *s, struct entry *e)
{
    if (!collection_is_hashed(s->image)) {
        assert_int_equal(dense_remove(s->image, e->member), e->there);
    } else {
        assert_int_equal(hashed_remove(s->image, e->member), e->there);
        size_t shorter = hashed_could_be(s->image);
        if (shorter != 0)
            hashed_shorten(s->image, shorter);
    }
    e->there = false;
}

/* ---- comparing ---- */

static void compare_walk(const struct subject *s, uint32_t rank, bool back)
{
    struct slice member, value;
    struct sorted_walk walk;

    sorted_walk_begin(&walk, s->image, rank, back);
    while (rank < count) {
        assert_true(sorted_walk_next(&walk, &member, &value));
        assert_true(slice_equals(member, sorted[rank]->member) && score_of(value) == sorted[rank]->score);
        rank += back ? UINT32_MAX : 1;
    }
    assert_false(sorted_walk_next(&walk, &member, &value));
}

static void compare_places(const struct subject *s, uint32_t rank)
{
    struct sorted_place place = {
        .by = SORTED_BY_BOTH, .score = sorted[rank]->score, .member = sorted[rank]->member};
    uint32_t first = rank, behind = rank;

    assert_int_equal(sorted_before(s->image, &place), rank);
    while (first > 0 && sorted[first - 1]->score == place.score)
        first--;
    while (behind < count && sorted[behind]->score == place.score)
        behind++;
    place.by = SORTED_BY_MEMBER;
    if (behind - first == count)
        assert_int_equal(sorted_before(s->image, &place), rank);
    place.by = SORTED_BY_SCORE;
    assert_int_equal(sorted_before(s->image, &place), first);
    place.behind = true;
    assert_int_equal(sorted_before(s->image, &place), behind);
    place.by = SORTED_BY_NOTHING;
    assert_int_equal(sorted_before(s->image, &place), count);
}

static void compare(const struct subject *s)
{
    sort_entries();
    assert_int_equal(collection_count(s->image), count);
    if (collection_is_hashed(s->image))
        hashed_check(s->image);
    else
        dense_check(s->image);
    compare_walk(s, 0, false);
    if (count == 0)
        return;
    compare_walk(s, count - 1, true);
    for (unsigned i = 0; i < 20; i++) {
        uint32_t rank = roll(count);

        compare_walk(s, rank, i % 2);
        compare_places(s, rank);
    }
}

static void sorted_sets_agree_with_a_sorted_array(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct subject s = {.image = malloc(PACKED_MAX)};
        uint32_t names = seed % 2 ? NAMES : 60, scores = seed % 3 ? 10000 : seed % 4 ? 3 : 1;

        begin(seed);
        dense_make(s.image, COLLECTION_SORTED, 0);
        for (unsigned phase = 0; phase < 8; phase++) {
            for (unsigned step = 0; step < names; step++) {
                struct entry *e = &entries[roll(names)];

                if (e->there && scores > 1 && roll(4) == 0)
                    set(&s, e, e->score + roll(9) - 4);
                else if (roll(8) < (phase % 2 ? 2u : 6u))
                    set(&s, e, (double)roll(scores) - 1);
                else
                    unset(&s, e);
            }
            compare(&s);
        }
        for (uint32_t i = 0; i < names; i++)
            unset(&s, &entries[i]);
        compare(&s);
        free(s.image);
    }
}

/* The worst cases for a tree without balance: adding in ascending or descending order, and removing from one
 * end. */
static void ascending_scores_do_not_make_the_tree_deeper(void **state)
{
    (void)state;
    for (unsigned back = 0; back < 2; back++) {
        struct subject s = {.image = malloc(PACKED_MAX)};

        begin(1);
        dense_make(s.image, COLLECTION_SORTED, 0);
        for (uint32_t i = 0; i < NAMES; i++)
            set(&s, &entries[i], back ? -(double)i : i);
        compare(&s);
        for (uint32_t i = 0; i < NAMES - 100; i++)
            unset(&s, &entries[i]);
        compare(&s);
        free(s.image);
    }
}

/* ---- images from other nodes ---- */

static void small_images_must_be_sorted(void **state)
{
    uint8_t run[PACKED_MAX];
    double one = 1, two = 2, none = 0.0 / 0.0;
    struct packed_writer w;
    size_t len;

    (void)state;
    packed_begin(&w, run, COLLECTION_SORTED, 0);
    packed_add(&w, slice_of("a"), value_of(&one), COLLECTION_NEVER);
    packed_add(&w, slice_of("b"), value_of(&two), COLLECTION_NEVER);
    len = packed_end(&w);
    assert_true(collection_arrival_size((struct slice){run, len}) > 0);
    memcpy(run + len - sizeof two, &none, sizeof none);
    assert_int_equal(collection_arrival_size((struct slice){run, len}), 0);
    memcpy(run + len - sizeof two, &one, sizeof one);
    assert_true(collection_arrival_size((struct slice){run, len}) > 0);
    run[PACKED_HEAD + 1] = 'c'; /* two members with the same score, and "c" stands before "b" */
    assert_int_equal(collection_arrival_size((struct slice){run, len}), 0);
}

static void the_tree_of_large_images_is_built_again(void **state)
{
    struct subject s = {.image = malloc(PACKED_MAX)}, copy;
    unsigned refused = 0;

    (void)state;
    begin(3);
    dense_make(s.image, COLLECTION_SORTED, 0);
    for (uint32_t i = 0; i < 500; i++)
        set(&s, &entries[i], roll(100));
    s.len = ((struct hashed *)(void *)s.image)->heap.size;
    copy.len = collection_arrival_size((struct slice){s.image, s.len});
    assert_true(copy.len > 0);
    copy.image = malloc(copy.len);
    assert_true(collection_arrive(copy.image, copy.len, (struct slice){s.image, s.len}, 0));
    compare(&copy);
    free(copy.image);
    for (unsigned i = 0; i < 2000; i++) {
        uint32_t at = roll((uint32_t)s.len);
        uint8_t was = s.image[at];

        s.image[at] = (uint8_t)roll(256);
        copy.len = collection_arrival_size((struct slice){s.image, s.len});
        if (copy.len > 0) {
            copy.image = malloc(copy.len);
            if (collection_arrive(copy.image, copy.len, (struct slice){s.image, s.len}, 0) &&
                collection_is_hashed(copy.image))
                hashed_check(copy.image);
            free(copy.image);
        }
        refused += copy.len == 0;
        s.image[at] = was;
    }
    assert_true(refused > 100);
    free(s.image);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sorted_sets_agree_with_a_sorted_array),
                                       cmocka_unit_test(ascending_scores_do_not_make_the_tree_deeper),
                                       cmocka_unit_test(small_images_must_be_sorted),
                                       cmocka_unit_test(the_tree_of_large_images_is_built_again)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
