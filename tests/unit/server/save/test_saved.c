/* test_saved.c - how long a node was away, by the times in its save-file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "server/save/saved.h"

enum { MINUTE = 60 * 1000 };

static struct saved_head at(const char *boot, int64_t unix_ms, int64_t up_ms)
{
    struct saved_head head = {.unix_ms = unix_ms, .up_ms = up_ms};

    strncpy(head.boot, boot, sizeof head.boot - 1);
    return head;
}

static void test_the_time_away_is_never_negative(void **state)
{
    struct saved_head then = at("first", 1000 * MINUTE, 50 * MINUTE), now;

    (void)state;
    now = at("first", 900 * MINUTE, 53 * MINUTE);
    assert_int_equal(saved_away_ms(&then, &now), 3 * MINUTE); /* the wall clock was set back */
    now = at("second", 1007 * MINUTE, MINUTE);
    assert_int_equal(saved_away_ms(&then, &now), 7 * MINUTE);
    now = at("second", 990 * MINUTE, 2 * MINUTE);
    assert_int_equal(saved_away_ms(&then, &now),
                     2 * MINUTE); /* the machine has no time from the network yet */
    now = at("other machine", 1003 * MINUTE, 30000 * MINUTE);
    assert_int_equal(saved_away_ms(&then, &now), 3 * MINUTE);
    now = at("other machine", 1000 * MINUTE - 500, 30000 * MINUTE);
    assert_int_equal(saved_away_ms(&then, &now), 0);
    now = at("", 1004 * MINUTE, 2 * MINUTE);
    assert_int_equal(saved_away_ms(&then, &now), 4 * MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_time_away_is_never_negative),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
