/* test_origin.c - plays requests to an origin, with a clock that the test sets and an origin that answers
 * when the test wants. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/base/log.h"
#include "server/origin/backoff.h"
#include "server/origin/origin.h"
#include "tests/unit/server/origin/fake.h"

/* ---- jobs ---- */

struct rig {
    struct options options;
    struct timers timers;
    struct origin *origin;
    struct fake *fake;
};

struct asked {
    struct job job; /* must be the first member */
    unsigned ended;
    enum answer_kind kind;
    char why[64];
    int64_t began_ms, ended_ms;
};

static void on_ended(struct job *job, const struct answer *answer)
{
    struct asked *a = (struct asked *)job;

    a->ended++;
    a->kind = answer->kind;
    a->ended_ms = now_ms;
    snprintf(a->why, sizeof a->why, "%s", answer->why != NULL ? answer->why : "");
}

/* The settings of the rule below, and the options. */
enum {
    TIMEOUT_MS = 100,
    RETRIES = 2,
    IN_FLIGHT = 2,
    BASE_MS = 10,
    RETRY_MAX_MS = 80,
    FAILURES = 4,
    OPEN_MS = 1000,
    RETRY_AFTER_MS = 20000
};

static void rig_open(struct rig *r)
{
    char err[128];
    struct origin_rules *rules =
        origin_rules_new("* redis://127.0.0.1:1 timeout 100 retries 2 in-flight 2", err, sizeof err);

    *r = (struct rig){0};
    now_ms = 1000000;
    r->options.origin_retry_base_ms = BASE_MS;
    r->options.origin_retry_max_ms = RETRY_MAX_MS;
    r->options.origin_breaker_failures = FAILURES;
    r->options.origin_breaker_open_ms = OPEN_MS;
    r->options.origin_retry_after_max_ms = RETRY_AFTER_MS;
    r->options.origin_queue_limit = 100;
    assert_non_null(rules);
    r->origin = origin_new(&rules, &r->options, NULL, &r->timers);
    assert_non_null(r->origin);
    r->fake = fake_new(r->origin);
}

/* Closes everything, and checks that nothing is left. */
static void rig_close(struct rig *r)
{
    assert_int_equal(r->fake->len, 0);
    assert_int_equal(atomic_load(&r->origin->jobs), 0);
    assert_int_equal(r->origin->bulkhead.inside, 0);
    assert_int_equal(r->origin->bulkhead.line.waiting + r->origin->bulkhead.patient.waiting, 0);
    assert_false(timers_some(&r->timers));
    origin_unpin(&r->origin);
    timers_free(&r->timers);
}

static void ask(struct rig *r, struct asked *a, bool patient)
{
    *a = (struct asked){
        .job.origin = r->origin, .job.ended = on_ended, .job.patient = patient, .began_ms = now_ms};
    if (!patient)
        assert_int_equal(origin_reserve(r->origin), PLACE_KEPT);
    origin_begin(&a->job);
    origin_pump(r->origin);
}

static void answer(struct rig *r, struct asked *a, enum answer_kind kind)
{
    struct answer given = {
        .kind = kind,
        .why = kind == ANSWER_FAILED || kind == ANSWER_REFUSED || kind == ANSWER_NOT_NOW ? "no" : NULL};

    take_off(r->fake, &a->job.call);
    call_end(&a->job.call, &given);
    origin_pump(r->origin);
}

static bool is_asked(const struct rig *r, const struct asked *a)
{
    for (unsigned i = 0; i < r->fake->len; i++) {
        if (r->fake->calls[i] == &a->job.call)
            return true;
    }
    return false;
}

/* Lets time pass from one timer to the next, as the loop of the thread does. */
static void pass(struct rig *r, int64_t ms)
{
    int64_t until = now_ms + ms;

    while (timers_some(&r->timers) && timers_next(&r->timers).ms <= until) {
        if (timers_next(&r->timers).ms > now_ms)
            now_ms = timers_next(&r->timers).ms;
        timers_run(&r->timers, (instant){now_ms});
        origin_pump(r->origin);
    }
    now_ms = until;
}

