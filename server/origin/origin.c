#include "server/origin/origin.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/origin/backoff.h"
#include "server/origin/http/http_url.h"

enum {
    LOG_MS = 10000, /* minimum time between two log lines about writes that the origin does not accept */
    HURRY_MS = 100, /* maximum time for which a breaker stays open when the node stops */
};

int64_t origin_ticks_ms(void)
{
    return clock_ticks_ns() / 1000000;
}

/* ---- creating and freeing ---- */

static void on_again(struct timer *timer);

struct origin *origin_new(struct origin_rules **rules, const struct options *options, struct loop *loop,
                          struct timers *timers)
{
    struct origin *o = *rules != NULL ? calloc(1, sizeof *o) : NULL;

    if (o == NULL) {
        origin_rules_free(rules);
        return NULL;
    }
    o->rules = *rules;
    *rules = NULL;
    o->rule = o->rules->rules[0];
    o->options = options;
    o->loop = loop;
    o->timers = timers;
    o->bulkhead.max = (unsigned)o->rule.in_flight;
    o->rng = (uint64_t)clock_ticks_ns() | 1;
    o->again.fire = on_again;
    pthread_mutex_init(&o->said_lock, NULL);
    atomic_init(&o->pins, 1);
    return o;
}

void origin_pin(struct origin *o)
{
    atomic_fetch_add_explicit(&o->pins, 1, memory_order_relaxed);
}

void origin_unpin(struct origin **origin)
{
    struct origin *o = *origin;

    *origin = NULL;
    if (o == NULL || atomic_fetch_sub_explicit(&o->pins, 1, memory_order_acq_rel) > 1)
        return;
    CHECK(o->bulkhead.inside == 0 && o->bulkhead.line.waiting + o->bulkhead.patient.waiting == 0);
    timers_cancel(o->timers, &o->again);
    backend_free(&o->backend);
    origin_rules_free(&o->rules);
    pthread_mutex_destroy(&o->said_lock);
    free(o);
}

/* ---- for any thread ---- */

const char *origin_refuses(const struct origin *o, struct slice name)
{
    return o->rule.kind == ORIGIN_HTTP ? http_url_refuses(o->rule.url, name) : NULL;
}

enum origin_place origin_reserve(struct origin *o)
{
    int64_t shut = atomic_load_explicit(&o->shut_until_ms, memory_order_relaxed);
    unsigned max = (unsigned)o->rule.in_flight + (unsigned)option_live(o->options, origin_queue_limit);

    if (shut != 0 && origin_ticks_ms() < shut) {
        origin_count(o, refused_breaker);
        return PLACE_SHUT;
    }
    if (atomic_fetch_add_explicit(&o->jobs, 1, memory_order_relaxed) < max)
        return PLACE_KEPT;
    origin_unreserve(o);
    origin_count(o, refused_bulkhead);
    return PLACE_FULL;
}

void origin_keep(struct origin *o)
{
    atomic_fetch_add_explicit(&o->jobs, 1, memory_order_relaxed);
}

void origin_unreserve(struct origin *o)
{
    atomic_fetch_sub_explicit(&o->jobs, 1, memory_order_relaxed);
}

const char *origin_shut_text(const struct origin *o)
{
    return atomic_load_explicit(&o->told_to_wait, memory_order_relaxed)
               ? "it asked to be left alone for a while"
               : "it has failed too often; asked again soon";
}

bool origin_takes_writes(struct origin *o, char *why)
{
    int64_t shut = atomic_load_explicit(&o->no_writes_until_ms, memory_order_relaxed);

    if (shut == 0 || origin_ticks_ms() >= shut)
        return true;
    origin_count(o, refused_breaker);
    LOCKED(&o->said_lock);
    snprintf(why, ORIGIN_WHY_MAX, "it takes no writes just now: %s", o->said);
    return false;
}

int64_t origin_max_wait_ms(const struct origin *o)
{
    unsigned retries = (unsigned)o->rule.retries;

    return (int64_t)o->rule.timeout_ms * (retries + 1) +
           backoff_max_ms(retries, option_live(o->options, origin_retry_base_ms),
                          option_live(o->options, origin_retry_max_ms));
}

/* ---- the breakers ---- */

