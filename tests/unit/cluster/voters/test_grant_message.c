/* test_grant_message.c - tests that messages of voters can be written and read, and that others are refused
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/members/message.h"
#include "cluster/voters/grant_message.h"

enum { GRANULES = 64, HEAD = 35, ITEM = 31 };

static void messages_are_read_as_written(void **state)
{
    struct grant_message sent = {.type = GRANT_ASK, .asker = 5, .list = 6, .asked_us = -7}, got;
    struct grant_item items[2] = {{3, GRANT_FLAG_SERVING, {10, 11, 12}, 13},
                                  {GRANULES - 1, GRANT_RELEASED, {20, 21, 22}, 0}};
    uint8_t room[HEAD + 2 * ITEM + 1];
    struct grant_writer w;

    (void)state;
    grant_write(&w, room, sizeof room, GRANULES, &sent);
    assert_true(grant_write_item(&w, &items[0]) && grant_write_item(&w, &items[1]));
    assert_false(grant_write_item(&w, &items[1])); /* this item has to go into the next message */
    assert_true(grant_message_is(grant_written(&w)));
    assert_true(grant_message_read(grant_written(&w), GRANULES, &got));
    assert_false(grant_message_read(grant_written(&w), 2 * GRANULES, &got)); /* another number of granules */
    assert_true(got.type == GRANT_ASK && got.asker == 5 && got.list == 6 && got.asked_us == -7 &&
                got.marks == 0);
    assert_int_equal(got.count, 2);
    for (unsigned i = 0; i < 2; i++) {
        struct grant_item item = grant_message_item(&got, i);
        assert_int_equal(data_epoch_compare(&item.data_epoch, &items[i].data_epoch), 0);
        assert_true(item.granule == items[i].granule && item.flags == items[i].flags &&
                    item.mark == items[i].mark);
    }
    for (size_t len = 0; len < w.len; len++)
        assert_int_equal(grant_message_read((struct slice){room, len}, GRANULES, &got), len == HEAD + ITEM);
}

/* If nothing has changed, a node sends only this short message. */
static void a_renewal_is_short(void **state)
{
    struct grant_message sent = {.type = GRANT_RENEW, .asker = 5, .list = 6, .asked_us = 7, .marks = 8};
    uint8_t room[64];
    struct grant_writer w;

    (void)state;
    grant_write(&w, room, sizeof room, GRANULES, &sent);
    assert_int_equal(w.len, HEAD);
}

static bool is_read(enum grant_message_type type, const struct grant_item *item)
{
    struct grant_message sent = {.type = type, .asker = 5, .list = 6}, got;
    uint8_t room[HEAD + ITEM];
    struct grant_writer w;

    grant_write(&w, room, sizeof room, GRANULES, &sent);
    assert_true(item == NULL || grant_write_item(&w, item));
    return grant_message_read(grant_written(&w), GRANULES, &got) && got.type == type && got.list == 6;
}

static void an_offer_has_a_data_epoch_and_a_fence_count(void **state)
{
    (void)state;
    assert_true(is_read(GRANT_OFFER, &(struct grant_item){3, 0, {1, 2, 3}, UINT32_MAX}));
    assert_true(is_read(GRANT_OFFER, &(struct grant_item){3, GRANT_UNUSED, {1, 2, 0}, 0}));
    assert_true(is_read(GRANT_WITHDRAW, &(struct grant_item){3, 0, {1, 2, 0}, 0}));
    assert_false(is_read(GRANT_WITHDRAW, &(struct grant_item){3, 0, {1, 2, 0}, 1}));
    assert_false(is_read(GRANT_WITHDRAW, NULL));
    assert_false(is_read(GRANT_OFFER, NULL));
    assert_false(is_read(GRANT_OFFER, &(struct grant_item){3, 0, {0, 0, 0}, 0}));
    assert_false(is_read(GRANT_OFFER, &(struct grant_item){3, GRANT_UNUSED + 1, {1, 2, 3}, 0}));
    assert_false(is_read(GRANT_OFFER, &(struct grant_item){3, 0, {1, 2, 3}, UINT64_C(1) << 32}));
}

static void invalid_messages_are_refused(void **state)
{
    enum {
        TYPE = 1,
        LOG = 2,
        ASKER = 10,
        LIST = 26,
        MARKS = 34,
        FLAGS = HEAD + 2,
        NUMBER = HEAD + 3,
        TRANSFERS = HEAD + 19,
        MARK = HEAD + 30
    };
    struct grant_message sent = {.type = GRANT_ANSWERS, .asker = 5}, got;
    struct grant_item first = {3, GRANT_FLAG_GRANTED, {1, 0, 0}, 9}, second = {4, 0, {1, 0, 0}, 0};
    uint8_t room[HEAD + 2 * ITEM];
    struct grant_writer w;

    (void)state;
    grant_write(&w, room, sizeof room, GRANULES, &sent);
    assert_true(grant_write_item(&w, &first) && grant_write_item(&w, &second));
    assert_true(grant_message_read(grant_written(&w), GRANULES, &got));
#define WITH(at, byte)                                                                                       \
    do {                                                                                                     \
        uint8_t was = room[at];                                                                              \
        room[at] = (byte);                                                                                   \
        assert_false(grant_message_read(grant_written(&w), GRANULES, &got));                                 \
        room[at] = was;                                                                                      \
    } while (0)
    WITH(0, MESSAGE_VERSION + 1);
    WITH(TYPE, GRANT_RENEW); /* this type has no items */
    WITH(TYPE, GRANT_OTHERS + 1);
    WITH(TYPE, GRANT_RENEW - 1);
    WITH(LOG, 7);
    WITH(ASKER, 0);
    WITH(LIST, 1);
    WITH(MARKS, 1);
    WITH(HEAD + 1, 4);               /* the same granule twice */
    WITH(HEAD + ITEM + 1, 2);        /* the granules do not ascend */
    WITH(HEAD + ITEM + 1, 64);       /* there is no such granule */
    WITH(FLAGS, GRANT_FLAG_VOUCHES); /* vouches without having granted */
    WITH(FLAGS, 4);
    WITH(FLAGS, 0);      /* refused, but with a mark */
    WITH(MARK, 0);       /* granted, but without a mark */
    WITH(NUMBER + 7, 0); /* there is no data epoch */
    WITH(NUMBER, 0x80);  /* these two numbers are too high, because a later data epoch must be possible */
    WITH(TRANSFERS, 0x80);
#undef WITH
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(messages_are_read_as_written),
                                       cmocka_unit_test(a_renewal_is_short),
                                       cmocka_unit_test(an_offer_has_a_data_epoch_and_a_fence_count),
                                       cmocka_unit_test(invalid_messages_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
