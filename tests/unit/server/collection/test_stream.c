/* test_stream.c - compares streams and their groups with plain arrays, by random changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/collection/stream_inside.h"

enum { ENTRIES_MAX = 3000, ROOM = 8 << 20, PAIRS_MAX = 4, TEXT_MAX = 5000, CONSUMERS = 5 };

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
    struct stream_id id;
    uint32_t pairs;
    struct slice words[2 * PAIRS_MAX];
    int consumer; /* the consumer for which it is pending, or -1 */
};
static struct entry entries[ENTRIES_MAX];
static uint32_t count;
static struct entry gone[ENTRIES_MAX]; /* removed from the stream, but still pending */
static uint32_t gone_len;
static struct stream_id last;

static struct slice copy_of(const void *bytes, size_t len)
{
    uint8_t *copy = malloc(len + 1);

    memcpy(copy, bytes, len);
    return (struct slice){copy, len};
}

static struct slice any_text(void)
{
    static uint8_t bytes[TEXT_MAX];
    size_t len = roll(30) == 0 ? roll(TEXT_MAX) : roll(12) == 0 ? 238 + roll(4) : roll(30);

    if (roll(3) == 0)
        return copy_of(bytes, i64_to_text(bytes, (int64_t)(rng >> roll(64)) * (roll(2) ? 1 : -1)));
    for (size_t i = 0; i < len; i++)
        bytes[i] = (uint8_t)roll(256);
    return copy_of(bytes, len);
}

/* Most entries have the same fields as the one before. */
static struct entry any_entry(void)
{
    static const char *const fields[] = {"temperature", "user", "7", ""};
    struct entry e = {.id = last, .pairs = roll(8) ? 2 : 1 + roll(PAIRS_MAX), .consumer = -1};

    e.id.ms += roll(3) ? 0 : roll(50) ? roll(2000) : UINT64_C(1) << (30 + roll(25));
    e.id.seq = e.id.ms != last.ms ? roll(2) * roll(300) : last.seq + 1 + roll(2) * roll(5000);
    for (uint32_t i = 0; i < e.pairs; i++) {
        const char *field = fields[roll(10) ? i : roll(4)];

        e.words[2 * i] = copy_of(field, strlen(field));
        e.words[2 * i + 1] = any_text();
    }
    return e;
}

static void free_words(struct entry *e)
{
    for (uint32_t i = 0; i < 2 * e->pairs; i++)
        free((void *)(uintptr_t)e->words[i].data);
    e->pairs = 0;
}

static void model_remove(uint32_t at)
{
    free_words(&entries[at]);
    if (entries[at].consumer >= 0)
        gone[gone_len++] = entries[at];
    memmove(entries + at, entries + at + 1, (--count - at) * sizeof *entries);
}

/* ---- the stream, in memory that is large enough for it ---- */

static uint8_t *image;

static void grow(size_t size)
{
    assert_true(size > stream_look(image)->heap.size && size <= ROOM);
    stream_lengthen(image, size);
}

static void add(void)
{
    struct entry e = any_entry();

    while (!stream_add(image, e.id, e.words, e.pairs))
        grow(stream_add_wants(image, e.words, e.pairs));
    entries[count++] = e;
    last = e.id;
}

static struct slice consumer_name(int number)
{
    static const char *const names[CONSUMERS] = {"a", "worker:2", "", "worker", "zz"};

    return slice_of(names[number]);
}

static struct stream_group *group(void)
{
    return stream_group_find(image, slice_of("group"));
}

static struct stream_consumer *consumer(int number)
{
    struct slice name = consumer_name(number);
    struct stream_consumer *c = stream_consumer_find(image, group(), name);

    while (c == NULL && (c = stream_consumer_add(image, group(), name)) == NULL)
        grow(stream_consumer_wants(image, group(), name));
    return c;
}

