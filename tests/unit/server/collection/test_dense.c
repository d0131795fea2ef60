/* test_dense.c - compares dense collections with a simple list, by random changes. Each state must also come
 * out of a draft, and survive its conversion for other nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/dense_draft.h"
#include "server/collection/member_walk.h"
#include "server/collection/portable.h"
#include "server/collection/sorted.h"

enum { TEXT_MAX = 300, MOMENTS = 50, SEEDS = 150 };

static uint64_t rng;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

/* ---- the model ---- */

struct text {
    uint8_t data[TEXT_MAX];
    size_t len;
};
struct row {
    struct text member, value;
    double moment;
};
static struct row *rows[DENSE_COUNT_MAX + 1]; /* in the order of the collection */
static uint32_t count;
static struct collection_head head;

/* How often a seed makes each of the things that need wider columns: one time in so many, or never. */
static struct {
    uint32_t names, texts, long_texts, wide, moments;
} mix;

static struct slice slice_in(const struct text *t)
{
    return (struct slice){t->data, t->len};
}

static bool happens(uint32_t rarity)
{
    return rarity != 0 && roll(rarity) == 0;
}

/* Returns an integer near a limit of some width, or a small one. */
static int64_t any_integer(uint32_t range)
{
    uint64_t limit = UINT64_C(1) << roll(64);

    if (!happens(mix.wide))
        return roll(range);
    return (int64_t)((roll(2) ? limit : 0 - limit) + roll(3) - 1);
}

static struct text any_text(uint32_t range)
{
    static const char *const odd[] = {"", "-0", "007", "+1", "9223372036854775808", "\x80", "\xc0", "\xbf!"};
    struct text t;

    t.len = i64_to_text(t.data, any_integer(range));
    if (!happens(mix.texts))
        return t;
    if (roll(20) == 0) {
        t.len = (size_t)snprintf((char *)t.data, TEXT_MAX, "%s", odd[roll(sizeof odd / sizeof *odd)]);
    } else {
        size_t len = happens(mix.long_texts) ? 245 + roll(15) : t.len + 1 + t.data[t.len - 1] % 12;

        memset(t.data + t.len, 'x', len - t.len);
        t.len = len;
    }
    return t;
}

static struct text any_value(void)
{
    static const double odd[] = {-0.0, 0.5, INFINITY, -INFINITY, 0x1p53, -0x1p53, 1e300};
    double score = happens(mix.texts * 20) ? odd[roll(sizeof odd / sizeof *odd)] : (double)any_integer(40);
    struct text t = {.len = head.kind == COLLECTION_SORTED ? sizeof score : 0};

    memcpy(t.data, &score, sizeof score);
    return head.kind == COLLECTION_HASH ? any_text(20000) : t;
}

static double any_moment(void)
{
    return head.kind == COLLECTION_HASH && happens(mix.moments) ? 1 + roll(MOMENTS) : COLLECTION_NEVER;
}

static uint32_t index_of(struct slice member)
{
    uint32_t i = 0;

    while (i < count && !slice_equals(slice_in(&rows[i]->member), member))
        i++;
    return i;
}

static bool comes_before(const struct row *a, const struct row *b)
{
    struct sorted_place place = {.by = SORTED_BY_BOTH, .member = slice_in(&b->member)};

    if (head.kind != COLLECTION_SORTED)
        return !collection_is_ordered(&head.kind) ||
               collection_compare_integers(slice_in(&a->member), place.member) < 0;
    place.score = score_of(slice_in(&b->value));
    return sorted_is_before(slice_in(&a->member), slice_in(&a->value), &place);
}

static void model_remove(uint32_t i)
{
    free(rows[i]);
    memmove(rows + i, rows + i + 1, (--count - i) * sizeof *rows);
}

