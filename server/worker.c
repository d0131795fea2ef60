#include "server/worker.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "server/aof/aof.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/base/process/crash_report.h"
#include "server/base/process/supervisor.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/login/address_limit.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/collection/timed.h"
#include "server/command/users/user_files.h"
#include "server/journal/copy_check.h"
#include "server/journal/core/journal.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/handover/watermark.h"
#include "server/nodes/handover/move.h"
#include "server/save/saved.h"
#include "server/nodes/inbound/inbound.h"
#include "server/net/adopt.h"
#include "server/net/conn.h"
#include "server/net/file_limit.h"
#include "server/net/flow/growth.h"
#include "server/net/group_io.h"
#include "server/net/handshakes.h"
#include "server/net/listener.h"
#include "server/net/overload.h"
#include "server/net/withheld.h"
#include "server/push/maint_notifications.h"
#include "server/push/peer_streams.h"
#include "server/push/push.h"
#include "server/push/tracking_peers.h"
#include "server/nodes/remote/news/count_news.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/news/flush_news.h"
#include "server/nodes/remote/news/protection_news.h"
#include "server/nodes/remote/news/rule_news.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/lock_watch.h"
#include "server/request/parse.h"
#include "server/script/script.h"
#include "server/sentinel/sentinel.h"
#include "server/server.h"
#include "server/store/eviction/moved.h"
#include "server/store/packing/repack.h"
#include "server/store/packing/unpack_ahead.h"
#include "server/nodes/remote/waits_check.h"
#include "server/nodes/standby/standby.h"
#include "server/store/visits.h"

enum {
    SWEEP_MS = 1000, /* how often to look for idle connections */
    /* Maximum time for one step of the store's maintenance. This and the next value are multiplied by
     * active-expire-effort. */
    TICK_US = 300,
    TICK_MIN_US = 50, /* a shorter step would achieve nothing */
    /* Maintenance may use one part in TICK_PART of the time since the last step. So it keeps up with any
     * load, and clients wait only briefly. */
    TICK_PART = 4,
    PACK_STEP_US = 10,   /* then the worker looks for requests */
    DRAIN_WAIT_MS = 50,  /* maximum time between two checks whether the time is over */
    CLOCK_STEP_MS = 500, /* if the wall clock was set by less, this is not logged */
    LAST_CALL_MS = 200,
    LINGER_MS = 1000,   /* how long to wait for clients that keep sending after their last reply */
    WOKEN_AT_ONCE = 32, /* number of waiting requests to wake before all other connections get their turn */
    SPEAK_NS = 1000000, /* time for messages without a request, before all other connections get their turn */
    HOLD_NS = 200000,   /* how long frames to other nodes may wait for those of the next turns */
};

/* ---- inbox ---- */

static void on_wake(struct loop_source *source, unsigned events)
{
    struct worker_inbox *inbox = (struct worker_inbox *)source;
    struct worker *w = (struct worker *)((uintptr_t)inbox - offsetof(struct worker, inbox));
    eventfd_t ignored;

    (void)events;
    eventfd_read(inbox->eventfd, &ignored);
    adopt_arrived(w);
}

/* ---- creating and freeing ---- */

static void fill_exec(struct worker *w)
{
    w->exec = (struct exec){
        .server = w->server,
        .worker = w,
        .store = w->server->store,
        .local = store_local_new(w->server->store),
        .counters = &w->counters,
        .options = &w->server->options,
        .out = &w->out,
        .turn_bytes = EXEC_TURN_BYTES,
    };
}

static bool open_links(struct worker *w)
{
    return (w->links = links_new(w)) != NULL && (w->links->inbound = inbound_state_new()) != NULL &&
           (w->links->joint = joint_state_new()) != NULL;
}

static void free_links(struct worker *w)
{
    if (w->links == NULL)
        return;
    free(w->links->inbound);
    free(w->links->joint);
    links_free(&w->links);
}

