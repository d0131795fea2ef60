/* test_vote_file.c - the format of the vote file. vote_file.bats starts a node with a whole file of
 * version 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/voters/vote_file.h"

static const struct node_id id = {{1, 2, 3}};
static const struct vote_sector sample = {
    .first = 1020,
    .granules = 1024,
    .place = 2,
    .boots = 1763754000,
    .record = 5,
    .list = UINT64_MAX,
    .votes = {{{7, 8, 9}, 10, 11, true, false},
              [VOTES_PER_SECTOR - 1] = {{INT64_MAX, UINT64_MAX, INT32_MAX}, 1, 2, true, true}}};

static void a_sector_is_read_as_it_was_written(void **state)
{
    uint8_t bytes[VOTE_SECTOR_BYTES];
    struct vote_sector s;

    (void)state;
    vote_sector_write(&sample, &id, bytes);
    assert_true(vote_sector_read(bytes, &id, &s));
    assert_true(s.first == 1020 && s.granules == 1024 && s.place == 2 && s.boots == sample.boots &&
                s.record == 5 && s.list == UINT64_MAX);
    for (unsigned i = 0; i < VOTES_PER_SECTOR; i++) {
        const struct vote *a = &s.votes[i], *b = &sample.votes[i];

        assert_int_equal(data_epoch_compare(&a->data_epoch, &b->data_epoch), 0);
        assert_true(a->holder == b->holder && a->mark == b->mark && a->vouches == b->vouches &&
                    a->revouches == b->revouches);
    }
}

static void each_wrong_bit_is_noticed(void **state)
{
    uint8_t bytes[VOTE_SECTOR_BYTES];
    struct vote_sector s;

    (void)state;
    for (unsigned bit = 0; bit < 8 * sizeof bytes; bit++) {
        vote_sector_write(&sample, &id, bytes);
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_false(vote_sector_read(bytes, &id, &s));
    }
}

static void other_nodes_and_versions_and_zeroes_are_refused(void **state)
{
    uint8_t bytes[VOTE_SECTOR_BYTES] = {0};
    struct vote_sector s;

    (void)state;
    assert_false(vote_sector_read(bytes, &id, &s));
    vote_sector_write(&sample, &id, bytes);
    assert_false(vote_sector_read(bytes, &(struct node_id){{1, 2, 4}}, &s));
    bytes[4]++;
    vote_sector_seal(&id, bytes);
    assert_false(vote_sector_read(bytes, &id, &s));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_sector_is_read_as_it_was_written),
                                       cmocka_unit_test(each_wrong_bit_is_noticed),
                                       cmocka_unit_test(other_nodes_and_versions_and_zeroes_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