static void model_set(const struct row *row)
{
    uint32_t i = index_of(slice_in(&row->member));

    head.flags =
        collection_flags_with(&head, slice_in(&row->member), slice_in(&row->value), count + (i == count));
    if (i < count && head.kind != COLLECTION_SORTED) {
        *rows[i] = *row;
        return;
    }
    if (i < count)
        model_remove(i);
    for (i = count++; i > 0 && !comes_before(rows[i - 1], row); i--)
        rows[i] = rows[i - 1];
    *(rows[i] = malloc(sizeof *row)) = *row;
}

/* ---- the collection. It has no spare bytes, so that a sanitizer sees each access behind it. ---- */

static uint8_t *image;
static size_t room;

static void begin(uint64_t seed)
{
    static const uint32_t rarities[] = {0, 0, 1, 3, 40, 1000}, names[] = {3, 40, 400, 2500};

    while (count > 0)
        model_remove(count - 1);
    rng = seed * 0x9e3779b97f4a7c15;
    mix = (typeof(mix)){names[roll(4)], rarities[roll(6)], rarities[roll(6)], rarities[roll(6)],
                        rarities[roll(6)]};
    head = (struct collection_head){.kind = (uint8_t)(COLLECTION_HASH + seed % 3)};
    room = 2 * sizeof(struct dense);
    dense_make(image = realloc(image, room), head.kind, 0);
}

static void set(struct row row, bool keeps_value)
{
    bool is_known = index_of(slice_in(&row.member)) < count;
    enum collection_set how;
    size_t needed = room;

    for (unsigned tries = 0;; tries++) {
        how = keeps_value
                  ? dense_set_moment(image, &needed, slice_in(&row.member), row.moment)
                  : dense_set(image, &needed, slice_in(&row.member), slice_in(&row.value), row.moment);
        if (how != COLLECTION_FULL)
            break;
        if (needed == 0) {
            assert_true(count >= DENSE_SORTED_MAX || mix.long_texts != 0);
            return;
        }
        assert_true(tries == 0 && needed > room);
        image = realloc(image, room = needed);
    }
    assert_int_equal(how, is_known ? COLLECTION_KNOWN : COLLECTION_NEW);
    model_set(&row);
}

static void change(bool grows)
{
    struct row row = {any_text(mix.names), any_value(), any_moment()};
    uint32_t i = roll(count + 1), gone = roll(4);

    if (i < count && roll(grows ? 4 : 1) == 0)
        row.member = rows[i]->member;
    if (i < count && head.kind == COLLECTION_HASH && roll(8) == 0) {
        set((struct row){rows[i]->member, rows[i]->value, row.moment}, true);
    } else if (roll(10) < (grows ? 9u : 3u)) {
        set(row, false);
    } else if (i + gone <= count && roll(8) == 0) {
        dense_remove_range(image, i, gone);
        while (gone-- > 0)
            model_remove(i);
    } else {
        i = index_of(slice_in(&row.member));
        assert_int_equal(dense_remove(image, slice_in(&row.member)), i < count);
        if (i < count)
            model_remove(i);
        dense_forget_moments(image);
    }
}

/* ---- comparing ---- */

/* `other` has the fields that have not expired at `now`, and their times are later by `ahead`. */
static void compare(const uint8_t *other, double now, double ahead)
{
    struct slice member, value;
    struct members m;
    double moment;

    (collection_is_dense(other) ? dense_check : hashed_check)(other);
    assert_int_equal(other[1] & COLLECTION_ENCODING, head.flags);
    members_begin(&m, other, MEMBERS_ALL);
    for (uint32_t i = 0; i < count; i++) {
        if (rows[i]->moment <= now)
            continue;
        assert_true(members_next(&m, &member, &value) && m.moment == rows[i]->moment + ahead);
        assert_true(slice_equals(member, slice_in(&rows[i]->member)));
        assert_true(slice_equals(value, slice_in(&rows[i]->value)));
        assert_true(collection_find_until(other, member, &value, &moment) && moment == m.moment);
        assert_true(slice_equals(value, slice_in(&rows[i]->value)));
    }
    assert_false(members_next(&m, &member, &value));
}