struct worker *worker_new(struct server *server, unsigned index)
{
    struct worker *w = aligned_alloc(COUNTERS_ALIGN, sizeof *w);

    if (w == NULL)
        return NULL;
    *w =
        (struct worker){.server = server, .index = index, .inbox.eventfd = -1, .inbox.source.ready = on_wake};
    snprintf(w->log.whose, sizeof w->log.whose, " worker=%u", index);
    pthread_mutex_init(&w->inbox.lock, NULL);
    fill_exec(w);
    growth_init(w);
    if (w->exec.local != NULL)
        store_local_set_owner(w->exec.local, &w->exec);
    if (w->exec.local == NULL || (w->loop = loop_new()) == NULL ||
        (w->batch = batch_new(server->options.cluster_enabled ? BATCH_EXTENDED : BATCH)) == NULL ||
        (w->stats = stats_new()) == NULL || (w->input = malloc(WORKER_INPUT_BYTES)) == NULL ||
        (w->stage = malloc((size_t)LOOP_GROUP * WORKER_STAGE_BYTES)) == NULL ||
        (server->options.cluster_enabled && !open_links(w)))
        goto fail;
    if ((w->inbox.eventfd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0 ||
        !loop_add(w->loop, w->inbox.eventfd, LOOP_READ, &w->inbox.source))
        goto fail;
    if (server->options.io_uring)
        w->group_io = group_io_new(w);
    return w;
fail:
    worker_free(&w);
    return NULL;
}

void worker_free(struct worker **worker)
{
    struct worker *w = *worker;

    *worker = NULL;
    if (w == NULL)
        return;
    CHECK(w->conns == NULL && w->pushes == NULL);
    nodes_forget_all(w);
    free_links(w);
    move_end_all(w);
    interpreter_free(&w->interpreter);
    post_box_clear(&w->inbox.post);
    post_box_clear(&w->outbox);
    post_box_clear(&w->opening);
    out_free(&w->bcast);
    receipt_unpin(&w->receipts.of_batch);
    timers_free(&w->timers);
    while (w->inbox.arrived != NULL) { /* connections that arrived after the worker had stopped */
        struct conn *next = w->inbox.arrived->next;

        address_limit_leave(&w->inbox.arrived->peer);
        conn_close(w->inbox.arrived);
        w->inbox.arrived = next;
    }
    if (w->inbox.eventfd >= 0)
        close(w->inbox.eventfd);
    pthread_mutex_destroy(&w->inbox.lock);
    group_io_free(&w->group_io);
    loop_free(&w->loop);
    batch_free(&w->batch);
    stats_free(&w->stats);
    out_free(&w->out);
    free(w->input);
    free(w->stage);
    routes_unpin(&w->routes.routes);
    store_local_free(&w->exec.local);
    free(w);
}

/* ---- maintenance ---- */

static void close_killed(struct worker *w)
{
    struct conn *next;

    if (!atomic_load_explicit(&w->inbox.killed_some, memory_order_relaxed) ||
        !atomic_exchange_explicit(&w->inbox.killed_some, false, memory_order_acquire))
        return;
    users_look_at_sessions(w);
    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        if (atomic_load_explicit(&c->session.killed, memory_order_relaxed))
            conn_close(c);
    }
}

static void close_idle(struct worker *w)
{
    int64_t timeout_ms = (int64_t)option_live(w->exec.options, timeout) * 1000;
    struct conn *next;

    if (timeout_ms == 0)
        return;
    for (struct conn *c = w->conns; c != NULL; c = next) {
        int64_t active = atomic_load_explicit(&c->session.last_active_ms, memory_order_relaxed);

        next = c->next;
        if (w->steady.ms - active <= timeout_ms || conn_may_idle(c))
            continue;
        counter_add(&w->counters, client_idle_closed, 1);
        conn_close(c);
    }
}

/* Frees the memory of expired fields in hashes that have not expired themselves. No session counts as the
 * author of these changes. */
