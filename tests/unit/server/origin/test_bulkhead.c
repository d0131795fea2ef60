/* test_bulkhead.c - how many calls an origin gets at the same time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/origin/bulkhead.h"

static void requests_begin_in_their_order_up_to_the_limit(void **state)
{
    struct bulkhead b = {.max = 2};
    struct in_line jobs[4] = {0};

    (void)state;
    for (unsigned i = 0; i < 4; i++)
        bulkhead_queue(&b, &jobs[i], false);
    assert_int_equal(b.line.waiting, 4);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[0]);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[1]);
    assert_null(bulkhead_next(&b, false));
    assert_int_equal(b.inside, 2);
    assert_int_equal(b.line.waiting, 2);
    bulkhead_done(&b);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[2]);
    assert_null(bulkhead_next(&b, false));
    bulkhead_done(&b);
    bulkhead_done(&b);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[3]);
    assert_null(bulkhead_next(&b, false));
    bulkhead_done(&b);
    assert_int_equal(b.inside, 0);
}

static void a_request_that_waits_too_long_is_removed(void **state)
{
    struct bulkhead b = {.max = 1};
    struct in_line jobs[5] = {0};

    (void)state;
    for (unsigned i = 0; i < 5; i++)
        bulkhead_queue(&b, &jobs[i], false);
    bulkhead_leave_line(&jobs[0]);
    bulkhead_leave_line(&jobs[2]);
    bulkhead_leave_line(&jobs[4]);
    bulkhead_leave_line(&jobs[4]); /* has no effect the second time */
    assert_int_equal(b.line.waiting, 2);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[1]);
    bulkhead_done(&b);
    bulkhead_queue(&b, &jobs[0], false); /* the job may also wait again */
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[3]);
    bulkhead_done(&b);
    assert_ptr_equal(bulkhead_next(&b, false), &jobs[0]);
    bulkhead_done(&b);
    assert_null(bulkhead_next(&b, false));
    assert_null(b.line.first);
    assert_null(b.line.last);
}

static void readers_and_patient_requests_alternate(void **state)
{
    struct bulkhead b = {.max = 100};
    struct in_line readers[3] = {0}, writes[4] = {0};

    (void)state;
    for (unsigned i = 0; i < 4; i++)
        bulkhead_queue(&b, &writes[i], true);
    assert_null(bulkhead_next(&b, false));
    assert_ptr_equal(bulkhead_next(&b, true), &writes[0]);
    for (unsigned i = 0; i < 3; i++)
        bulkhead_queue(&b, &readers[i], false);
    assert_ptr_equal(bulkhead_next(&b, true), &readers[0]);
    assert_ptr_equal(bulkhead_next(&b, true), &writes[1]);
    assert_ptr_equal(bulkhead_next(&b, true), &readers[1]);
    assert_ptr_equal(bulkhead_next(&b, false), &readers[2]);
    assert_ptr_equal(bulkhead_next(&b, true), &writes[2]);
    assert_ptr_equal(bulkhead_next(&b, true), &writes[3]);
    assert_null(bulkhead_next(&b, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_begin_in_their_order_up_to_the_limit),
        cmocka_unit_test(a_request_that_waits_too_long_is_removed),
        cmocka_unit_test(readers_and_patient_requests_alternate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