#define COUNTED(r, name) ((unsigned)atomic_load(&(r)->origin->counts.name))

/* ---- what can happen to a job ---- */

static void a_reply_ends_a_job(void **state)
{
    static const enum answer_kind kinds[] = {ANSWER_VALUE, ANSWER_ABSENT, ANSWER_DONE, ANSWER_REFUSED};
    struct asked a;
    struct rig r;

    (void)state;
    rig_open(&r);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        ask(&r, &a, false);
        assert_true(is_asked(&r, &a));
        assert_int_equal(atomic_load(&r.origin->in_flight), 1);
        pass(&r, 5);
        answer(&r, &a, kinds[i]);
        assert_int_equal(a.ended, 1);
        assert_int_equal(a.kind, kinds[i]);
    }
    assert_int_equal(r.fake->started, 4); /* a refused request is not repeated */
    assert_int_equal(COUNTED(&r, failures), 1);
    assert_int_equal(COUNTED(&r, retries), 0);
    rig_close(&r);
}

static void further_jobs_wait_above_the_limit(void **state)
{
    struct asked a[4];
    struct rig r;

    (void)state;
    rig_open(&r);
    for (unsigned i = 0; i < 4; i++)
        ask(&r, &a[i], false);
    assert_true(is_asked(&r, &a[0]) && is_asked(&r, &a[1]));
    assert_int_equal(r.fake->len, IN_FLIGHT);
    answer(&r, &a[1], ANSWER_VALUE);
    assert_true(is_asked(&r, &a[2]) && !is_asked(&r, &a[3]));
    answer(&r, &a[0], ANSWER_VALUE);
    answer(&r, &a[3], ANSWER_VALUE);
    answer(&r, &a[2], ANSWER_VALUE);
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(a[i].ended, 1);
    rig_close(&r);
}

static void a_slow_try_is_cancelled_and_repeated(void **state)
{
    struct asked a;
    struct rig r;

    (void)state;
    rig_open(&r);
    ask(&r, &a, false);
    pass(&r, TIMEOUT_MS - 1);
    assert_int_equal(r.fake->cancelled, 0);
    pass(&r, 1);
    assert_int_equal(r.fake->cancelled, 1);
    assert_int_equal(a.ended, 0);
    pass(&r, BASE_MS); /* the first pause is not longer than this */
    assert_int_equal(r.fake->started, 2);
    answer(&r, &a, ANSWER_VALUE);
    assert_int_equal(a.kind, ANSWER_VALUE);

    ask(&r, &a, false); /* a job that the origin never answers */
    pass(&r, origin_max_wait_ms(r.origin));
    assert_int_equal(a.ended, 1);
    assert_int_equal(a.kind, ANSWER_FAILED);
    assert_string_equal(a.why, "it took too long");
    assert_int_equal(r.fake->started, 2 + 1 + RETRIES);
    assert_int_equal(COUNTED(&r, timeouts), 2 + RETRIES);
    assert_int_equal(COUNTED(&r, retries), 1 + RETRIES);
    rig_close(&r);
}

static void waiting_jobs_end_at_their_timeout(void **state)
{
    struct asked a[20];
    unsigned in_line = 0;
    struct rig r;

    (void)state;
    rig_open(&r);
    r.options.origin_breaker_failures = 1000000;
    for (unsigned i = 0; i < 20; i++)
        ask(&r, &a[i], false);
    pass(&r, origin_max_wait_ms(r.origin));
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(a[i].ended, 1);
        in_line += strcmp(a[i].why, "too many requests are ahead") == 0;
    }
    assert_true(in_line > 0 && in_line < 20);
    rig_close(&r);
}