static void free_expired_fields(struct worker *w)
{
    struct session *session = w->exec.session;
    struct overdue *name = store_next_overdue(w->exec.store, w->index);

    if (name == NULL)
        return;
    gate_enter(w->server->gate, w->index);
    w->exec.session = NULL;
    w->exec.now = w->now;
    for (; name != NULL; name = store_next_overdue(w->exec.store, w->index)) {
        struct key key = store_key_in(w->exec.store, name->db, (struct slice){name->name, name->len});

        take_out_overdue(&w->exec, &key);
        free(name);
        w->store_busy = true;
    }
    w->exec.session = session;
    gate_leave(w->server->gate, w->index);
}

static void tick_store(struct worker *w, unsigned budget_us)
{
    uint64_t began = ticks_now();

    store_local_tick(w->exec.local, w->now);
    w->store_busy = store_tick(w->exec.store, w->index, w->now, budget_us);
    free_expired_fields(w);
    slow_requests_upkeep(w->server->slow_requests, clock_now(),
                         ticks_to_ns(ticks_between(began, ticks_now())));
}

/* Closes connections that take too long to send a request or to read their replies. */
static void close_overdue(struct worker *w)
{
    enum { LINK_LIMIT_MS = 300 * 1000 };
    int64_t client_limit_ms = (int64_t)option_live(w->exec.options, client_request_timeout) * 1000;

    for (struct client_memory *b = client_memory_first(&w->memories); b != NULL;
         b = client_memory_next(&w->memories)) {
        struct conn *c = conn_of_memory(b);
        int64_t limit_ms = conn_is_link(c) ? LINK_LIMIT_MS : client_limit_ms;
        const char *late = limit_ms > 0 ? conn_overdue(c, w->ticks_ms, limit_ms) : NULL;

        if (late == NULL) {
            conn_account(c); /* other clients may have released values on which this connection waits */
            conn_retry(c);
            continue;
        }
        counter_add(&w->counters, client_request_timeout_closed, !conn_is_link(c));
        socket_memory_discard(c);
        if (conn_is_link(c))
            conn_log_stalled_link(c);
        else if (worker_may_log(w))
            log_event(LOG_LEVEL_NOTICE, "client_request_timeout", "addr=%s waiting_for=%s held=%zu: closed",
                      c->session.address, late, conn_holds(c));
        conn_close(c);
    }
}

/* Logs when the wall clock was set. Operators should know this, because the log and the times that clients
 * send use it. */
static void watch_clock(void)
{
    int64_t step = clock_compare();

    if (step >= CLOCK_STEP_MS || step <= -CLOCK_STEP_MS)
        log_event(LOG_LEVEL_WARNING, "clock_set", "step_ms=%lld", (long long)step);
}

static unsigned tick_budget_us(const struct worker *w)
{
    uint64_t us = ticks_to_ns(ticks_between(w->store_ticked, ticks_now())) / 1000 / TICK_PART;

    us = us < TICK_MIN_US ? TICK_MIN_US : us > TICK_US ? TICK_US : us;
    return (unsigned)us * (unsigned)option_live(w->exec.options, active_expire_effort);
}

static int64_t ticks_ns(void)
{
    return (int64_t)ticks_to_ns(ticks_now());
}

/* Packs values if the worker has time left, and makes some plain again if it is saturated. `found` is the
 * number of events in this turn. More may have arrived meanwhile, so long values wait for a turn without any.
 */
static void pack_values(struct worker *w, int found)
{
    enum store_pack_need need = store_pack_need(w->exec.local);
    bool gives_way = found > 0 && store_packs_long_values(w->exec.local);

    store_thaw(w->exec.local, w->now, w->pack_budget.thaws);
    w->store_packs |= need != PACK_NEED_NONE;
    if (need == PACK_NEED_NOW ||
        (w->store_packs && !gives_way && pack_budget_has_time(&w->pack_budget, ticks_ns())))
        w->store_packs = store_pack(w->exec.local, w->now, PACK_STEP_US);
}