static uint32_t compare_times(double now)
{
    double due = COLLECTION_NEVER;
    uint32_t overdue = 0;
    struct slice field;

    for (uint32_t i = 0; i < count; i++) {
        overdue += rows[i]->moment <= now;
        due = rows[i]->moment < due ? rows[i]->moment : due;
    }
    assert_int_equal(collection_overdue(image, now), overdue);
    assert_true(collection_next_due_field(image, &field) == due);
    assert_true(due == COLLECTION_NEVER || rows[index_of(field)]->moment == due);
    return overdue;
}

/* A draft gets the members backwards if it has to sort them. */
static void compare_draft(void)
{
    bool sorts = head.kind == COLLECTION_SORTED || collection_is_ordered(&head.kind);
    static struct dense_draft draft;
    uint8_t *built;

    dense_draft_begin(&draft, head.kind, head.flags);
    for (uint32_t i = 0; i < count; i++) {
        const struct row *r = rows[sorts ? count - 1 - i : i];
        struct slice member = slice_in(&r->member), value = slice_in(&r->value);

        if (dense_draft_add(&draft, member, value, r->moment) == COLLECTION_FULL) {
            assert_true(mix.long_texts != 0);
            return;
        }
        assert_int_equal(dense_draft_add(&draft, member, value, r->moment), COLLECTION_KNOWN);
    }
    dense_draft_write(&draft, built = malloc(dense_draft_end(&draft)));
    compare(built, MEMBERS_ALL, 0);
    free(built);
}

static void compare_after_a_move(double now)
{
    bool is_spent = compare_times(now) == count;
    struct portable p;
    uint8_t *arrived;
    size_t size;

    assert_true(portable_of(&p, image, rng, now));
    assert_false(collection_is_dense(p.bytes.data));
    /* Older nodes read a long one like this. */
    assert_true(p.bytes.len <= PACKED_MAX || hashed_size_of(p.bytes.data, p.bytes.len) > 0);
    assert_true((size = collection_arrival_size(p.bytes)) > 0);
    assert_true(collection_arrive(arrived = malloc(size), size, p.bytes, 7));
    if (is_spent)
        assert_true(collection_is_spent(arrived, now + 7));
    else
        compare(arrived, now, 7);
    free(arrived);
    portable_free(&p);
}

static void dense_collections_agree_with_a_simple_list(void **state)
{
    uint32_t most = 0;

    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed);
        for (unsigned round = 0; round < 16; round++) {
            for (unsigned step = 0; step < 3 + mix.names / 8; step++)
                change(round % 12 < 8);
            most = count > most ? count : most;
            compare(image, MEMBERS_ALL, 0);
            compare_draft();
            if (count > 0)
                compare_after_a_move(round % 2 ? roll(MOMENTS + 5) : MEMBERS_ALL);
        }
        assert_int_equal(collection_arrival_size((struct slice){image, dense_length(image)}), 0);
    }
    assert_int_equal(most, DENSE_COUNT_MAX);
}

/* ---- memory ---- */

static size_t length_of_300(enum collection_kind kind, const char *format, uint32_t first)
{
    static uint8_t bytes[DENSE_BODY_MAX];
    size_t all = sizeof bytes;
    char member[32], value[8];

    dense_make(bytes, kind, 0);
    for (uint32_t i = 0; i < 300; i++) {
        snprintf(member, sizeof member, "%s%u", format, first + i);
        snprintf(value, sizeof value, "%u", i % 60);
        assert_int_equal(dense_set(bytes, &all, slice_of(member), slice_of(value), COLLECTION_NEVER),
                         COLLECTION_NEW);
    }
    return dense_length(bytes) - sizeof(struct dense);
}