static void after_several_failures_the_origin_gets_no_requests(void **state)
{
    struct asked a;
    struct rig r;

    (void)state;
    rig_open(&r);
    for (unsigned i = 0; i < FAILURES;) {
        ask(&r, &a, false);
        for (; a.ended == 0; i++) {
            answer(&r, &a, ANSWER_FAILED);
            pass(&r, RETRY_MAX_MS);
        }
        assert_int_equal(a.kind, ANSWER_FAILED);
    }
    assert_int_equal(atomic_load(&r.origin->breaker_shown), BREAKER_OPEN);
    assert_int_equal(origin_reserve(r.origin), PLACE_SHUT);
    assert_int_equal(COUNTED(&r, refused_breaker), 1);

    pass(&r, OPEN_MS);
    ask(&r, &a, false); /* a single request is let through, and others are refused */
    assert_true(is_asked(&r, &a));
    struct asked other;
    ask(&r, &other, false);
    assert_int_equal(other.ended, 1);
    assert_string_equal(other.why, "it has failed too often; asked again soon");
    answer(&r, &a, ANSWER_VALUE);
    assert_int_equal(atomic_load(&r.origin->breaker_shown), BREAKER_CLOSED);
    ask(&r, &other, false);
    answer(&r, &other, ANSWER_VALUE);
    rig_close(&r);
}

static void tell_to_wait(struct rig *r, struct asked *a, int64_t seconds)
{
    take_off(r->fake, &a->job.call);
    call_end(&a->job.call, &(struct answer){.kind = ANSWER_FAILED, .why = "busy", .retry_after_s = seconds});
    origin_pump(r->origin);
}

static void a_pause_that_the_origin_asks_for_is_respected(void **state)
{
    struct asked a, other, write;
    struct rig r;

    (void)state;
    rig_open(&r);
    ask(&r, &a, false);
    ask(&r, &write, true);
    tell_to_wait(&r, &a, 7);
    assert_int_equal(a.ended, 1);
    assert_string_equal(a.why, "busy");
    assert_int_equal(origin_reserve(r.origin), PLACE_SHUT);
    assert_string_equal(origin_shut_text(r.origin), "it asked to be left alone for a while");
    tell_to_wait(&r, &write, 7);
    pass(&r, 6999);
    assert_int_equal(r.fake->started, 2);
    pass(&r, 1);
    assert_true(is_asked(&r, &write)); /* the first request after the pause */
    tell_to_wait(&r, &write, 100000);
    pass(&r, RETRY_AFTER_MS - 1);
    assert_int_equal(r.fake->started, 3);
    pass(&r, 1);
    answer(&r, &write, ANSWER_DONE);
    assert_int_equal(COUNTED(&r, retry_after), 3);

    r.options.origin_retry_after_max_ms = 0; /* now Retry-After is ignored */
    ask(&r, &other, false);
    tell_to_wait(&r, &other, 7);
    pass(&r, BASE_MS);
    answer(&r, &other, ANSWER_VALUE);
    rig_close(&r);
}

static void a_patient_job_is_repeated_until_it_succeeds(void **state)
{
    unsigned tries = 0;
    struct asked a;
    struct rig r;

    (void)state;
    rig_open(&r);
    ask(&r, &a, true);
    for (; tries < 50; tries++) {
        while (!is_asked(&r, &a))
            pass(&r, 10);
        answer(&r, &a, ANSWER_FAILED);
        assert_int_equal(a.ended, 0);
    }
    while (!is_asked(&r, &a))
        pass(&r, 10);
    answer(&r, &a, ANSWER_DONE);
    assert_int_equal(a.ended, 1);
    assert_int_equal(a.kind, ANSWER_DONE);
    assert_int_equal(COUNTED(&r, failures), 0);
    assert_int_equal(COUNTED(&r, retries), tries);
    rig_close(&r);
}

static void write_behind(struct rig *r, struct asked *a)
{
    *a = (struct asked){.job.origin = r->origin,
                        .job.ended = on_ended,
                        .job.patient = true,
                        .job.call.kind = CALL_SET,
                        .began_ms = now_ms};
    origin_begin(&a->job);
    origin_pump(r->origin);
}

