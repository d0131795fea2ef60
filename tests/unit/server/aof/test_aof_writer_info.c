/* test_aof_writer_info.c - how the clock of one writer of a journal relates to that of the next. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/aof/aof_writer_info.h"

enum { MINUTE = 60 * 1000 };

/* The note goes through its bytes. The times are minutes. */
static struct aof_writer_info note(uint64_t process, char boot, int64_t now, int64_t up, int64_t ahead)
{
    struct aof_writer_info taken, put = {.boot = {boot},
                                         .process = process,
                                         .now_ms = now * MINUTE,
                                         .up_ms = up * MINUTE,
                                         .ahead_ms = ahead * MINUTE};
    uint8_t bytes[AOF_WRITER_INFO_BYTES];

    aof_writer_info_put(&put, bytes);
    assert_true(aof_writer_info_take((struct slice){bytes, sizeof bytes}, &taken) && taken.has_clock);
    return taken;
}

static int64_t shift(struct aof_writer_info earlier, struct aof_writer_info later)
{
    return aof_writer_shift_ms(&earlier, &later);
}

static void test_a_set_clock_changes_no_distance(void **state)
{
    struct aof_writer_info first = note(1, 'a', 1000, 50, 0), set = note(1, 'a', 1010, 60, 120), rounded;

    (void)state;
    assert_int_equal(shift(first, set), 0);
    assert_int_equal(shift(set, note(2, 'a', 1131, 61, 0)), 120 * MINUTE);
    assert_int_equal(shift(set, note(2, 'b', 1135, 1, 0)), 120 * MINUTE);
    assert_int_equal(shift(first, note(2, 'a', 881, 51, 0)), -120 * MINUTE); /* set while no node ran */
    assert_int_equal(shift(first, note(2, 'b', 1005, 90000, 0)), 0);         /* on another machine */
    assert_int_equal(shift(first, note(2, 'b', 2, 1, 0)), -998 * MINUTE);    /* it has no time yet */
    rounded = note(2, 'a', 1001, 51, 0);
    rounded.up_ms++;
    assert_int_equal(shift(first, rounded), 0);
}

static void test_notes_of_version_0_2_0_and_wrong_ones_have_no_clock(void **state)
{
    struct aof_writer_info old, set = note(1, 'a', 1010, 60, 120);
    uint8_t bytes[AOF_WRITER_INFO_BYTES];

    (void)state;
    memset(bytes, 0x7f, sizeof bytes);
    for (size_t len = 0; len <= sizeof bytes; len++) {
        assert_int_equal(aof_writer_info_take((struct slice){bytes, len}, &old), len > MACHINE_BOOT_ID);
        assert_true(len <= MACHINE_BOOT_ID || (old.is_lazy && !old.has_clock));
    }
    assert_int_equal(shift(old, set), 0);
    assert_int_equal(shift(set, old), 120 * MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_set_clock_changes_no_distance),
        cmocka_unit_test(test_notes_of_version_0_2_0_and_wrong_ones_have_no_clock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