static void give(uint32_t at)
{
    int to = (int)roll(CONSUMERS);
    struct stream_pending *row;

    while ((row = stream_pending_give(image, group(), entries[at].id, consumer(to))) == NULL)
        grow(stream_pending_wants(image, group()));
    row->times++;
    row->delivered = halves_of(UINT64_C(1700000000000)); /* a small number would mean that it is released */
    entries[at].consumer = to;
}

static void forget_consumer(int number)
{
    uint32_t left = 0;

    if (stream_consumer_find(image, group(), consumer_name(number)) == NULL)
        return;
    stream_consumer_remove(image, group(), consumer(number));
    for (uint32_t i = 0; i < count; i++)
        if (entries[i].consumer == number)
            entries[i].consumer = -1;
    for (uint32_t i = 0; i < gone_len; i++)
        if (gone[i].consumer != number)
            gone[left++] = gone[i];
    gone_len = left;
}

static void acknowledge(struct stream_id id, bool is_pending)
{
    assert_int_equal(stream_pending_remove(image, group(), id), is_pending);
}

static void trim(void)
{
    struct stream_trim t = {.by_id = roll(2), .chunks = roll(2), .keep = count - roll(count / 4 + 1)};
    uint32_t wanted = count - (uint32_t)t.keep, before = count;
    uint64_t removed;

    if (t.by_id) {
        t.id = count > 0 && roll(10) ? entries[roll(count / 4 + 1) % count].id : last;
        for (wanted = 0; wanted < count && stream_id_compare(entries[wanted].id, t.id) < 0; wanted++)
            ;
    }
    removed = stream_trim(image, &t);
    if (t.chunks)
        assert_in_range(removed, wanted > STREAM_CHUNK_ENTRIES ? wanted - STREAM_CHUNK_ENTRIES : 0, wanted);
    else
        assert_int_equal(removed, wanted);
    while (count > before - removed)
        model_remove(0);
}

/* Copies the stream into as little memory as possible, as another node does when it receives the stream. */
static void move_on(void)
{
    size_t len = stream_cut(image), size = stream_copy_size(image, len);
    uint8_t *copy = malloc(ROOM);

    assert_in_range(size, sizeof(struct stream), len + 16);
    stream_copy(copy, size, image, len, NULL);
    free(image);
    image = copy;
}

/* ---- comparing ---- */

static void same_entry(struct stream_walk *walk, const struct entry *e)
{
    struct slice field, value;

    assert_true(stream_walk_next(walk));
    assert_int_equal(stream_id_compare(walk->id, e->id), 0);
    assert_int_equal(walk->pairs, e->pairs);
    for (uint32_t i = 0; i < e->pairs && roll(20); i++) { /* a reader may stop in the middle of an entry */
        stream_walk_pair(walk, &field, &value);
        assert_true(slice_equals(field, e->words[2 * i]) && slice_equals(value, e->words[2 * i + 1]));
    }
}

static void compare(void)
{
    struct stream_id from = count > 0 && roll(4) ? entries[roll(count)].id : last;
    struct stream_walk walk;
    uint32_t at = 0, pending = gone_len;

    stream_check(image);
    assert_int_equal(stream_look(image)->count, count);
    if (roll(2))
        roll(2) ? stream_id_up(&from) : stream_id_down(&from);
    while (at < count && stream_id_compare(entries[at].id, from) < 0)
        at++;
    stream_walk_begin(&walk, image, from, false);
    for (uint32_t i = at; i < count; i++)
        same_entry(&walk, &entries[i]);
    assert_false(stream_walk_next(&walk));
    if (at < count && stream_id_compare(entries[at].id, from) == 0)
        at++;
    stream_walk_begin(&walk, image, from, true);
    for (uint32_t i = at; i-- > 0;)
        same_entry(&walk, &entries[i]);
    assert_false(stream_walk_next(&walk));
    for (uint32_t i = 0; i < count; i++)
        pending += entries[i].consumer >= 0;
    assert_int_equal(group()->pending, pending);
}