static void write_through(struct rig *r, struct asked *a)
{
    *a = (struct asked){.job.origin = r->origin, .job.ended = on_ended, .job.call.kind = CALL_SET};
    assert_int_equal(origin_reserve(r->origin), PLACE_KEPT);
    origin_begin(&a->job);
    origin_pump(r->origin);
}

/* Answers all running requests: reads with a value, and writes with `to_writes`. Returns the number of
 * writes. */
static unsigned answer_all(struct rig *r, enum answer_kind to_writes)
{
    unsigned writes = 0;

    while (r->fake->len > 0) {
        struct asked *a = (struct asked *)r->fake->calls[0];

        writes += a->job.call.kind != CALL_GET;
        answer(r, a, a->job.call.kind == CALL_GET ? ANSWER_VALUE : to_writes);
    }
    return writes;
}

/* For example, the origin may be a replica for a minute. */
static void an_origin_that_refuses_writes_still_gets_reads(void **state)
{
    enum { WRITES = 3000, SECONDS = 60 };
    struct asked *writes = calloc(WRITES, sizeof *writes), read, through;
    char why[ORIGIN_WHY_MAX] = "";
    unsigned tries = 0;
    struct rig r;

    (void)state;
    assert_non_null(writes);
    rig_open(&r);
    for (unsigned i = 0; i < WRITES; i++)
        write_behind(&r, &writes[i]);
    tries += answer_all(&r, ANSWER_NOT_NOW);
    assert_true(r.timers.len < 20); /* jobs that wait have no timer */
    for (unsigned s = 0; s < SECONDS; s++) {
        pass(&r, 1000);
        tries += answer_all(&r, ANSWER_NOT_NOW);
        ask(&r, &read, false);
        answer_all(&r, ANSWER_NOT_NOW);
        assert_int_equal(read.kind, ANSWER_VALUE);
        assert_int_equal(read.ended_ms, now_ms);
    }
    assert_in_range(tries, SECONDS / 2, 3 * SECONDS);
    assert_false(origin_takes_writes(r.origin, why));
    assert_string_equal(why, "it takes no writes just now: no");
    assert_int_equal(COUNTED(&r, writes_postponed), tries);
    assert_int_equal(COUNTED(&r, failures), 0);

    while (atomic_load(&r.origin->write_breaker_shown) !=
           BREAKER_CLOSED) { /* the replica becomes the master */
        pass(&r, 100);
        answer_all(&r, ANSWER_DONE);
    }
    pass(&r, RETRY_MAX_MS);
    answer_all(&r, ANSWER_DONE);
    for (unsigned i = 0; i < WRITES; i++) {
        assert_int_equal(writes[i].ended, 1);
        assert_int_equal(writes[i].kind, ANSWER_DONE);
    }
    assert_true(origin_takes_writes(r.origin, why));

    for (write_through(&r, &through); through.ended == 0; pass(&r, RETRY_MAX_MS))
        answer_all(&r, ANSWER_NOT_NOW);
    assert_string_equal(through.why, "no"); /* the error of its own request */
    rig_close(&r);
    free(writes);
}

static void refuse_this_one(struct rig *r, struct asked *a)
{
    struct answer given = {.kind = ANSWER_NOT_NOW, .why = "not this key", .only_this = true};

    assert_true(is_asked(r, a));
    take_off(r->fake, &a->job.call);
    call_end(&a->job.call, &given);
    origin_pump(r->origin);
}