/* Does the regular work that is due. */
static void worker_tick(struct worker *w)
{
    int64_t period = 1000 / option_live(w->exec.options, hz);

    if (w->store_busy || w->ticks_ms >= w->next_tick_ms) {
        tick_store(w, tick_budget_us(w));
        w->store_ticked = ticks_now();
    }
    if (w->ticks_ms < w->next_tick_ms)
        return;
    w->next_tick_ms = w->ticks_ms + (period > 0 ? period : 1);
    w->store_packs = w->has_dictionary = store_packs(w->exec.store);
    unpack_ahead_tick(w->exec.local);
    worker_set_limits(w);
    if (w->ticks_ms >= w->next_sweep_ms) {
        w->next_sweep_ms = w->ticks_ms + SWEEP_MS;
        close_idle(w);
        close_overdue(w);
        batch_trim(w->batch);
    }
    socket_memory_tick(w);
    file_limit_tick(w);
    moving_tick(w);
    sentinel_tick(w);
    move_tick(w);
    if (w->links != NULL)
        links_tick(w->links);
    lock_watch(w);
    if (w->index != 0) {
        listeners_stand_in(w);
    } else {
        watch_clock();
        rule_news_tick(w);
        count_news_tick(w);
        flush_news_tick(w);
        handover_tick(w);
        watermark_tick(w);
        joint_tick(w);
        standby_tick(w);
        if (w->links != NULL)
            links_keep(w->links);
        server_tick(w->server, w->steady);
    }
}

/* ---- the loop ---- */

static bool has_streams_to_send(const struct worker *w)
{
    return w->index == 0 && w->links != NULL && peer_streams_are_due(w->server);
}

/* Returns how long the worker may wait for events, until its next task is due. */
static int sleep_ms(const struct worker *w)
{
    int64_t left = w->next_tick_ms - w->ticks_ms;

    if (timers_some(&w->timers) && timers_next(&w->timers).ms - w->steady.ms < left)
        left = timers_next(&w->timers).ms - w->steady.ms;
    if (w->store_busy || w->journal_busy || w->blob_fades || w->copies_wait || w->touched != NULL ||
        w->shaking != NULL || w->left != NULL || left <= 0 || push_waits(w) || withheld_are_due(w) ||
        (w->links != NULL && (links_wait(w->links) || inbound_has_work(w))) || has_streams_to_send(w) ||
        (w->store_packs && pack_budget_has_time(&w->pack_budget, ticks_ns())))
        return 0;
    if (w->store_packs)
        return 1;
    return left < SWEEP_MS ? (int)left : SWEEP_MS;
}

/* Sends the frames to other nodes, unless more events are ready. So under load, one message contains the
 * requests of many clients, and wakes the other node only once. Returns the number of these events.
 * If the last turn has `found` only one event, the load is low, and looking for more is a wasted system call.
 */
static int send_or_go_on(struct worker *w, int found)
{
    if (found != 1 || w->held_ns != 0) {
        int64_t now = clock_ticks_ns();
        int n;

        if (w->held_ns == 0)
            w->held_ns = now;
        if (now - w->held_ns < HOLD_NS && (n = loop_wait(w->loop, 0)) > 0)
            return n;
    }
    w->held_ns = 0;
    links_send(w->links);
    return 0;
}

/* `found` is the number of events in the last turn. If busy-poll-us is set, the worker looks for more work
 * for that long before it sleeps. Otherwise, worker-pauses may let some requests gather first. */
static int wait_for_events(struct worker *w, int found)
{
    int64_t spin_ns = (int64_t)option_live(w->exec.options, busy_poll_us) * 1000;
    int n, timeout_ms;

    if (spin_ns > 0 && found > 0) {
        int64_t start = clock_ticks_ns();

        do {
            if ((n = loop_wait(w->loop, 0)) > 0)
                return n;
        } while (clock_ticks_ns() - start < spin_ns);
    }
    timeout_ms = sleep_ms(w);
    if (spin_ns == 0 && timeout_ms > 0 && option_live(w->exec.options, worker_pauses) &&
        loop_pause(w->loop, found, w->ticks_ms))
        counter_add(&w->counters, worker_pauses, 1);
    return loop_wait(w->loop, timeout_ms);
}

