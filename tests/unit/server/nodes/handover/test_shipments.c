/* test_shipments.c - answers with items that wait for their confirmation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/nodes/handover/shipments.h"

enum { TAKER = 7, OTHER = 8 };

static const instant noon = {1000000};
static struct shipments *all;
static struct out out;
static struct shipment_news news;

static int begin(void **state)
{
    (void)state;
    all = shipments_new();
    return all == NULL;
}

static int end(void **state)
{
    (void)state;
    shipments_free(&all);
    out_free(&out);
    out = (struct out){0};
    return 0;
}

static enum shipment_state ask(uint64_t process, uint64_t floor, uint64_t number, instant now)
{
    shipments_confirm(all, process, floor, now);
    return shipments_begin(all, (struct shipment_id){process, number}, now, &out, &news);
}

static void answer(uint64_t number, const char *text, uint64_t lasting)
{
    shipments_end(all, (struct shipment_id){TAKER, number}, slice_of(text),
                  (struct shipment_load){.lasting = lasting, .last_copies = lasting > 0});
}

static void a_repeated_question_gets_the_same_answer(void **state)
{
    (void)state;
    assert_int_equal(ask(TAKER, 1, 3, noon), SHIPMENT_NEW);
    assert_int_equal(ask(TAKER, 1, 3, noon), SHIPMENT_LATER);
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_NEW);
    answer(3, "three", 0);
    answer(1, "one", 0);
    assert_int_equal(ask(TAKER, 1, 3, after(noon, (span){50})), SHIPMENT_AGAIN);
    assert_int_equal(news.began.ms, noon.ms);
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_AGAIN);
    assert_int_equal(out.len, 8);
    assert_memory_equal(out.data, "threeone", 8);
    assert_int_equal(ask(OTHER, 1, 3, noon), SHIPMENT_NEW);
}

static void a_late_question_is_not_executed(void **state)
{
    (void)state;
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_NEW);
    shipments_confirm(all, TAKER, 3, noon);
    answer(1, "nobody waits for this", 5);
    assert_false(shipments_are_open(all, noon));
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_OVER);
    assert_int_equal(ask(TAKER, 2, 2, noon), SHIPMENT_OVER);
    shipments_expire(all, after(noon, (span){SHIPMENTS_KEPT_MS - 1}));
    assert_int_equal(ask(TAKER, 2, 2, noon), SHIPMENT_OVER);
}

static void unconfirmed_items_count_until_the_floor_passes_them(void **state)
{
    (void)state;
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_NEW);
    answer(1, "one", 100);
    assert_int_equal(ask(TAKER, 1, 2, noon), SHIPMENT_NEW);
    assert_int_equal(news.lasting, 100);
    answer(2, "two", 20);
    assert_int_equal(ask(TAKER, 2, 3, noon), SHIPMENT_NEW);
    assert_int_equal(news.lasting, 20);
    assert_true(shipments_are_open(all, noon));
    assert_false(shipments_are_open(all, after(noon, (span){1})));
    shipments_expire(all, after(noon, (span){SHIPMENTS_KEPT_MS}));
    assert_false(shipments_are_open(all, noon));
}

static void only_the_oldest_question_passes_a_full_table(void **state)
{
    uint8_t *large = calloc(1, SHIPMENTS_BYTES);

    (void)state;
    assert_int_equal(ask(TAKER, 1, 2, noon), SHIPMENT_NEW);
    shipments_end(all, (struct shipment_id){TAKER, 2}, (struct slice){large, SHIPMENTS_BYTES},
                  (struct shipment_load){0});
    free(large);
    assert_int_equal(ask(TAKER, 1, 3, noon), SHIPMENT_LATER);
    assert_int_equal(ask(TAKER, 1, 1, noon), SHIPMENT_NEW);
    assert_int_equal(ask(TAKER, 3, 4, noon), SHIPMENT_NEW);
}

static void each_last_copy_is_confirmed_or_lost_once(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= 3; number++) {
        assert_int_equal(ask(TAKER, 1, number, noon), SHIPMENT_NEW);
        answer(number, "item", 4);
    }
    shipments_confirm(all, TAKER, 2, noon);
    assert_int_equal(shipments_last_copies(all), 2);
    assert_int_equal(shipments_write_off(all, (struct shipment_id){TAKER, 2}), 1);
    assert_int_equal(shipments_write_off(all, (struct shipment_id){TAKER, 2}), 0);
    assert_int_equal(shipments_write_off(all, (struct shipment_id){TAKER, 4}), 0); /* never executed */
    assert_int_equal(shipments_expire(all, after(noon, (span){SHIPMENTS_KEPT_MS})), 1);
    assert_int_equal(shipments_last_copies(all), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_repeated_question_gets_the_same_answer, begin, end),
        cmocka_unit_test_setup_teardown(a_late_question_is_not_executed, begin, end),
        cmocka_unit_test_setup_teardown(unconfirmed_items_count_until_the_floor_passes_them, begin, end),
        cmocka_unit_test_setup_teardown(only_the_oldest_question_passes_a_full_table, begin, end),
        cmocka_unit_test_setup_teardown(each_last_copy_is_confirmed_or_lost_once, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
