/* test_read_locks.c - while a key is locked, no admitted write makes it look changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/filter/change_times.h"
#include "server/nodes/near/read_locks.h"

static const instant start = {1000};
static const span length = {20};

static uint64_t hash_of(uint64_t key)
{
    return key * UINT64_C(0x9e3779b97f4a7c15) >> 17;
}

static void a_time_is_never_too_early(void **state)
{
    struct change_times *t = change_times_new();

    (void)state;
    assert_int_equal(change_times_last_ns(t, hash_of(1)), INT64_MAX);
    change_times_start(t, 10);
    change_times_note(t, hash_of(1), 30);
    change_times_note(t, hash_of(1), 20);
    assert_int_equal(change_times_last_ns(t, hash_of(1)), 30);
    assert_int_equal(change_times_last_ns(t, hash_of(1) + CHANGE_CELLS), 10); /* shares only one cell */
    change_times_note_all(t, 40);
    assert_int_equal(change_times_last_ns(t, hash_of(2)), 40);
    change_times_stop(t);
    assert_int_equal(change_times_last_ns(t, hash_of(1)), INT64_MAX);
    change_times_free(&t);
}

static void writes_of_other_keys_leave_a_locked_one_unchanged(void **state)
{
    struct change_times *t = change_times_new();
    struct read_locks *l = read_locks_new();
    uint64_t locked = hash_of(7), delayed = 0;

    (void)state;
    change_times_start(t, 10);
    assert_true(read_locks_take(l, 1, &locked, 1, start, length));
    for (uint64_t key = 0; key < 10 * CHANGE_CELLS; key++) {
        if (read_locks_wait(l, hash_of(key), key, start))
            delayed++;
        else
            change_times_note(t, hash_of(key), 20);
    }
    assert_int_equal(change_times_last_ns(t, locked), 10);
    assert_in_range(delayed, 1, 10 * CHANGE_CELLS / 1000);
    read_locks_free(&l);
    change_times_free(&t);
}

static void the_last_release_wakes_a_waiter_once(void **state)
{
    struct read_locks *l = read_locks_new();
    uint64_t key = hash_of(1), woken[READ_LOCKS_WAITERS_MAX];

    (void)state;
    for (uint64_t token = 1; token <= 2; token++) {
        assert_true(read_locks_take(l, token, &key, 1, start, length));
        assert_true(read_locks_wait(l, key, 77, start));
    }
    assert_int_equal(read_locks_release(l, 2, start, woken), 0);
    assert_int_equal(read_locks_release(l, 1, after(start, (span){3}), woken), 1);
    assert_int_equal(since(read_locks_backoff(l), start).ms, 3 + 2 * 3 + 1);
    assert_int_equal(woken[0], 77);
    assert_false(read_locks_some(l));
    read_locks_free(&l);
}

static void locks_and_waiters_are_limited_and_expire(void **state)
{
    struct read_locks *l = read_locks_new();
    uint64_t key = hash_of(1), woken[READ_LOCKS_WAITERS_MAX];

    (void)state;
    for (uint64_t n = 0; n <= READ_LOCKS_MAX; n++)
        assert_int_equal(read_locks_take(l, n, &key, 1, start, length), n < READ_LOCKS_MAX);
    for (uint64_t n = 0; n <= READ_LOCKS_WAITERS_MAX; n++)
        assert_true(read_locks_wait(l, key, n, start));
    assert_false(read_locks_wait(l, key, 0, after(start, length)));
    assert_false(read_locks_some(l));
    assert_int_equal(read_locks_release(l, 0, after(start, length), woken), READ_LOCKS_WAITERS_MAX);
    read_locks_free(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_time_is_never_too_early),
        cmocka_unit_test(writes_of_other_keys_leave_a_locked_one_unchanged),
        cmocka_unit_test(the_last_release_wakes_a_waiter_once),
        cmocka_unit_test(locks_and_waiters_are_limited_and_expire),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