static int wait_for_work(struct worker *w, int found)
{
    int64_t from, to;
    int n;

    if (w->links != NULL && w->links->dirty != NULL && (n = send_or_go_on(w, found)) > 0)
        return n;
    if (!w->has_dictionary)
        return wait_for_events(w, found);
    from = ticks_ns();
    n = wait_for_events(w, found);
    to = ticks_ns();
    if (pack_budget_waited(&w->pack_budget, from, to))
        pack_budget_review(&w->pack_budget, to, machine_run_delay_ns(), store_unpack_ns(w->exec.local));
    return n;
}

static bool stopping(const struct worker *w)
{
    /* pairs with the release store in server_stop() */
    return atomic_load_explicit(&w->server->stopping, memory_order_acquire);
}

static void shed_if_told(struct worker *w)
{
    if (!atomic_load_explicit(&w->inbox.overloaded, memory_order_relaxed))
        return;
    atomic_store_explicit(&w->inbox.overloaded, false, memory_order_relaxed);
    overload_shed(w);
}

static void speak_to_touched(struct worker *w, unsigned *woken)
{
    for (group_io_wake(w->group_io); w->touched != NULL && *woken < WOKEN_AT_ONCE; group_io_wake(w->group_io))
        *woken += conn_flush(w->touched);
    group_io_end(w->group_io);
    w->said_bytes = 0;
}

/* Delivers messages that clients get without a request, and wakes waiting requests. It does only a little at
 * a time, for three reasons. If ten thousand clients do not read their messages, they must be noticed before
 * the messages fill the memory. If the waiting time of a thousand clients ends at once, the others must not
 * wait for all of them. And if there are a hundred messages for thousands of subscribers, other connections
 * get their turn in between. */
static void speak_unasked(struct worker *w)
{
    int64_t stop = push_waits(w) ? clock_ticks_ns() + SPEAK_NS : 0;
    unsigned woken = 0;

    while (push_waits(w) && woken < WOKEN_AT_ONCE && clock_ticks_ns() < stop) {
        push_deliver(w);
        speak_to_touched(w, &woken);
        shed_if_told(w);
        if (overload_is_on(w->server))
            break; /* another worker has to close connections first */
    }
    speak_to_touched(w, &woken);
    if (timers_some(&w->timers))
        timers_run(&w->timers, w->steady);
}

/* Implements the option self-check: aborts if the fields of a connection or link contradict each other. */
static void check_all(const struct worker *w)
{
    for (const struct conn *c = w->conns; c != NULL; c = c->next) {
        conn_check(c);
        waits_check(c);
        if (c->inbound != NULL)
            inbound_check(c);
    }
    for (const struct conn *c = w->touched; c != NULL; c = c->touched_next)
        CHECK(c->touched && c->worker == w);
    if (w->links != NULL)
        links_check(w->links);
    visits_forgive();
}

static void turn(struct worker *w, int n)
{
    withheld_note_seen(&w->exec, NULL);
    if (standby_may_delay(w->server))
        standby_update_mode(w->server, w->steady);
    if (w->links != NULL && w->ticks_ms >= w->next_tick_ms)
        rule_news_check_lease(w);
    loop_run(w->loop, n);
    if (w->shaking != NULL)
        handshakes_run(w);
    if (w->awaits_replicas)
        protection_news_turn(w);
    speak_unasked(w);
    close_killed(w);
    shed_if_told(w);
    if (atomic_load_explicit(&w->inbox.holds, memory_order_relaxed)) {
        withheld_release(w);
        if (w->server->standby == NULL)
            aof_note_waiting(w->server->aof, withheld_are_many(w));
    }
    if (w->links != NULL) {
        links_turn(w->links);
        inbound_turn(w);
    }
    if (__builtin_expect(option_live(w->exec.options, self_check), 0))
        check_all(w);
    if (w->index == 0) {
        copy_check_turn(w);
        rule_news_turn(w);
    }
    w->journal_busy = journal_turn(w);
}

