/* run.c - simulates a thousand clients in one event loop.
 *
 * Rules:
 * 1. A value is checked as soon as it is known, before anything else is received.
 * 2. Each wait has a timeout.
 * 3. Each client and writer has its own random numbers, and the origin as well. So if one of them needs more
 *    numbers, the others do not change. */
#include "bench/herd/party.h"
#include "server/base/check.h"
#include "server/base/clock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* Only few events are handled at a time. So a client that must load a value does not wait until a thousand
 * others have sent their requests. */
enum { EVENTS_PER_TURN = 64, ALARMS_PER_TURN = 32 };
enum { WAIT_MS = 100, REQUEST_SLACK_BYTES = 1024 };
static const int64_t DRAIN_NS = 10 * SECOND_NS; /* how long the last reads may take, in addition to a load */
/* Without a rule, Corral lets nobody wait in the first second after a delete. The keys must count as new. */
static const struct timespec AFTER_CLEARING = {.tv_sec = 1, .tv_nsec = 50000000};

/* ---- the loop ----------------------------------------------------------- */

static bool lose(struct run *run, struct party *p, struct slice words)
{
    if (p->writes)
        return run_fail(run, "the writer's connection broke");
    if (p->doing == ASKING)
        return client_give_up(run, p, words, true);
    run_note_error(run, words);
    return party_connect(run, p); /* the client continues with the new connection */
}

static bool take_answer(struct run *run, struct party *p)
{
    struct herd_reply reply;

    switch (herd_link_take(&p->link, &reply)) {
    case HERD_MORE: return true;
    case HERD_BROKEN: return lose(run, p, reply.text);
    case HERD_TAKEN: break;
    }
    if (p->doing != ASKING)
        return lose(run, p, slice_of("the server sent more than it was asked for"));
    timers_cancel(&run->alarms, &p->alarm);
    if (p->writes)
        return writer_end(run, p, &reply);
    run->out.len = 0;
    return client_take_step(run, p, herd_read_answered(&p->read, &reply, &run->o->plan, &run->out));
}

static bool serve_event(struct run *run, const struct epoll_event *event)
{
    struct party *p = event->data.ptr;

    if (p == NULL || p->link.fd < 0)
        return true;
    if (p->doing == RETIRED) { /* the server has closed the connection, or has sent bytes without a request */
        herd_link_close(&p->link);
        return true;
    }
    run->now_ns = clock_ticks_ns();
    if ((event->events & EPOLLOUT) != 0) {
        enum net_status flushed = net_flush(p->link.fd, &p->link.unsent);

        if (flushed == NET_LOST)
            return lose(run, p, slice_of("the server closed the connection"));
        if (flushed == NET_OK && !party_watch(run, p, EPOLL_CTL_MOD, false))
            return false;
    }
    if ((event->events & ~(uint32_t)EPOLLOUT) == 0)
        return true;
    switch (herd_link_receive(&p->link)) {
    case NET_WAITS: return true;
    case NET_LOST: return lose(run, p, slice_of("the server closed the connection"));
    case NET_OK: return take_answer(run, p);
    }
    CHECK_UNREACHABLE();
}

static bool serve_alarm(struct run *run, struct party *p)
{
    switch (p->doing) {
    case RESTING: return p->writes ? writer_begin(run, p) : client_begin_read(run, p);
    case PAUSED: return client_ask_again(run, p);
    case FETCHING: return client_end_fetch(run, p);
    case DYING: return client_die(run, p);
    case ASKING: return lose(run, p, slice_of("the server did not answer for 30 s"));
    case RETIRED: break;
    }
    CHECK_UNREACHABLE();
}