static int64_t shut_until_ms(const struct breaker *b)
{
    return b->state == BREAKER_OPEN ? b->until_ms : 0;
}

/* Copies the state of the breakers to the fields that other threads read. */
static void show_breakers(struct origin *o)
{
    atomic_store_explicit(&o->shut_until_ms, shut_until_ms(&o->breaker), memory_order_relaxed);
    atomic_store_explicit(&o->told_to_wait, o->breaker.told, memory_order_relaxed);
    atomic_store_explicit(&o->breaker_shown, (int)o->breaker.state, memory_order_relaxed);
    atomic_store_explicit(&o->no_writes_until_ms, shut_until_ms(&o->writes), memory_order_relaxed);
    atomic_store_explicit(&o->write_breaker_shown, (int)o->writes.state, memory_order_relaxed);
}

static bool is_write(const struct job *job)
{
    return job->call.kind != CALL_GET;
}

/* Returns true if a request may be sent. If so, one of the following functions must report how it ended. */
static bool may_ask(struct job *job, int64_t now)
{
    struct origin *o = job->origin;

    if (is_write(job) && !breaker_asks(&o->writes, now))
        return false;
    if (breaker_asks(&o->breaker, now))
        return true;
    if (is_write(job))
        breaker_forgotten(&o->writes);
    return false;
}

static void note_nothing(struct job *job)
{
    breaker_forgotten(&job->origin->breaker);
    if (is_write(job))
        breaker_forgotten(&job->origin->writes);
}

static void note_success(struct job *job)
{
    breaker_succeeded(&job->origin->breaker);
    if (is_write(job))
        breaker_succeeded(&job->origin->writes);
    show_breakers(job->origin);
}

/* `retry_after_s` is the pause that the origin has asked for; 0: none. */
static void note_failure(struct job *job, int64_t retry_after_s)
{
    struct origin *o = job->origin;
    enum breaker_state before = o->breaker.state;
    int64_t now = origin_ticks_ms(), max_ms = option_live(o->options, origin_retry_after_max_ms);

    breaker_failed(&o->breaker, now, (unsigned)option_live(o->options, origin_breaker_failures),
                   option_live(o->options, origin_breaker_open_ms));
    if (retry_after_s > 0 && max_ms > 0) {
        breaker_told(&o->breaker, now + (retry_after_s < max_ms / 1000 ? retry_after_s * 1000 : max_ms));
        origin_count(o, retry_after);
    }
    if (is_write(job))
        breaker_forgotten(&o->writes);
    show_breakers(o);
    if (o->breaker.state == BREAKER_OPEN && before == BREAKER_CLOSED)
        log_event(LOG_LEVEL_WARNING, "origin_breaker_open",
                  "origin=%s failures=%u: the node tries again in %lld ms", o->rule.shown,
                  o->breaker.in_a_row, (long long)(o->breaker.until_ms - origin_ticks_ms()));
}

/* The origin accepts no writes at the moment. If one write fails again and again, this says nothing about
 * other writes, so only its first try counts. The pause does not grow: a single request after each pause is
 * no burden, and many writes may be waiting. */
static void note_takes_none(struct job *job, const char *why)
{
    struct origin *o = job->origin;

    if (job->tries == 1 || o->writes.state != BREAKER_CLOSED)
        breaker_failed(&o->writes, origin_ticks_ms(),
                       (unsigned)option_live(o->options, origin_breaker_failures),
                       option_live(o->options, origin_breaker_open_ms));
    o->writes.opened = 0;
    LOCKED(&o->said_lock);
    snprintf(o->said, sizeof o->said, "%s", why);
}

static void note_not_now(struct job *job, const struct answer *answer)
{
    struct origin *o = job->origin;
    int64_t now = origin_ticks_ms();

    origin_count(o, writes_postponed);
    breaker_succeeded(&o->breaker);
    if (answer->only_this)
        breaker_forgotten(&o->writes);
    else
        note_takes_none(job, answer->why);
    show_breakers(o);
    if (now < o->next_log_ms)
        return;
    o->next_log_ms = now + LOG_MS;
    log_event(LOG_LEVEL_WARNING, "origin_takes_no_write", "origin=%s reason=\"%s\"", o->rule.shown,
              LOG_STRING(answer->why));
}

