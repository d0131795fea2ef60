/* test_key_locks.c - which requests wait for the lock of a key, and in which order they get it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "server/nodes/near/key_locks.h"

enum { KEY = 7, OTHER_KEY = KEY + KEY_LOCKS_BUCKETS, NODE = 100, LEASE_MS = 1000 };

static const instant start = {1000};
static struct key_locks *locks;
static unsigned woken; /* a bit for each token */

static void wake(void *arg, uint64_t waiter)
{
    (void)arg;
    woken |= 1u << waiter;
}

static int set_up(void **state)
{
    (void)state;
    woken = 0;
    return (locks = key_locks_new(wake, NULL)) == NULL;
}

static int tear_down(void **state)
{
    (void)state;
    key_locks_free(&locks);
    return 0;
}

static enum lock_result take(uint64_t token, enum lock_kind kind, uint64_t hash, bool writes)
{
    struct locked_key keys[] = {{.hash = hash, .writes = false}, {.hash = hash, .writes = writes}};
    struct lock_request request = {.id = span_id(token),
                                   .kind = kind,
                                   .keys = keys,
                                   .keys_len = kind == LOCK_OF_SCRIPT ? 0 : 2,
                                   .nodes = &(uint64_t){NODE},
                                   .nodes_len = 1,
                                   .link = &woken,
                                   .waiter = token,
                                   .max_wait = {LEASE_MS},
                                   .lease = {LEASE_MS}};

    return key_locks_take(locks, &request, start);
}

/* Returns the waiters that were woken. */
static unsigned release(uint64_t token)
{
    woken = 0;
    key_locks_release(locks, span_id(token));
    return woken;
}

static void readers_share_a_key_but_overtake_no_writer(void **state)
{
    (void)state;
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, false), LOCK_GRANTED);
    assert_int_equal(take(2, LOCK_OF_SPAN, KEY, false), LOCK_GRANTED);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, true), LOCK_BUSY);
    assert_int_equal(take(4, LOCK_OF_SPAN, KEY, false), LOCK_BUSY);
    assert_int_equal(take(5, LOCK_OF_SPAN, OTHER_KEY, true), LOCK_GRANTED);
    assert_false(key_locks_cover(locks, (struct locked_key){.hash = KEY, .writes = false}));
    assert_true(key_locks_cover(locks, (struct locked_key){.hash = KEY, .writes = true}));
    assert_int_equal(release(1), 0);
    assert_int_equal(release(2), 1 << 3);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, true), LOCK_GRANTED);
    assert_true(key_locks_cover(locks, (struct locked_key){.hash = KEY, .writes = false}));
    assert_int_equal(release(3), 1 << 4);
}

static void a_waiting_request_goes_before_later_spans(void **state)
{
    (void)state;
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, true), LOCK_GRANTED);
    assert_int_equal(take(2, LOCK_OF_WAITER, KEY, false), LOCK_BUSY);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, true), LOCK_BUSY);
    assert_int_equal(release(1), 1 << 2);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, true), LOCK_BUSY);
    assert_int_equal(take(2, LOCK_OF_WAITER, KEY, false), LOCK_GRANTED);
    assert_int_equal(release(2), 1 << 3);
}

static void scripts_and_spans_take_turns(void **state)
{
    (void)state;
    assert_int_equal(take(1, LOCK_OF_SCRIPT, 0, false), LOCK_GRANTED);
    assert_int_equal(take(2, LOCK_OF_SCRIPT, 0, false), LOCK_GRANTED);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, false), LOCK_BUSY);
    assert_int_equal(take(4, LOCK_OF_SCRIPT, 0, false), LOCK_BUSY);
    assert_int_equal(release(1), 0);
    assert_int_equal(release(2), 1 << 3);
    assert_int_equal(take(3, LOCK_OF_SPAN, KEY, false), LOCK_GRANTED);
    assert_int_equal(release(3), 1 << 4);
}

static struct old_span judged;