/* For example, most keys may be at other nodes of the origin's cluster, or forbidden to this user. */
static void a_write_that_always_fails_does_not_delay_others(void **state)
{
    struct asked never, through, other;
    struct rig r;

    (void)state;
    rig_open(&r);
    write_behind(&r, &never);
    for (unsigned i = 0; i < 100; i++) {
        while (!is_asked(&r, &never))
            pass(&r, 10);
        refuse_this_one(&r, &never);
        write_through(&r, &through);
        refuse_this_one(&r, &through);
        assert_int_equal(through.ended, 1); /* at once, because a second try would be refused, too */
        assert_string_equal(through.why, "not this key");
        if (i % 10 != 0)
            continue;
        write_behind(&r, &other);
        assert_true(is_asked(&r, &other));
        answer(&r, &other, ANSWER_DONE);
    }
    assert_int_equal(never.ended, 0);
    job_give_up(&never.job, "the node stops");
    rig_close(&r);
}

static void a_job_can_be_cancelled_at_any_time(void **state)
{
    struct asked running, other, in_line, backing_off;
    struct rig r;

    (void)state;
    rig_open(&r);
    ask(&r, &backing_off, false);
    answer(&r, &backing_off, ANSWER_FAILED);
    ask(&r, &running, false);
    ask(&r, &other, false);
    ask(&r, &in_line, false);
    assert_int_equal(backing_off.job.state, JOB_BACKING_OFF);
    assert_int_equal(running.job.state, JOB_RUNNING);
    assert_int_equal(in_line.job.state, JOB_IN_LINE);
    job_give_up(&backing_off.job, "over");
    job_give_up(&in_line.job, "over");
    job_give_up(&running.job, "over");
    job_give_up(&other.job, "over");
    assert_int_equal(r.fake->cancelled, 2);
    assert_true(running.ended == 1 && in_line.ended == 1 && backing_off.ended == 1 && other.ended == 1);
    assert_string_equal(running.why, "over");
    rig_close(&r);
}

/* Whatever the origin does, each job must end exactly once, and in time. */
static void each_job_ends_exactly_once_and_in_time(void **state)
{
    enum { JOBS = 40, ROUNDS = 300 };
    struct asked jobs[JOBS];
    struct rig r;

    (void)state;
    srandom(7);
    for (unsigned round = 0; round < ROUNDS; round++) {
        rig_open(&r);
        r.options.origin_breaker_failures = (int)(random() % 20) + 1;
        unsigned begun = 0;
        while (begun < JOBS) {
            if (random() % 2 == 0 && origin_reserve(r.origin) == PLACE_KEPT) {
                origin_unreserve(r.origin);
                ask(&r, &jobs[begun++], false);
            }
            if (r.fake->len > 0 && random() % 2 == 0) {
                struct asked *one = (struct asked *)r.fake->calls[(unsigned long)random() % r.fake->len];

                answer(&r, one, random() % 3 == 0 ? ANSWER_VALUE : ANSWER_FAILED);
            }
            pass(&r, random() % 40);
        }
        pass(&r, origin_max_wait_ms(r.origin));
        for (unsigned i = 0; i < JOBS; i++) {
            assert_int_equal(jobs[i].ended, 1);
            assert_true(jobs[i].ended_ms - jobs[i].began_ms <= origin_max_wait_ms(r.origin));
        }
        rig_close(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reply_ends_a_job),
        cmocka_unit_test(further_jobs_wait_above_the_limit),
        cmocka_unit_test(a_slow_try_is_cancelled_and_repeated),
        cmocka_unit_test(waiting_jobs_end_at_their_timeout),
        cmocka_unit_test(after_several_failures_the_origin_gets_no_requests),
        cmocka_unit_test(a_pause_that_the_origin_asks_for_is_respected),
        cmocka_unit_test(a_patient_job_is_repeated_until_it_succeeds),
        cmocka_unit_test(an_origin_that_refuses_writes_still_gets_reads),
        cmocka_unit_test(a_write_that_always_fails_does_not_delay_others),
        cmocka_unit_test(a_job_can_be_cancelled_at_any_time),
        cmocka_unit_test(each_job_ends_exactly_once_and_in_time),
    };

    assert_true(log_open("/dev/null")); /* a circuit breaker logs a line each time it opens */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