/* The same, for a worker that stops. */
static void last_turn(struct worker *w, int n)
{
    turn(w, n);
    if (w->ticks_ms >= w->next_tick_ms) {
        w->next_tick_ms = w->ticks_ms + DRAIN_WAIT_MS;
        if (w->server->standby != NULL)
            standby_tick(w);
    }
    if (w->server->standby != NULL && standby_turn(w))
        worker_wake(w);
    push_flush(w);
    if (push_waits(w) || withheld_are_due(w) || has_streams_to_send(w))
        worker_wake(w);
    if (w->links != NULL)
        links_send(w->links);
    supervisor_ask_for_time();
}

/* Returns true for the client that has sent SHUTDOWN, if it has no pending replies. Its connection ends
 * together with the process. */
static bool awaits_end(const struct conn *c)
{
    return c->session.awaits_end && out_pending(&c->pending) == 0 && c->withheld == NULL;
}

static bool some_are_open(const struct worker *w)
{
    const struct conn *c = w->conns;

    while (c != NULL && awaits_end(c))
        c = c->next;
    return c != NULL;
}

/* Returns false if all clients have their last reply. They may keep sending, but the node does not wait for
 * that. */
static bool waits_for_replies(const struct worker *w)
{
    for (const struct conn *c = w->conns; c != NULL; c = c->next) {
        if (!c->lingering && !awaits_end(c))
            return true;
    }
    return false;
}

/* Closes each client's connection together with the reply to its current or next request. So the client sees
 * both at once, and sends its next request to another node. If a client sends nothing for LAST_CALL_MS, it is
 * unlikely that it sends a request at the very moment in which its connection is closed. */
static void call_last(struct worker *w)
{
    int64_t limit_ms = (int64_t)option_live(w->exec.options, shutdown_timeout) * 1000;
    int64_t started = w->ticks_ms, called = started;
    struct conn *next;

    w->last_call = true;
    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        conn_call_last(c);
    }
    while (some_are_open(w) && w->ticks_ms - called < LAST_CALL_MS &&
           !atomic_load_explicit(&w->server->stopping_now, memory_order_relaxed)) {
        int64_t before = w->ticks_ms;
        int n = loop_wait(w->loop, DRAIN_WAIT_MS);

        worker_look_at_clock(w);
        /* The node was paused. So replies may have been sent without the end of their connection, and these
         * clients may send one more request. */
        if (w->ticks_ms - before >= LAST_CALL_MS && w->ticks_ms - started < limit_ms)
            called = w->ticks_ms;
        last_turn(w, n);
    }
    w->last_call = false;
}

/* Answers all requests that clients have sent so far, and gives the clients time to read the replies. The
 * last failed deletes get LINGER_MS to be repeated. */
static void finish_all(struct worker *w)
{
    int64_t limit_ms = (int64_t)option_live(w->exec.options, shutdown_timeout) * 1000;
    int64_t started, lingering = 0;
    struct conn *next;

    last_turn(w, 0);
    call_last(w);
    started = w->ticks_ms;
    w->finishing = true;
    adopt_arrived(w);
    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        conn_finish(c);
    }
    while ((some_are_open(w) || standby_is_needed(w) || w->server->hints > 0) &&
           w->ticks_ms - started < limit_ms &&
           !atomic_load_explicit(&w->server->stopping_now, memory_order_relaxed)) {
        int n = loop_wait(w->loop, DRAIN_WAIT_MS);

        worker_look_at_clock(w);
        last_turn(w, n);
        if (waits_for_replies(w) || standby_is_needed(w))
            lingering = w->ticks_ms;
        else if (w->ticks_ms - (lingering > 0 ? lingering : started) > LINGER_MS)
            break;
    }
}