static enum span_verdict judge(void *arg, const struct old_span *s)
{
    judged = *s;
    return *(const enum span_verdict *)arg;
}

static struct intents *recovered;

static bool recover(void *arg, const struct old_span *s, struct intents *intents)
{
    (void)arg;
    (void)s;
    recovered = intents;
    return true;
}

static unsigned sweep(int64_t ms, enum span_verdict verdict)
{
    return key_locks_sweep(locks, after(start, (span){ms}), &(struct span_judge){judge, recover, &verdict});
}

static void spans_overtake_a_script_behind_a_stuck_span(void **state)
{
    (void)state;
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, true), LOCK_GRANTED);
    assert_int_equal(take(2, LOCK_OF_SCRIPT, 0, false), LOCK_BUSY);
    assert_int_equal(sweep(100, SPAN_WORKS), 0);
    assert_int_equal(take(3, LOCK_OF_SPAN, OTHER_KEY, false), LOCK_BUSY);
    assert_int_equal(sweep(200, SPAN_WORKS), 0);
    assert_int_equal(take(3, LOCK_OF_SPAN, OTHER_KEY, false), LOCK_GRANTED);
    assert_int_equal(release(1), 0);
    assert_int_equal(take(4, LOCK_OF_SPAN, KEY, false), LOCK_BUSY);
    assert_int_equal(release(3), 1 << 2);
}

static void locks_end_only_by_the_verdict(void **state)
{
    (void)state;
    (void)take(1, LOCK_OF_SPAN, KEY, true);
    key_locks_lose_link(locks, &woken, start);
    assert_int_equal(sweep(100, SPAN_WORKS), 0);
    assert_false(judged.needs_news || judged.is_overdue);
    assert_int_equal(sweep(LEASE_MS, SPAN_WORKS), 0);
    assert_true(judged.needs_news && judged.is_overdue);
    key_locks_renew(locks, 1, after(start, (span){2 * LEASE_MS}), false);
    assert_int_equal(sweep(LEASE_MS + 50, SPAN_HAS_ENDED), 1);
    assert_false(judged.needs_news || judged.is_overdue);
    assert_false(key_locks_some(locks));
}

static void a_span_without_keys_still_excludes_scripts(void **state)
{
    (void)state;
    (void)take(1, LOCK_OF_SPAN, KEY, true);
    assert_int_equal(take(2, LOCK_OF_SPAN, KEY, true), LOCK_BUSY);
    key_locks_free_keys(locks, 1);
    assert_int_equal(woken, 1 << 2);
    (void)release(2);
    assert_int_equal(take(3, LOCK_OF_SCRIPT, 0, false), LOCK_BUSY);
    assert_int_equal(release(1), 1 << 3);
}

static void a_place_in_the_queue_ends_with_its_link(void **state)
{
    (void)state;
    (void)take(1, LOCK_OF_SPAN, KEY, true);
    assert_int_equal(take(2, LOCK_OF_SPAN, KEY, true), LOCK_BUSY);
    key_locks_lose_link(locks, &woken, after(start, (span){100}));
    (void)sweep(100, SPAN_WORKS);
    assert_false(key_locks_have(locks, span_id(2)));
}

static void nothing_queues_up_behind_a_blocked_span(void **state)
{
    (void)state;
    (void)take(1, LOCK_OF_SPAN, KEY, true);
    assert_int_equal(take(2, LOCK_OF_WAITER, KEY, true), LOCK_BUSY);
    (void)sweep(100, SPAN_WAITS_FOR_FAILED_NODE);
    assert_true(key_locks_block(locks, (struct locked_key){.hash = KEY}));
    assert_false(key_locks_block(locks, (struct locked_key){.hash = KEY, .own_span = 1}));
    assert_int_equal(take(2, LOCK_OF_WAITER, KEY, true), LOCK_BLOCKED);
    assert_false(key_locks_have(locks, span_id(2)));
    (void)sweep(200, SPAN_WORKS);
    assert_false(key_locks_some_blocked(locks));
}