static void members_need_few_bytes(void **state)
{
    (void)state;
    assert_int_equal(length_of_300(COLLECTION_SET, "", 100000), 300 * 3);
    assert_int_equal(length_of_300(COLLECTION_SET, "user:", 100), 300 * (8 + 2));
    assert_int_equal(length_of_300(COLLECTION_HASH, "", 0), 300 * 4);
}

/* ---- scans ---- */

static bool seen[DENSE_COUNT_MAX];

static void see(void *arg, struct slice member, struct slice)
{
    int64_t number;

    ++*(uint32_t *)arg;
    if (slice_to_i64(member, &number) && number < DENSE_COUNT_MAX)
        seen[number] = true;
}

enum event { NOTHING, GETS_TEXT, GETS_INDEX, LOSES_INDEX };

static void scan_with(enum event event)
{
    enum { MEMBERS = 600, SIZE = 32768 };
    uint8_t *dense = malloc(SIZE), *hashed = malloc(SIZE), text[20];
    uint32_t visits = 0, steps = 0;
    uint64_t cursor = 0;
    size_t all = SIZE;

    memset(seen, 0, sizeof seen);
    dense_make(dense, COLLECTION_SET, 0);
    hashed_make(hashed, SIZE, COLLECTION_SET, 0, 1);
    for (uint64_t i = 0; i < MEMBERS; i++) {
        struct slice member = {text, u64_to_text(text, i)};

        dense_set(dense, &all, member, (struct slice){0}, COLLECTION_NEVER);
        hashed_set(hashed, member, (struct slice){0});
    }
    do {
        if (++steps == 20 && event == GETS_TEXT)
            dense_set(dense, &all, slice_of("text"), (struct slice){0}, COLLECTION_NEVER);
        if (event == (steps < 20 ? LOSES_INDEX : GETS_INDEX))
            cursor = hashed_scan(hashed, cursor, see, &visits);
        else
            cursor = dense_scan(dense, cursor, 10, see, &visits);
        assert_true(cursor <= INT32_MAX);
    } while (cursor != 0);
    assert_true(steps >= 20 && (event != NOTHING || visits == MEMBERS));
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_true(seen[i]);
    free(dense);
    free(hashed);
}

static void a_scan_is_complete_even_if_the_layout_changes(void **state)
{
    (void)state;
    for (enum event event = NOTHING; event <= LOSES_INDEX; event++)
        scan_with(event);
}

/* ---- the format of 0.4.0 ---- */

static void a_small_hash_leaves_in_the_old_format(void **state)
{
    static const char old[] = "\1\10\3\0"
                              "\1a\2hi"
                              "\2"
                              "12\375\xa0\x86\1\0"
                              "\0\376\0\0\0\0\0\xff\xff\xff"
                              "\0\0\0\0\0\0\xf0\x7f"
                              "\0\0\0\0\0\0\0\x40"
                              "\0\0\0\0\0\0\xf0\x7f";
    struct slice bytes = {(const uint8_t *)old, sizeof old - 1}, value;
    uint8_t run[PACKED_MAX];
    struct portable p;
    double moment;

    (void)state;
    assert_true(collection_arrive(run, collection_arrival_size(bytes), bytes, 0));
    assert_true(collection_find_until(run, slice_of("12"), &value, &moment));
    assert_true(slice_equals(value, slice_of("100000")) && moment == 2);
    assert_true(collection_find(run, slice_of(""), &value) &&
                slice_equals(value, slice_of("-1099511627776")));
    assert_true(portable_of(&p, run, 1, MEMBERS_ALL) && slice_equals(p.bytes, bytes));
    portable_free(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(dense_collections_agree_with_a_simple_list),
                                       cmocka_unit_test(members_need_few_bytes),
                                       cmocka_unit_test(a_scan_is_complete_even_if_the_layout_changes),
                                       cmocka_unit_test(a_small_hash_leaves_in_the_old_format)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