static void note_latency(struct origin *o, int64_t ns)
{
    uint64_t *at = &o->latency[stats_bucket(ns > 0 ? (uint64_t)ns : 1)];

    __atomic_store_n(at, *at + 1, __ATOMIC_RELAXED);
}

/* ---- a job ---- */

/* Removes the job from where it is: its queue, or the running jobs. */
static void leave(struct job *job)
{
    struct origin *o = job->origin;

    timers_cancel(o->timers, &job->timer);
    switch (job->state) {
    case JOB_NEW:
    case JOB_BACKING_OFF: break;
    case JOB_IN_LINE: bulkhead_leave_line(&job->in_line); break;
    case JOB_RUNNING: bulkhead_done(&o->bulkhead); break;
    }
    job->state = JOB_NEW;
    atomic_store_explicit(&o->in_flight, o->bulkhead.inside, memory_order_relaxed);
}

/* Ends the job. Afterwards, it belongs to its owner again. */
static void end(struct job *job, const struct answer *answer)
{
    struct origin *o = job->origin;

    leave(job);
    if (answer->kind == ANSWER_FAILED || answer->kind == ANSWER_REFUSED || answer->kind == ANSWER_NOT_NOW)
        origin_count(o, failures);
    if (!job->patient)
        origin_unreserve(o);
    job->ended(job, answer);
}

static void fail(struct job *job, const char *why)
{
    struct answer answer = {.kind = ANSWER_FAILED, .why = why};

    end(job, &answer);
}

void job_give_up(struct job *job, const char *why)
{
    if (job->state == JOB_RUNNING) {
        backend_cancel(job->origin->backend, &job->call);
        note_nothing(job);
    }
    fail(job, why);
}

static void line_up(struct job *job)
{
    job->state = JOB_IN_LINE;
    bulkhead_queue(&job->origin->bulkhead, &job->in_line, job->patient);
    if (!job->patient && !timers_set(job->origin->timers, &job->timer, (instant){job->deadline_ms}))
        job_give_up(job, "out of memory");
}

static void back_off_until(struct job *job, int64_t due_ms)
{
    leave(job);
    job->state = JOB_BACKING_OFF;
    if (!timers_set(job->origin->timers, &job->timer, (instant){due_ms}))
        line_up(job);
}

/* Returns true if the job will be tried again, after a delay. Returns false if this is not worth it. */
static bool back_off(struct job *job)
{
    struct origin *o = job->origin;
    unsigned tried = job->tries - 1;
    int64_t now = origin_ticks_ms(), wait;
    bool shut = o->breaker.state == BREAKER_OPEN || (is_write(job) && o->writes.state == BREAKER_OPEN);

    if (!job->patient && (tried >= (unsigned)o->rule.retries || shut))
        return false;
    o->rng = o->rng * 6364136223846793005u + 1442695040888963407u;
    wait = backoff_ms(tried < 32 ? tried : 32, option_live(o->options, origin_retry_base_ms),
                      option_live(o->options, origin_retry_max_ms), o->rng >> 33);
    if (!job->patient && now + wait >= job->deadline_ms)
        return false;
    origin_count(o, retries);
    back_off_until(job, now + wait);
    return true;
}

/* If the origin refuses only this write, the reason usually lasts longer than a client waits. So only patient
 * jobs are tried again. */
static bool is_worth_another_try(const struct job *job, const struct answer *answer)
{
    return answer->kind == ANSWER_FAILED ||
           (answer->kind == ANSWER_NOT_NOW && (job->patient || !answer->only_this));
}

static void on_answer(struct origin_call *call, const struct answer *answer)
{
    struct job *job = (struct job *)call;

    if (answer->kind == ANSWER_FAILED) {
        note_failure(job, answer->retry_after_s);
    } else {
        note_latency(job->origin, clock_ticks_ns() - job->began_ns);
        if (answer->kind == ANSWER_NOT_NOW)
            note_not_now(job, answer);
        else
            note_success(job);
    }
    if (!is_worth_another_try(job, answer) || !back_off(job))
        end(job, answer);
}

static void time_out(struct job *job)
{
    struct origin *o = job->origin;

    backend_cancel(o->backend, &job->call);
    origin_count(o, timeouts);
    note_failure(job, 0);
    if (!back_off(job))
        fail(job, "it took too long");
}

