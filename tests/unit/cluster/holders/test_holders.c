/* test_holders.c - tests the table of holders and its messages: the same news must give the same table */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/holders/holder_message.h"
#include "cluster/members/message.h"

static uint64_t rng = 7;

static uint64_t roll(void)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    return rng ^= rng << 17;
}

static struct node_process holder_of(uint8_t byte, uint64_t boots)
{
    struct node_process h = {.boots = boots};

    memset(h.id.bytes, byte, sizeof h.id.bytes);
    return h;
}

static struct held held_by(uint64_t version, uint8_t byte, uint64_t boots)
{
    return (struct held){.version = version, .holder = holder_of(byte, boots)};
}

/* ---- the table ---- */

static void the_newer_entry_wins(void **state)
{
    struct holders *h = holders_new(64);
    struct held told;

    (void)state;
    assert_non_null(h);
    assert_int_equal(holders_at(h, 3)->version, 0);
    assert_true(holders_hash(h) == 0);
#define TOLD(version, id, boots, news)                                                                       \
    do {                                                                                                     \
        told = held_by(version, id, boots);                                                                  \
        assert_int_equal(holders_merge(h, 3, &told), news);                                                  \
        holders_check(h);                                                                                    \
    } while (0)
    TOLD(0, 1, 1, false); /* version 0 means that the granule never had a holder */
    TOLD(5, 7, 1, true);
    TOLD(5, 7, 1, false); /* the same entry again */
    TOLD(4, 1, 9, false); /* a lower version loses, whatever the other values are */
    TOLD(5, 8, 9, false); /* for equal versions, the higher id loses */
    TOLD(5, 6, 1, true);
    TOLD(5, 6, 2, true); /* for equal ids, the later process wins */
    TOLD(5, 6, 1, false);
    TOLD(6, 9, 1, true);
#undef TOLD
    assert_int_equal(holders_at(h, 2)->version, 0);
    assert_int_equal(holders_at(h, 3)->holder.id.bytes[0], 9);
    holders_free(&h);
    assert_null(h);
}

static void the_order_of_entries_does_not_matter(void **state)
{
    enum { MANY = 300, GRANULES = 64 };
    struct holders *a = holders_new(GRANULES), *b = holders_new(GRANULES);
    struct held told[MANY];
    uint64_t da[HOLDERS_BUCKETS], db[HOLDERS_BUCKETS];
    unsigned granule[MANY];

    (void)state;
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < MANY; i++) {
            told[i] = held_by(roll() % 6 + 1, (uint8_t)(roll() % 4), roll() % 3 + 1);
            granule[i] = (unsigned)(roll() % GRANULES);
        }
        for (int i = 0; i < MANY; i++) {
            holders_merge(a, granule[i], &told[i]);
            holders_merge(b, granule[MANY - 1 - i], &told[MANY - 1 - i]);
        }
        holders_digest(a, da);
        holders_digest(b, db);
        assert_memory_equal(da, db, sizeof da);
        assert_true(holders_hash(a) == holders_hash(b));
    }
    told[0] = held_by(1000, 1, 1);
    assert_true(holders_merge(a, 18, &told[0]));
    holders_digest(a, da);
    for (unsigned i = 0; i < HOLDERS_BUCKETS; i++)
        assert_int_equal(da[i] != db[i], i == 18 % HOLDERS_BUCKETS);
    holders_free(&a);
    holders_free(&b);
}

/* ---- messages ---- */

static void entries_are_read_as_written(void **state)
{
    uint8_t room[1024];
    struct holder_writer w;
    struct holder_message m;
    struct held sent[20], got;
    struct slice bytes;

    (void)state;
    holder_write_entries(&w, room, sizeof room, 1024, 0x8001);
    for (unsigned i = 0; i < 20; i++) {
        sent[i] = held_by(roll() % HOLDERS_VERSION_MAX + 1, (uint8_t)(roll() % 5), 3);
        if (roll() % 2 == 0)
            sent[i].source = holder_of((uint8_t)(roll() % 5), 2);
        assert_true(holder_write_entry(&w, 50 * i + 3, &sent[i]));
    }
    bytes = holder_write_end(&w, HOLDER_LAST | HOLDER_LEARNED);
    assert_true(holder_message_is(bytes));
    assert_true(holder_message_read(bytes, 1024, &m));
    assert_false(holder_message_read(bytes, 2048, &m)); /* another number of granules */
    assert_true(holder_message_read(bytes, 1024, &m));
    assert_int_equal(m.type, HOLDER_ENTRIES);
    assert_int_equal(m.flags, HOLDER_LAST | HOLDER_LEARNED);
    assert_int_equal(m.buckets, 0x8001);
    assert_int_equal(m.count, 20);
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(holder_message_entry(&m, i, &got), 50 * i + 3);
        assert_true(got.version == sent[i].version);
        assert_true(process_equals(&got.holder, &sent[i].holder));
        assert_true(process_equals(&got.source, &sent[i].source));
    }
    for (size_t cut = 0; cut < bytes.len; cut++)
        assert_false(holder_message_read((struct slice){bytes.data, cut}, 1024, &m) && m.count == 20 &&
                     cut < bytes.len - 28);
}