static bool serve_alarms(struct run *run)
{
    struct itimerspec timer = {0};
    int64_t next;

    for (int i = 0; i < ALARMS_PER_TURN && timers_some(&run->alarms); i++) {
        struct timer *alarm = run->alarms.heap[0];

        /* The clock is read for each alarm. Otherwise, many reads would seem to start at the same moment. */
        run->now_ns = clock_ticks_ns();
        if (alarm->due.ms > run->now_ns)
            break;
        timers_cancel(&run->alarms, alarm);
        if (!serve_alarm(run, (struct party *)alarm))
            return false;
    }
    if (!timers_some(&run->alarms))
        return true;
    next = timers_next(&run->alarms).ms;
    /* If the time is already over, the timer fires at once. */
    timer.it_value = (struct timespec){next / SECOND_NS, next % SECOND_NS};
    return timerfd_settime(run->timer_fd, TFD_TIMER_ABSTIME, &timer, NULL) == 0 ||
           run_fail(run, strerror(errno));
}

/* Ends the run early if the server refuses everything. */
static bool is_hopeless(const struct run *run)
{
    return run->f->reads == 0 && run->f->errors > 2 * (uint64_t)run->o->clients + 10;
}

/* These reads have waited at least until now. Without them, the server would look better than it is. */
static void count_unfinished(struct run *run)
{
    for (uint32_t i = 0; i < run->o->clients; i++) {
        struct party *p = &run->parties[i];

        if (p->doing == RETIRED || p->doing == RESTING || p->judged)
            continue;
        run->f->unfinished++;
        histogram_add(run->f->all_waits, (uint64_t)(run->now_ns - p->started_ns));
        histogram_add(run->f->met_waits, (uint64_t)(run->now_ns - p->started_ns));
    }
}

static bool loop(struct run *run)
{
    struct epoll_event events[EVENTS_PER_TURN];
    int64_t give_up_ns = run->end_ns + DRAIN_NS + 2 * (int64_t)run->o->fill_ms * MS_NS;

    while (run->active > 0 && run->now_ns < give_up_ns && !is_hopeless(run)) {
        int count;

        if (!serve_alarms(run))
            return false;
        count = epoll_wait(run->epoll_fd, events, EVENTS_PER_TURN, WAIT_MS);
        run->arrived_ns = clock_ticks_ns();
        if (count < 0 && errno != EINTR)
            return run_fail(run, strerror(errno));
        for (int i = 0; i < count; i++)
            if (!serve_event(run, &events[i]))
                return false;
    }
    count_unfinished(run);
    return true;
}

/* ---- before and after --------------------------------------------------- */

static uint64_t rng_of(uint64_t seed, uint32_t owner)
{
    return (seed + 1) * UINT64_C(0x2545f4914f6cdd1d) + owner * UINT64_C(0x5851f42d4c957f2d);
}

/* Deletes the keys of an earlier run, because this run does not know their versions. */
static bool clear_keys(struct run *run, struct party *p)
{
    struct herd_reply reply;

    for (uint32_t key = 0; key < run->o->keys; key++) {
        party_choose_key(run, p, key);
        run->out.len = 0;
        herd_write_clear(p->driver, party_key(run, p), &run->out);
        if (!herd_link_exchange(&p->link, &run->out, &reply, run->why, run->why_size))
            return false;
        if (reply.kind == HERD_REFUSED) {
            snprintf(run->why, run->why_size, "the server refuses to delete a key: %.*s", (int)reply.text.len,
                     (const char *)reply.text.data);
            return false;
        }
    }
    return true;
}

static bool open_parties(struct run *run)
{
    const struct herd_options *o = run->o;

    run->origin_rng = rng_of(o->seed, run->party_count);
    for (uint32_t i = 0; i < run->party_count; i++) {
        struct party *p = &run->parties[i];

        p->writes = i >= o->clients;
        p->index = p->writes ? i - o->clients : i;
        p->driver = o->drivers[p->index % o->driver_count];
        p->rng = rng_of(o->seed, i);
        p->doing = RESTING;
        if (!party_connect(run, p))
            return false;
    }
    for (uint32_t i = o->clients; i < run->party_count; i++)
        if (!clear_keys(run, &run->parties[i]))
            return false;
    nanosleep(&AFTER_CLEARING, NULL);
    return true;
}