static void compare_pending(void)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct stream_pending *row = stream_pending_find(image, group(), entries[i].id);

        assert_int_equal(row != NULL, entries[i].consumer >= 0);
        if (row != NULL)
            assert_true(slice_equals(stream_consumer_name(stream_consumer_at(image, group(), row->consumer)),
                                     consumer_name(entries[i].consumer)));
    }
}

static void step(void)
{
    uint32_t at = count > 0 ? roll(count) : 0;

    switch (roll(24)) {
    case 0: trim(); break;
    case 1: forget_consumer((int)roll(CONSUMERS)); break;
    case 2: move_on(); break;
    case 3:
        if (gone_len > 0) {
            acknowledge(gone[--gone_len].id, true);
            break;
        }
    /* fallthrough */
    case 4:
        assert_false(stream_remove(image, (struct stream_id){last.ms, last.seq + 1}));
        if (count > 0) {
            assert_true(stream_remove(image, entries[at].id));
            model_remove(at);
        }
        break;
    case 5:
    case 6:
    case 7:
        if (count > 0) {
            acknowledge(entries[at].id, entries[at].consumer >= 0);
            entries[at].consumer = -1;
        }
        break;
    case 8:
    case 9:
    case 10:
    case 11:
    case 12:
    case 13:
        if (count > 0)
            give(roll(2) ? at : count - 1);
        break;
    default:
        if (count < ENTRIES_MAX && gone_len < ENTRIES_MAX / 2)
            add();
    }
}

static void begin(uint64_t seed)
{
    struct stream_group *g;

    rng = seed;
    last = (struct stream_id){0, 0};
    image = malloc(ROOM);
    stream_make(image);
    while ((g = stream_group_add(image, slice_of("group"))) == NULL)
        grow(stream_group_wants(image, slice_of("group")));
    while (stream_group_add(image, slice_of("before")) == NULL)
        grow(stream_group_wants(image, slice_of("before")));
}

static void end(void)
{
    while (count > 0) {
        entries[0].consumer = -1;
        model_remove(0);
    }
    gone_len = 0;
    free(image);
}

static void streams_agree_with_a_model(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        begin(seed * 0x9e3779b97f4a7c15);
        for (uint32_t steps = 0; steps < 4000; steps++) {
            step();
            if (steps % 37 == 0)
                compare();
        }
        compare_pending();
        stream_group_remove(image, stream_group_find(image, slice_of("before")));
        stream_group_remove(image, group());
        stream_check(image);
        end();
    }
}

/* The bytes from another node may be damaged or forged. */
static void damaged_images_are_refused_or_harmless(void **state)
{
    uint8_t *bytes = malloc(ROOM), *copy = malloc(ROOM);
    uint32_t refused = 0;
    size_t len;

    (void)state;
    begin(77);
    for (uint32_t i = 0; i < 900; i++)
        step();
    len = stream_cut(image);
    for (uint32_t i = 0; i < 20000; i++) {
        size_t at = roll(2) ? roll((uint32_t)len) : roll(400), size;

        memcpy(bytes, image, len);
        for (uint32_t n = 1 + roll(3); n > 0; n--)
            bytes[(at + roll(8)) % len] = (uint8_t)(roll(2) ? roll(256) : roll(3));
        if ((size = stream_copy_size(bytes, len)) == 0) {
            refused++;
            continue;
        }
        assert_true(size <= len + 1024);
        stream_copy(copy, size, bytes, len, NULL);
        stream_check(copy);
    }
    assert_in_range(refused, 1000, 19000);
    end();
    free(copy);
    free(bytes);
}

static void add_one(const char *field, const char *value)
{
    const struct slice words[] = {slice_of(field), slice_of(value)};

    last.ms += 3;
    while (!stream_add(image, last, words, 1))
        grow(stream_add_wants(image, words, 1));
}

/* A program stores measurements. The names of the fields take no memory in each entry, and the memory of
 * entries that MAXLEN removes is used again. */