static void on_timer(struct timer *timer)
{
    struct job *job = (struct job *)((uintptr_t)timer - offsetof(struct job, timer));

    switch (job->state) {
    case JOB_RUNNING: time_out(job); return;
    case JOB_IN_LINE: fail(job, "too many requests are ahead"); return;
    case JOB_BACKING_OFF: line_up(job); return;
    case JOB_NEW: break;
    }
    CHECK_UNREACHABLE();
}

/* The breaker is open, so the job is not sent. A patient job returns to the queue. Otherwise a client waits
 * for the job, and gets an error at once. */
static void turn_away(struct job *job)
{
    char why[ORIGIN_WHY_MAX];

    if (job->patient) {
        leave(job);
        line_up(job);
        return;
    }
    if (is_write(job) && !origin_takes_writes(job->origin, why)) {
        fail(job, why);
        return;
    }
    origin_count(job->origin, refused_breaker);
    fail(job, origin_shut_text(job->origin));
}

static bool begin_try(struct job *job, int64_t until_ms)
{
    struct origin *o = job->origin;

    if (o->backend == NULL)
        o->backend = backend_new(&o->rule, o->loop, o->timers, o->options);
    if (o->backend == NULL || !timers_set(o->timers, &job->timer, (instant){until_ms}))
        return false;
    if (job->renew != NULL)
        job->renew(job);
    backend_start(o->backend, &job->call);
    return true;
}

/* Sends a job that has left the queue, or ends it if the breaker is open. Returns false if the other jobs
 * should wait, too. */
static bool try_it(struct job *job)
{
    struct origin *o = job->origin;
    int64_t now = origin_ticks_ms(), until = now + o->rule.timeout_ms;

    job->state = JOB_RUNNING;
    atomic_store_explicit(&o->in_flight, o->bulkhead.inside, memory_order_relaxed);
    if (!may_ask(job, now)) {
        bool patient = job->patient;

        turn_away(job); /* its owner may free the job */
        return !patient;
    }
    show_breakers(o);
    job->tries++;
    job->began_ns = clock_ticks_ns();
    if (begin_try(job, job->patient || until < job->deadline_ms ? until : job->deadline_ms))
        return true;
    note_nothing(job);
    if (job->patient)
        turn_away(job);
    else
        fail(job, "out of memory");
    return false;
}

void origin_begin(struct job *job)
{
    job->call.ended = on_answer;
    job->timer.fire = on_timer;
    job->state = JOB_NEW;
    if (!job->patient)
        job->deadline_ms = origin_ticks_ms() + origin_max_wait_ms(job->origin);
    line_up(job);
}

/* While a breaker is open, patient jobs stay in the queue, so that many of them cost no more than one. This
 * sets a timer for the end of that time. */
static void look_again(struct origin *o)
{
    int64_t works = shut_until_ms(&o->breaker), takes_writes = shut_until_ms(&o->writes);
    int64_t due = works > takes_writes ? works : takes_writes;

    if (o->bulkhead.patient.waiting > 0 && due > 0)
        /* if this fails, the next turn of the thread tries them */
        (void)timers_set(o->timers, &o->again, (instant){due});
    else
        timers_cancel(o->timers, &o->again);
}

void origin_pump(struct origin *o)
{
    struct in_line *one;
    bool go_on = true;

    while (go_on) {
        int64_t now = origin_ticks_ms();
        bool patient = breaker_would_ask(&o->breaker, now) && breaker_would_ask(&o->writes, now);

        if ((one = bulkhead_next(&o->bulkhead, patient)) == NULL)
            break;
        go_on = try_it((struct job *)((uintptr_t)one - offsetof(struct job, in_line)));
    }
    look_again(o);
}

static void on_again(struct timer *timer)
{
    origin_pump((struct origin *)((uintptr_t)timer - offsetof(struct origin, again)));
}

static void shorten(struct breaker *b, int64_t until_ms)
{
    if (b->state == BREAKER_OPEN && !b->told && b->until_ms > until_ms)
        b->until_ms = until_ms;
}

void origin_hurry(struct origin *o)
{
    int64_t soon = origin_ticks_ms() + HURRY_MS;

    shorten(&o->breaker, soon);
    shorten(&o->writes, soon);
}