static void entries_that_do_not_fit_go_into_the_next_message(void **state)
{
    uint8_t room[100];
    struct holder_writer w;
    struct holder_message m;
    struct held one = held_by(1, 1, 1), other = held_by(1, 2, 1);

    (void)state;
    holder_write_entries(&w, room, sizeof room, 64, 0);
    assert_true(holder_write_entry(&w, 1, &one));   /* now 8 + 12 + 28 = 48 bytes */
    assert_true(holder_write_entry(&w, 2, &one));   /* now 60 bytes */
    assert_true(holder_write_entry(&w, 3, &other)); /* now 100 bytes */
    assert_false(holder_write_entry(&w, 4, &one));
    assert_true(holder_message_read(holder_write_end(&w, 0), 64, &m));
    assert_int_equal(m.count, 3);
}

static void lists_and_digests_are_read_as_written(void **state)
{
    uint64_t buckets[HOLDERS_BUCKETS];
    uint8_t room[256];
    struct holder_writer w;
    struct holder_message m;

    (void)state;
    holder_write_list(&w, room, sizeof room, HOLDER_CLAIM, 128, 77);
    assert_true(holder_write_granule(&w, 0));
    assert_true(holder_write_granule(&w, 127));
    assert_true(holder_message_read(holder_write_end(&w, 0), 128, &m));
    assert_true(m.type == HOLDER_CLAIM && m.boots == 77 && m.count == 2);
    assert_int_equal(holder_message_granule(&m, 1), 127);
    for (int i = 0; i < HOLDERS_BUCKETS; i++)
        buckets[i] = roll();
    assert_true(holder_message_read(holder_write_digest(room, sizeof room, 128, buckets), 128, &m));
    assert_int_equal(m.type, HOLDER_DIGEST);
    assert_memory_equal(m.bucket, buckets, sizeof buckets);
}

/* Changes single bytes of a message with two entries and two holders. Each change must make it invalid. */
static void invalid_messages_are_refused(void **state)
{
    enum { VERSION = 0, TYPE = 1, LOG = 2, FLAGS = 3, COUNT = 6, FIRST = 8, SECOND = 20, HOLDERS = 32 };
    struct held one = held_by(1, 1, 1), other = held_by(2, 2, 1);
    struct slice packet = {0};
    struct holder_message m;
    struct holder_writer w;
    uint8_t room[256];

    (void)state;
    other.source = one.holder;
    holder_write_entries(&w, room, sizeof room, 64, 0);
    assert_true(holder_write_entry(&w, 9, &one));
    assert_true(holder_write_entry(&w, 10, &other));
    packet = holder_write_end(&w, 0);
    assert_int_equal(packet.len, HOLDERS + 2 * 28);
    assert_true(holder_message_read(packet, 64, &m));
#define WITH(at, byte)                                                                                       \
    do {                                                                                                     \
        uint8_t was = room[at];                                                                              \
        room[at] = (byte);                                                                                   \
        assert_false(holder_message_read(packet, 64, &m));                                                   \
        room[at] = was;                                                                                      \
    } while (0)
    WITH(VERSION, MESSAGE_VERSION + 1);
    WITH(TYPE, HOLDER_PULLED + 1);
    WITH(TYPE, HOLDER_ENTRIES - 1);
    WITH(LOG, 7);
    WITH(FLAGS, 8);
    WITH(COUNT + 1, 1);
    WITH(COUNT + 1, 3);
    WITH(FIRST + 1, 10);       /* the same granule twice */
    WITH(FIRST + 1, 11);       /* the granules do not ascend */
    WITH(SECOND + 1, 64);      /* there is no such granule */
    WITH(FIRST + 9, 0);        /* version 0 */
    WITH(FIRST + 2, 0x7f);     /* the version is too high */
    WITH(FIRST + 10, 1);       /* the first entry refers to the second holder */
    WITH(FIRST + 10, 2);       /* there is no such holder */
    WITH(SECOND + 10, 0);      /* no entry refers to the second holder */
    WITH(SECOND + 11, 2);      /* there is no such source */
    WITH(HOLDERS + 28 - 1, 0); /* the holder was never started */
#undef WITH
    memcpy(room + HOLDERS, room + HOLDERS + 28, 28); /* the same holder twice */
    assert_false(holder_message_read(packet, 64, &m));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newer_entry_wins),
        cmocka_unit_test(the_order_of_entries_does_not_matter),
        cmocka_unit_test(entries_are_read_as_written),
        cmocka_unit_test(entries_that_do_not_fit_go_into_the_next_message),
        cmocka_unit_test(lists_and_digests_are_read_as_written),
        cmocka_unit_test(invalid_messages_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