static void start_parties(struct run *run)
{
    const struct herd_options *o = run->o;

    run->start_ns = run->now_ns = clock_ticks_ns();
    run->end_ns = run->start_ns + (int64_t)(o->seconds * 1e9);
    run->active = run->party_count;
    for (uint32_t i = 0; i < run->party_count; i++) {
        struct party *p = &run->parties[i];

        p->next_ns = (double)run->start_ns;
        if (!p->writes)
            party_wake_at(run, p, RESTING, run->start_ns + (int64_t)(o->ramp_ms * i / o->clients) * MS_NS);
        else if (o->update_rate > 0)
            writer_schedule(run, p);
        else
            party_retire(run, p);
    }
}

static bool set_up(struct run *run)
{
    const struct herd_options *o = run->o;
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.ptr = NULL};

    run->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    run->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    run->truth = herd_truth_new(o->keys);
    run->names = load_data_new(o->key_prefix, o->keys, o->key_size, 0, TEXT_LETTERS);
    run->picks = pick_table_new(o->zipf > 0 ? PICK_ZIPF : PICK_UNIFORM, o->keys, o->zipf);
    run->party_count = o->clients + o->driver_count;
    run->parties = calloc(run->party_count, sizeof *run->parties);
    run->out = (struct herd_out){.size = o->value_size + REQUEST_SLACK_BYTES};
    run->out.data = malloc(run->out.size);
    run->value = malloc(o->value_size);
    run->f->all_waits = histogram_new();
    run->f->met_waits = histogram_new();
    run->f->lags = histogram_new();
    run->f->turns = histogram_new();
    for (uint32_t i = 0; run->parties != NULL && i < run->party_count; i++)
        run->parties[i].link.fd = -1;
    if (run->truth == NULL || run->names == NULL || run->picks == NULL || run->parties == NULL ||
        run->out.data == NULL || run->value == NULL || run->f->all_waits == NULL ||
        run->f->met_waits == NULL || run->f->lags == NULL || run->f->turns == NULL)
        return run_fail(run, "not enough memory");
    /* Edge-triggered, so the timer does not have to be read. Setting it again is enough. */
    if (run->epoll_fd < 0 || run->timer_fd < 0 ||
        epoll_ctl(run->epoll_fd, EPOLL_CTL_ADD, run->timer_fd, &event) != 0)
        return run_fail(run, "cannot set up epoll");
    return open_parties(run);
}

static void tear_down(struct run *run)
{
    for (uint32_t i = 0; run->parties != NULL && i < run->party_count; i++)
        herd_link_free(&run->parties[i].link);
    free(run->parties);
    timers_free(&run->alarms);
    free(run->out.data);
    free(run->value);
    pick_table_free(&run->picks);
    load_data_free(&run->names);
    herd_truth_free(&run->truth);
    if (run->epoll_fd >= 0)
        close(run->epoll_fd);
    if (run->timer_fd >= 0)
        close(run->timer_fd);
}

bool herd_run(const struct herd_options *o, struct herd_finding *f, char *why, size_t why_size)
{
    struct run run = {.o = o, .f = f, .why = why, .why_size = why_size};
    bool ok;

    *f = (struct herd_finding){0};
    ok = set_up(&run);
    if (ok) {
        start_parties(&run);
        ok = loop(&run);
        f->seconds = (double)(clock_ticks_ns() - run.start_ns) / 1e9;
        f->toll = herd_toll(run.truth);
    }
    tear_down(&run);
    return ok;
}

void herd_finding_free(struct herd_finding *f)
{
    histogram_free(&f->all_waits);
    histogram_free(&f->met_waits);
    histogram_free(&f->lags);
    histogram_free(&f->turns);
}