/* Keeps the socket open until the process ends, so that the client sees the end of its connection only then.
 * A second descriptor refers to the socket. The first one now refers to /dev/null, so that TLS cannot
 * announce the end earlier. */
static void leave_open(const struct worker *w, const struct conn *c)
{
    if (fcntl(c->session.fd, F_DUPFD_CLOEXEC, 0) >= 0)
        dup2(w->server->spare_fd, c->session.fd);
}

static void close_all(struct worker *w)
{
    unsigned left = 0;

    for (const struct conn *c = w->conns; c != NULL; c = c->next)
        left += !c->lingering && !awaits_end(c);
    if (left > 0)
        log_event(LOG_LEVEL_NOTICE, "clients_cut_off", "clients=%u worker=%u: shutdown-timeout has passed",
                  left, w->index);
    while (w->conns != NULL) {
        conn_flush_at_exit(w->conns);
        if (w->conns->session.awaits_end)
            leave_open(w, w->conns);
        conn_close(w->conns);
    }
    while (w->left != NULL)
        push_forget_some(w);
}

/* Worker 0 sends the published messages of all workers, and then tells the other nodes that none is missing.
 */
static void end_streams(struct worker *w)
{
    int64_t until_ms =
        w->ticks_ms + (int64_t)option_live(w->exec.options, shutdown_timeout) * 1000 + LINGER_MS;
    bool is_last = false;

    while (w->ticks_ms < until_ms && !(is_last && peer_streams_are_sent(w->server))) {
        int n = 0;

        if (!is_last && (is_last = w->server->workers_ended + 1 == w->server->workers_len))
            peer_streams_add_end(w->server);
        else
            n = loop_wait(w->loop, DRAIN_WAIT_MS);
        worker_look_at_clock(w);
        last_turn(w, n);
    }
}

static void describe_work(const void *worker, struct crash_text *to)
{
    const struct worker *w = worker;
    const struct session *s = w->exec.session;
    const char *script = interpreter_runs(w);

    crash_add(to, "last_command=");
    crash_add(to, s != NULL ? session_does(s) : "none");
    crash_add(to, script != NULL ? " script=" : "");
    crash_add(to, script);
    crash_add(to, s != NULL ? " client=" : "");
    crash_add(to, s != NULL ? s->address : "");
}

void worker_turn(struct worker *w, int n)
{
    worker_look_at_clock(w);
    turn(w, n);
    if (w->has_dictionary)
        pack_values(w, n);
    if (w->store_busy || w->ticks_ms >= w->next_tick_ms)
        worker_tick(w);
    if (w->left != NULL)
        push_forget_some(w);
    push_flush(w);
    w->blob_fades = blob_fade();
    if (__builtin_expect(w->server->standby != NULL, 0))
        w->copies_wait = standby_turn(w);
}

void worker_run(struct worker *w)
{
    int n = 0;

    post_set_me(w);
    worker_look_at_clock(w);
    worker_set_limits(w);
    /* jemalloc creates an arena when a thread allocates memory for the first time, and crashes if there is no
     * memory for it. So allocate something now. */
    (void)out_room(&w->out, 1);
    crash_report_thread(describe_work, w);
    if (w->index == 0 && w->links != NULL)
        hints_restore(w->links->hints);
    while (!stopping(w)) {
        n = wait_for_work(w, n);
        worker_turn(w, n);
    }
    if (w->index == 0) {
        saved_close(w->server);
        aof_announce_stop(w->server->aof);
        listeners_take_rest(w->server);
        listeners_close(w->server);
    }
    finish_all(w);
    close_all(w);
    if (w->index == 0 && w->links != NULL) {
        end_streams(w);
        close_all(w);
    }
    push_flush(w);
    post_close(w);
    nodes_forget_all(w);
    w->inbox.tracks_until_ms = w->inbox.awaited_until_ms = w->inbox.listens_until_ms = 0;
    w->server->workers_ended++;
    if (w->index != 0)
        worker_wake(w->server->workers[0]);
    crash_report_thread_end();
}
