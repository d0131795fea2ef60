/* test_outage.c - how long a request and its calls wait for a node that may have failed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/link/link.h"

enum { NOW_MS = 100000, TIMEOUT_MS = 2000, HOLD_MS = 400 };

/* A worker that has one link, to member 0. */
static struct link only_link = {.state = LINK_UP};
static struct routes routes;
static struct worker worker;
static struct links links = {.worker = &worker, .by_member = (struct link *[]){&only_link}, .members = 1};
static struct options options = {.cluster_forward_timeout = TIMEOUT_MS};
static struct session session;
static struct server server;
static const struct exec x = {
    .server = &server, .worker = &worker, .options = &options, .session = &session, .steady = {NOW_MS}};

static int reset(void **state)
{
    (void)state;
    worker.links = &links;
    worker.routes.routes = &routes;
    only_link.silent_since_ms = 0;
    options.cluster_hold_ms = HOLD_MS;
    return 0;
}

static instant deadline_after(int64_t waited_ms)
{
    return (instant){NOW_MS - waited_ms + TIMEOUT_MS};
}

static struct call_options limited(const struct ask *ask, bool writes, int64_t waited_ms,
                                   uint32_t silence_timeout_ms)
{
    struct call_options o = {.silence_timeout_ms = silence_timeout_ms};

    outage_limit_call(&x, ask, 0, writes, deadline_after(waited_ms), &o);
    return o;
}

/* A write must reach its deadline before its call ends. A read needs no such deadline. */
static void expect_limits(const struct ask *ask, int64_t waited_ms, uint32_t read_ms, uint32_t write_ms)
{
    struct call_options of_read = limited(ask, false, waited_ms, 0),
                        of_write = limited(ask, true, waited_ms, 0);

    assert_int_equal(of_read.silence_ms, read_ms);
    assert_int_equal(of_read.silence_timeout_ms, 0);
    assert_false(of_read.writes);
    assert_int_equal(of_write.silence_ms, write_ms);
    assert_int_equal(of_write.silence_timeout_ms, write_ms);
    assert_int_equal(of_write.writes, write_ms != 0);
}

static void test_a_read_saves_half_of_its_time_for_a_detour(void **state)
{
    (void)state;
    expect_limits(&(struct ask){0}, 0, HOLD_MS / 2, HOLD_MS);
    expect_limits(&(struct ask){0}, 100, HOLD_MS / 2, HOLD_MS);
}

static void test_a_short_hold_time_still_lets_tcp_retransmit(void **state)
{
    (void)state;
    options.cluster_hold_ms = 0;
    expect_limits(&(struct ask){0}, 0, 100, 200);
}

static void test_attempts_over_bad_links_and_detours_share_the_time(void **state)
{
    (void)state;
    for (unsigned is_detour = 0; is_detour < 2; is_detour++) {
        const struct ask ask = {.through = is_detour};

        only_link.silent_since_ms = is_detour ? 0 : NOW_MS;
        expect_limits(&ask, -1, HOLD_MS, HOLD_MS); /* a busy node has extended the deadline */
        expect_limits(&ask, 0, HOLD_MS, HOLD_MS);
        expect_limits(&ask, 1, HOLD_MS - 1, HOLD_MS - 1);
        expect_limits(&ask, HOLD_MS - 1, 1, 1);
        expect_limits(&ask, HOLD_MS, HOLD_MS, HOLD_MS); /* 0 would mean no limit */
        expect_limits(&ask, HOLD_MS + 1, HOLD_MS, HOLD_MS);
    }
}

static void test_a_write_gets_the_earlier_of_two_deadlines(void **state)
{
    (void)state;
    assert_int_equal(limited(&(struct ask){0}, true, 0, HOLD_MS - 1).silence_timeout_ms, HOLD_MS - 1);
    assert_int_equal(limited(&(struct ask){0}, true, 0, HOLD_MS + 1).silence_timeout_ms, HOLD_MS);
}

static void test_a_refused_write_gets_the_usual_deadline(void **state)
{
    (void)state;
    expect_limits(&(struct ask){.end = CALL_REFUSED}, 0, HOLD_MS / 2, 0);
    expect_limits(&(struct ask){.end = CALL_LOST}, 0, HOLD_MS / 2, HOLD_MS);
}

static void test_the_wait_depends_on_the_outage_and_the_request(void **state)
{
    enum { WAITED_MS = 50, FULL = TIMEOUT_MS - WAITED_MS, HOLD = HOLD_MS - WAITED_MS };
    static const int64_t left_ms[][MAX_WAIT_NONE + 1] = {[OUTAGE_GAP] = {FULL, FULL, FULL},
                                                         [OUTAGE_SUSPECTED] = {FULL, HOLD, HOLD},
                                                         [OUTAGE_CERTAIN] = {FULL, HOLD, 0},
                                                         [OUTAGE_HERE] = {0, 0, 0}};
    instant deadline = deadline_after(WAITED_MS);

    (void)state;
    for (enum outage outage = OUTAGE_GAP; outage <= OUTAGE_HERE; outage++) {
        for (enum max_wait wait = MAX_WAIT_FULL; wait <= MAX_WAIT_NONE; wait++)
            assert_int_equal(outage_end(&x, outage, wait, deadline).ms - NOW_MS, left_ms[outage][wait]);
    }
    options.cluster_hold_ms = TIMEOUT_MS + 1;
    assert_int_equal(outage_end(&x, OUTAGE_SUSPECTED, MAX_WAIT_HOLD, deadline).ms, deadline.ms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_read_saves_half_of_its_time_for_a_detour, reset),
        cmocka_unit_test_setup(test_a_short_hold_time_still_lets_tcp_retransmit, reset),
        cmocka_unit_test_setup(test_attempts_over_bad_links_and_detours_share_the_time, reset),
        cmocka_unit_test_setup(test_a_write_gets_the_earlier_of_two_deadlines, reset),
        cmocka_unit_test_setup(test_a_refused_write_gets_the_usual_deadline, reset),
        cmocka_unit_test_setup(test_the_wait_depends_on_the_outage_and_the_request, reset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
