/* test_backlog.c - the node stops reading from a client that reads slowly, but continues if the client only
 * writes, up to its limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/net/flow/backlog.h"

#define MIB ((size_t)1 << 20)

/* Checks the client again and again, until the node may read from it. Returns the time at which this
 * happens. */
static int64_t read_on_at(struct backlog *b, size_t untaken, size_t limit, bool scarce, int64_t now)
{
    while (!backlog_read_on(b, untaken, limit, scarce, now))
        now += BACKLOG_LOOK_MS;
    return now;
}

static void a_client_that_reads_slowly_is_held_back(void **state)
{
    struct backlog b = {0};
    size_t untaken = 200 * MIB;

    (void)state;
    assert_int_equal(backlog_allowed(&b, 256 * MIB), 8 * MIB);
    for (int64_t now = 1000; now < 100000; now += BACKLOG_LOOK_MS)
        assert_false(backlog_read_on(&b, untaken--, 256 * MIB, false, now));
    assert_int_equal(backlog_allowed(&b, 256 * MIB), 8 * MIB);
}

static void the_requests_of_a_client_that_only_writes_are_read(void **state)
{
    static const size_t most[] = {16 * MIB, 32 * MIB, 64 * MIB, 128 * MIB, 224 * MIB};
    struct backlog b = {0};
    int64_t now = 1000;

    (void)state;
    for (unsigned i = 0; i < sizeof most / sizeof *most; i++) {
        now = read_on_at(&b, backlog_allowed(&b, 256 * MIB), 256 * MIB, false, now);
        assert_int_equal(backlog_allowed(&b, 256 * MIB), most[i]);
    }
    assert_true(now - 1000 <= 10 * BACKLOG_LOOK_MS);
    /* With the next step, the node may close the connection. */
    now = read_on_at(&b, 224 * MIB, 256 * MIB, false, now);
    assert_int_equal(now - 1000, BACKLOG_LAST_MS);
    assert_int_equal(backlog_allowed(&b, 256 * MIB), 256 * MIB);
    /* The client begins to read. */
    assert_false(backlog_read_on(&b, 224 * MIB - 1, 256 * MIB, false, now));
    assert_int_equal(backlog_allowed(&b, 256 * MIB), 8 * MIB);
}

static void with_little_memory_a_client_waits_longer(void **state)
{
    struct backlog b = {0};

    (void)state;
    assert_int_equal(read_on_at(&b, 8 * MIB, 256 * MIB, true, 1000), 1000 + BACKLOG_LAST_MS);
    assert_int_equal(backlog_allowed(&b, 256 * MIB), 16 * MIB);
}

static void a_small_limit_is_respected(void **state)
{
    struct backlog b = {0};
    int64_t now = 1000;

    (void)state;
    assert_int_equal(backlog_allowed(&b, MIB), MIB / 2);
    now = read_on_at(&b, MIB / 2, MIB, false, now);
    assert_int_equal(backlog_allowed(&b, MIB), MIB / 8 * 7);
    read_on_at(&b, MIB / 2, MIB, false, now);
    assert_int_equal(backlog_allowed(&b, MIB), MIB);
    /* CONFIG SET has lowered the limit in the meantime. */
    assert_int_equal(backlog_allowed(&b, MIB / 4), MIB / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_that_reads_slowly_is_held_back),
        cmocka_unit_test(the_requests_of_a_client_that_only_writes_are_read),
        cmocka_unit_test(with_little_memory_a_client_waits_longer),
        cmocka_unit_test(a_small_limit_is_respected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