static void only_a_node_of_the_span_may_take_its_key(void **state)
{
    (void)state;
    (void)take(1, LOCK_OF_SPAN, KEY, false);
    assert_true(key_locks_pin(locks, KEY, NODE + 1));
    assert_false(key_locks_pin(locks, KEY, NODE));
    assert_false(key_locks_pin(locks, OTHER_KEY, NODE + 1));
}

static void a_closed_table_refuses_spans(void **state)
{
    (void)state;
    key_locks_close(locks, start, after(start, (span){1}));
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, true), LOCK_REFUSED);
    key_locks_close(locks, after(start, (span){1}), after(start, (span){2}));
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, true), LOCK_GRANTED);
    key_locks_close(locks, start, after(start, (span){1}));
    assert_int_equal(take(1, LOCK_OF_SPAN, KEY, true), LOCK_GRANTED); /* it may still bring its intents */
}

static void take_with_intents(uint64_t token)
{
    struct intents *intents = calloc(1, sizeof *intents);
    struct lock_request request = {.id = span_id(token),
                                   .keys = &(struct locked_key){.hash = KEY, .writes = true},
                                   .keys_len = 1,
                                   .coordinator = NODE,
                                   .lease = {LEASE_MS},
                                   .intents = &intents};

    recovered = NULL;
    assert_int_equal(key_locks_take(locks, &request, start), LOCK_GRANTED);
    assert_null(intents);
}

static void a_sealed_span_waits_for_its_frames_and_is_remembered(void **state)
{
    (void)state;
    take_with_intents(1);
    assert_false(key_locks_look(locks, 1, LOOK_RUNS).is_sealed);
    assert_int_equal(sweep(LEASE_MS, SPAN_HAS_ENDED), 1);
    assert_null(recovered);
    assert_true(key_locks_look(locks, 1, LOOK_RUNS).is_sealed);
    key_locks_leave(locks, 1, (struct slice){0}, true);
    (void)sweep(2 * LEASE_MS, SPAN_WORKS);
    assert_non_null(recovered);
    free(recovered);
    (void)release(1);
    assert_true(key_locks_cover(locks, (struct locked_key){.hash = KEY}));
    key_locks_end_recovery(locks, 1);
    assert_false(key_locks_some(locks));
    assert_true(key_locks_look(locks, 1, LOOK_VOTES).is_committed);
}

static void the_vote_no_is_final(void **state)
{
    (void)state;
    take_with_intents(1);
    assert_false(key_locks_look(locks, 1, LOOK_VOTES).is_committed);
    assert_true(key_locks_look(locks, 1, LOOK_RUNS).is_sealed);
    assert_false(key_locks_look(locks, 1, LOOK_VOTES).is_committed);
    (void)release(1);
    assert_false(key_locks_look(locks, 1, 0).exists);
}

static void a_node_knows_its_own_tokens(void **state)
{
    uint64_t token = key_locks_token(locks);

    (void)state;
    assert_true(key_locks_is_own_token(locks, token));
    assert_false(key_locks_is_own_token(locks, token - 1));
    assert_false(key_locks_is_own_token(locks, token + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(readers_share_a_key_but_overtake_no_writer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_waiting_request_goes_before_later_spans, set_up, tear_down),
        cmocka_unit_test_setup_teardown(scripts_and_spans_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(spans_overtake_a_script_behind_a_stuck_span, set_up, tear_down),
        cmocka_unit_test_setup_teardown(locks_end_only_by_the_verdict, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_span_without_keys_still_excludes_scripts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_place_in_the_queue_ends_with_its_link, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_queues_up_behind_a_blocked_span, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_node_of_the_span_may_take_its_key, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_closed_table_refuses_spans, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_sealed_span_waits_for_its_frames_and_is_remembered, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_vote_no_is_final, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_knows_its_own_tokens, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