static void small_entries_need_little_memory(void **state)
{
    const struct stream_trim cap = {.keep = 10000, .chunks = true};
    size_t len;

    (void)state;
    begin(5);
    for (uint32_t i = 0; i < 100000; i++)
        add_one("temperature", "21.5");
    len = stream_cut(image);
    assert_true(len < 100000 * 8);
    for (uint32_t i = 0; i < 100000; i++) {
        add_one("temperature", "21.5");
        stream_trim(image, &cap);
    }
    assert_true(stream_cut(image) <= len);
    assert_true(stream_is_loose(image));
    move_on();
    assert_true(stream_look(image)->heap.size < 11000 * 8);
    end();
}

/* Otherwise, each XADD with MAXLEN would copy the whole stream. */
static void a_short_stream_of_constant_length_is_rarely_copied(void **state)
{
    const struct stream_trim caps[] = {{.keep = 100, .chunks = true}, {.keep = 100}};
    unsigned copies;

    (void)state;
    for (unsigned cap = 0; cap < 2; cap++) {
        begin(6);
        copies = 0;
        for (uint32_t i = 0; i < 10000; i++) {
            add_one("temperature", "eighteen characters");
            stream_trim(image, &caps[cap]);
            if (!stream_is_loose(image) || stream_is_small(image))
                continue;
            move_on();
            copies++;
        }
        assert_true(copies < 3);
        end();
    }
}

static void each_of_many_consumers_is_found(void **state)
{
    enum { NAMES = 700 };
    bool exists[NAMES] = {};

    (void)state;
    begin(1);
    for (unsigned i = 0; i < 20000; i++) {
        uint32_t number = roll(NAMES);
        uint8_t text[20];
        struct slice name = {text, number == 0 ? 0 : u64_to_text(text, number)};
        struct stream_consumer *c = stream_consumer_find(image, group(), name);

        assert_int_equal(c != NULL, exists[number]);
        if (c != NULL) {
            assert_true(slice_equals(stream_consumer_name(c), name));
            stream_consumer_remove(image, group(), c);
        }
        while (c == NULL && stream_consumer_add(image, group(), name) == NULL)
            grow(stream_consumer_wants(image, group(), name));
        exists[number] = c == NULL;
    }
    assert_int_not_equal(stream_copy_size(image, stream_look(image)->heap.size), 0); /* it checks the order */
    end();
}

static void each_of_many_groups_is_found(void **state)
{
    enum { NAMES = 80 };
    bool exists[NAMES] = {};

    (void)state;
    begin(1);
    for (unsigned i = 0; i < 20000; i++) {
        uint32_t number = roll(NAMES), wanted = i / 1000 % 2 == 0 ? NAMES : 5;
        uint8_t text[20];
        struct slice name = {text, number == 0 ? 0 : u64_to_text(text, number)};
        struct stream_group *g = stream_group_find(image, name);

        assert_int_equal(g != NULL, exists[number]);
        if (g != NULL) {
            assert_true(slice_equals(stream_group_name(g), name));
            stream_group_remove(image, g);
        }
        exists[number] = g == NULL && number < wanted;
        while (exists[number] && stream_group_add(image, name) == NULL)
            grow(stream_group_wants(image, name));
        if (roll(100) == 0) {
            stream_head(image)->group_index = (uint32_t)rng; /* padding in older versions */
            move_on();
        }
        assert_true(stream_look(image)->groups_len <= STREAM_GROUPS_FEW ||
                    stream_look(image)->group_index != 0);
        stream_check(image);
    }
    end();
}

static void give_to(uint64_t ms, int to)
{
    while (stream_pending_give(image, group(), (struct stream_id){ms, 0}, consumer(to)) == NULL)
        grow(stream_pending_wants(image, group()));
}

static void assert_own_rows(const struct stream_consumer *c, struct stream_id from)
{
    struct stream_own_rows own = stream_own_rows_from(image, group(), c, from);
    struct stream_rows all = stream_rows_from(image, group(), from);

    for (struct stream_pending *row; (row = stream_rows_next(image, group(), &all)) != NULL;)
        if (row->consumer == c->number)
            assert_ptr_equal(stream_own_rows_next(image, group(), &own), row);
    assert_null(stream_own_rows_next(image, group(), &own));
}

static void a_consumer_finds_its_few_entries_among_many(void **state)
{
    enum { ROWS = 2000 };

    (void)state;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        begin(seed * UINT64_C(0x9e3779b97f4a7c15));
        for (int i = 0; i < CONSUMERS; i++)
            consumer(i);
        for (uint64_t ms = 1; ms <= ROWS; ms++)
            give_to(ms, roll(200) == 0 ? (int)roll(CONSUMERS) : 0);
        for (int i = 0; i < CONSUMERS; i++) {
            assert_own_rows(consumer(i), (struct stream_id){0, 0});
            assert_own_rows(consumer(i), (struct stream_id){roll(ROWS + 10), 0});
        }
        end();
    }
}

static uint32_t first_piece_searched(int number)
{
    return stream_own_rows_from(image, group(), consumer(number), (struct stream_id){0, 0}).at.piece;
}

static void a_consumer_skips_the_older_entries_of_others(void **state)
{
    enum { ROWS = 10 * STREAM_ROWS_MAX };

    (void)state;
    begin(1);
    for (uint64_t i = 0; i < ROWS; i++)
        give_to(i + 1, i < ROWS / 2 ? 0 : 1);
    assert_int_equal(first_piece_searched(1), 5);
    give_to(1, 1);
    assert_own_rows(consumer(1), (struct stream_id){0, 0});
    give_to(1, 0);
    move_on();
    assert_own_rows(consumer(1), (struct stream_id){0, 0});
    stream_own_rows_prepare(image, group(), consumer(1));
    assert_int_equal(first_piece_searched(1), 5);

    /* older versions have no room for hints */
    heap_resize(image, &stream_head(image)->heap, (uint32_t)((uint8_t *)consumer(1) - image) - HEAP_OVERHEAD,
                sizeof(struct stream_consumer) + consumer(1)->name_len);
    move_on();
    give_to(2, 1);
    stream_own_rows_prepare(image, group(), consumer(1));
    assert_own_rows(consumer(1), (struct stream_id){0, 0});
    stream_check(image);
    end();
}

static struct stream_consumer *nameless(void)
{
    return stream_consumer_find(image, group(), slice_of(""));
}

static void release(uint64_t ms, uint64_t serial)
{
    struct stream_pending *row;

    while ((row = stream_pending_give(image, group(), (struct stream_id){ms, 0}, nameless())) == NULL)
        grow(stream_pending_wants(image, group()));
    row->delivered = halves_of(serial);
}

static void the_next_serial_number_is_the_highest(void **state)
{
    (void)state;
    begin(1);
    while (stream_consumer_add(image, group(), slice_of("")) == NULL)
        grow(stream_consumer_wants(image, group(), slice_of("")));
    release(1, 0);
    stream_note_next_serial(image, nameless(), 1);
    release(2, 7); /* as a journal does it, which notes nothing */
    assert_int_equal(stream_next_serial(image, group(), nameless()), 8);
    stream_note_next_serial(image, nameless(), 8);
    move_on();
    assert_int_equal(stream_next_serial(image, group(), nameless()), 8);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(streams_agree_with_a_model),
        cmocka_unit_test(damaged_images_are_refused_or_harmless),
        cmocka_unit_test(small_entries_need_little_memory),
        cmocka_unit_test(a_short_stream_of_constant_length_is_rarely_copied),
        cmocka_unit_test(each_of_many_consumers_is_found),
        cmocka_unit_test(a_consumer_finds_its_few_entries_among_many),
        cmocka_unit_test(each_of_many_groups_is_found),
        cmocka_unit_test(a_consumer_skips_the_older_entries_of_others),
        cmocka_unit_test(the_next_serial_number_is_the_highest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
