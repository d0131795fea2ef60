#include "server/net/flow/backpressure.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/net/conn.h"
#include "server/net/overload.h"
#include "server/net/turn.h"
#include "server/store/eviction/moved.h"
#include "server/store/eviction/overdraft.h"

enum {
    HOLDER_BYTES = 32 * 1024, /* fewer unread bytes are not worth counting */
    FREE_BYTES = 24 << 20,    /* no item is evicted for so many */
    BUDGET_MIN = 4 << 20,
    MAX_WAIT_MS = 3000,
    LINK_MAX_WAIT_MS = 500, /* all answers of the other node wait behind the long one */
    GRACE_MS = BACKLOG_LOOK_MS,
    STALLED_MAX = 7, /* halves MAX_WAIT_MS to GRACE_MS */
    CALM_MS = 100,   /* the pressure is over if nothing has waited for so long */
    LOOK_MS = 2,     /* the holders of other workers do not wake this one */
};

/* ---- the budget ---- */

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t all_replies(const struct server *server)
{
    return atomic_load_explicit(&server->overload.replies, memory_order_relaxed);
}

/* The capacity of the store has shrunk by the replies that exist already. The budget stays far below
 * maxmemory-clients, because each worker may exceed it by a reply. */
void backpressure_measure(struct server *server, const struct store_stats *stats)
{
    enum { EVICTED_PART = 32, BEYOND_MAXMEMORY = 12 << 20 };
    uint64_t limit = server_client_bytes_max(server), replies = minus(all_replies(server), FREE_BYTES);
    uint64_t spare = minus(stats->capacity_bytes + replies, stats->value_bytes), ceiling = limit / 4 * 3;
    uint64_t budget = MAX(spare / 2, MAX(server_memory_limit(&server->options) / EVICTED_PART, BUDGET_MIN));

    if (store_may_be_full(server->store)) {
        uint64_t room = minus(store_room_for_unevictable(server->store, 0) + replies,
                              minus(stats->value_bytes, stats->capacity_bytes));

        ceiling = MIN(ceiling, room + BEYOND_MAXMEMORY);
    }
    atomic_store_explicit(&server->overload.ceiling, ceiling, memory_order_relaxed);
    atomic_store_explicit(&server->overload.budget, MIN(budget, ceiling / 3), memory_order_relaxed);
}

uint64_t backpressure_budget(const struct server *server)
{
    uint64_t budget = atomic_load_explicit(&server->overload.budget, memory_order_relaxed);

    return budget != 0 ? budget : UINT64_MAX;
}

uint64_t backpressure_beside_maxmemory(const struct server *server)
{
    int64_t sockets = atomic_load_explicit(&server->overload.sockets, memory_order_relaxed);
    uint64_t growing = atomic_load_explicit(&server->overload.growing, memory_order_relaxed);

    return MIN(all_replies(server) + (uint64_t)sockets + growing, FREE_BYTES);
}

static bool is_below_ceiling(const struct server *server, uint64_t bytes)
{
    return bytes <= atomic_load_explicit(&server->overload.ceiling, memory_order_relaxed);
}

/* Each worker has so much of the budget for certain, and as much again as its reserve. */
static uint64_t share_of(const struct worker *w)
{
    return backpressure_budget(w->server) / w->server->workers_len / 2;
}

/* A huge reply is usually written in pieces. So such a guess counts only as far as a recent request has
 * really taken so much. */
static size_t believed(const struct worker *w, size_t expected)
{
    return MIN(expected, MAX(backpressure_budget(w->server), w->backpressure.grown_bytes));
}

/* A client's own replies do not count against it. */
static bool fits_budget(const struct conn *c, size_t expected)
{
    const struct worker *w = c->worker;
    const struct backpressure *b = &w->backpressure;
    uint64_t ignored = b->reserve_bytes + (c->backpressure.uses_reserve ? 0 : c->backpressure.counted);
    uint64_t budget = backpressure_budget(w->server), others = minus(all_replies(w->server), ignored);
    uint64_t then = others + believed(w, expected);

    return then <= budget || (minus(b->bytes, ignored) <= share_of(w) &&
                              (others <= budget / 2 || is_below_ceiling(w->server, then)));
}

static bool fits_reserve(const struct worker *w, size_t expected, int64_t max_wait_ms)
{
    const struct backpressure *b = &w->backpressure;

    int64_t since_ms = b->holders != NULL ? b->holders->backpressure.holds_ms : b->moved_ms;

    return b->reserve_bytes + expected <= share_of(w) ||
           (b->reserve_bytes == 0 && w->ticks_ms - since_ms >= max_wait_ms);
}

/* ---- holders ---- */

static void on_timer(struct timer *timer);

/* If there is no memory for the timer, the sweep over all connections calls backpressure_account(). */
static void look_in(struct worker *w, int64_t ms)
{
    struct timer *timer = &w->backpressure.timer;
    instant due = after(w->steady, (span){ms});

    timer->fire = on_timer;
    if (timer->place == 0 || is_before(due, timer->due))
        (void)timers_set(&w->timers, timer, due);
}

static bool is_tight(const struct server *server)
{
    return all_replies(server) > backpressure_budget(server) / 2;
}

static void turn_on(struct worker *w)
{
    struct backpressure *b = &w->backpressure;

    b->is_on = true;
    b->moved_ms = b->waited_ms = b->widened_ms = w->ticks_ms;
    look_in(w, CALM_MS);
}

static void count(struct conn *c, bool uses_reserve)
{
    struct worker *w = c->worker;
    struct backpressure *b = &w->backpressure;
    struct backpressure_client *p = &c->backpressure;
    size_t before = p->counted, now = MAX(p->bytes, p->admitted_ms != 0 ? p->expected : 0);

    CHECK(b->bytes >= before && b->reserve_bytes <= b->bytes);
    b->bytes += now - before;
    b->reserve_bytes += (uses_reserve ? now : 0) - (p->uses_reserve ? before : 0);
    p->counted = now;
    p->uses_reserve = uses_reserve && now > 0;
    p->has_waited &= now > 0;
    if (now == before)
        return;
    atomic_fetch_add_explicit(&w->server->overload.replies, now - before, memory_order_relaxed);
    if (before == 0) {
        p->holds_ms = w->ticks_ms;
        DL_APPEND2(b->holders, c, backpressure.holder_prev, backpressure.holder_next);
    } else if (now == 0) {
        DL_DELETE2(b->holders, c, backpressure.holder_prev, backpressure.holder_next);
    }
    if (now < before && b->queue != NULL)
        look_in(w, 0);
    else if (!b->is_on && is_tight(w->server))
        turn_on(w);
}

/* ---- the window for keys of other nodes ---- */

void backpressure_note_keys(struct conn *c, size_t keys)
{
    enum { WINDOW_MIN = 64, PEAK_MS = 1000 };
    struct worker *w = c->worker;
    struct backpressure *b = &w->backpressure;

    if (keys <= BACKPRESSURE_FEW_KEYS || c->backpressure.keys != 0)
        return;
    if (w->ticks_ms - b->peak_ms >= PEAK_MS || b->window == 0) {
        size_t usual = w->ticks_ms - b->peak_ms < 2 * PEAK_MS ? b->keys_peak : 0;

        b->window = MAX(2 * MAX(usual, b->keys), WINDOW_MIN);
        b->keys_peak = 0;
        b->peak_ms = w->ticks_ms;
    }
    c->backpressure.keys = keys;
    b->keys += keys;
    b->keys_peak = MAX(b->keys_peak, b->keys);
    if (!b->is_on && b->keys + keys > b->window && backpressure_budget(w->server) != UINT64_MAX)
        turn_on(w);
}

static void end_keys(struct conn *c)
{
    struct backpressure *b = &c->worker->backpressure;

    CHECK(b->keys >= c->backpressure.keys);
    b->keys -= c->backpressure.keys;
    if (b->window < 2 * b->keys_peak)
        b->window += c->backpressure.keys;
    c->backpressure.keys = 0;
    if (b->queue != NULL)
        look_in(c->worker, 0);
}

static bool fits_window(struct worker *w, size_t keys)
{
    enum { WIDEN_MS = 20 };
    struct backpressure *b = &w->backpressure;

    if (keys == 0 || b->keys == 0 || b->keys + keys <= b->window || w->last_call || w->finishing)
        return true;
    if (w->ticks_ms - b->widened_ms < WIDEN_MS)
        return false;
    b->window = 2 * MAX(b->keys, keys);
    b->widened_ms = w->ticks_ms;
    return true;
}

/* ---- accounting ---- */

static void become_patient(struct backpressure *b)
{
    b->is_impatient = false;
    b->stalled = 0;
}

/* A guess counts until the reply is there, so that not all of the queue goes to other nodes at once. */
static bool awaits_answers(const struct conn *c)
{
    enum { ANSWER_MS = 1000 };

    return session_asks_other_nodes(&c->session) &&
           c->worker->ticks_ms - c->backpressure.admitted_ms < ANSWER_MS;
}

void backpressure_account(struct conn *c, size_t bytes)
{
    struct backpressure *b = &c->worker->backpressure;
    struct backpressure_client *p = &c->backpressure;

    /* Values of the store are not copied. But thousands of such connections need much memory, too. */
    if (bytes < HOLDER_BYTES && out_pending(&c->pending) >= HOLDER_BYTES)
        bytes = HOLDER_BYTES;
    if (bytes < HOLDER_BYTES || conn_is_spared(c))
        bytes = 0;
    if (p->admitted_ms != 0 && !awaits_answers(c)) {
        p->admitted_ms = 0;
        b->recent_bytes -= b->recent_bytes / 8;
    }
    if (bytes > p->bytes) {
        b->recent_bytes = MAX(b->recent_bytes, p->keys != 0 ? bytes : bytes - p->bytes);
        b->has_misjudged |= p->seemed_short && bytes - p->bytes > 2 * BACKPRESSURE_SHORT_BYTES;
    }
    if (p->keys != 0 && !session_asks_other_nodes(&c->session))
        end_keys(c);
    if (bytes == 0 && p->bytes > 0 && p->has_waited)
        become_patient(b); /* the clients in the queue do read */
    p->bytes = bytes;
    count(c, p->uses_reserve);
    if (b->is_on && b->timer.place == 0)
        look_in(c->worker, LOOK_MS);
}

static void leave_queue(struct conn *c)
{
    DL_DELETE2(c->worker->backpressure.queue, c, backpressure.prev, backpressure.next);
    c->backpressure.queued_ms = 0;
}

void backpressure_forget(struct conn *c)
{
    struct backpressure_client *p = &c->backpressure;

    if (p->queued_ms != 0)
        leave_queue(c);
    if (p->keys != 0)
        end_keys(c);
    p->bytes = 0;
    p->admitted_ms = 0;
    count(c, false);
}

/* ---- making way ---- */

enum admission { MUST_WAIT, INTO_BUDGET, INTO_RESERVE };

static void admit(struct conn *c, size_t expected, enum admission admission)
{
    struct worker *w = c->worker;

    c->backpressure.expected = believed(w, expected);
    c->backpressure.admitted_ms = w->ticks_ms;
    count(c, admission == INTO_RESERVE);
}

static size_t in_socket(const struct conn *c, unsigned long queue)
{
    int bytes = 0;

    return ioctl(c->session.fd, queue, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

/* Returns true if the client may be unable to read, because it is still writing its pipeline. */
static bool is_writing(const struct conn *c)
{
    enum { BLOCKED_BYTES = 4096 }; /* a Unix socket is full after a few hundred short writes */

    return in_socket(c, SIOCINQ) >= BLOCKED_BYTES;
}

/* If the client does not read, all bytes are soon acknowledged or unsent. Unix sockets have no such state. */
static bool waits_for_network(const struct conn *c)
{
    int unsent = 0;

    return ioctl(c->session.fd, SIOCOUTQNSD, &unsent) == 0 && in_socket(c, SIOCOUTQ) > (size_t)unsent;
}

static int64_t last_active_ms(const struct conn *c)
{
    return MAX(atomic_load_explicit(&c->session.last_active_ms, memory_order_relaxed),
               c->backpressure.active_ms);
}

/* Rule 5. One stalled client says little about the next one, so each of them only halves the time. */
static bool has_stalled(const struct conn *c, int64_t ms)
{
    const struct worker *w = c->worker;
    int64_t idle_ms = w->ticks_ms - MAX(c->taken_ms, last_active_ms(c));

    if (c->session.modes & SESSION_SUBSCRIBED)
        return idle_ms >= BACKLOG_LAST_MS;
    if (idle_ms >= MAX_WAIT_MS)
        return true;
    if (c->backpressure.has_waited)
        ms = MAX(ms >> w->backpressure.stalled, GRACE_MS);
    return idle_ms >= ms && !waits_for_network(c) && !is_writing(c);
}

/* Returns the oldest holder that has neither read nor sent anything for so long, or NULL. With 0, any holder
 * will do. */
static struct conn *find_stalled(const struct conn *except, int64_t ms)
{
    const struct worker *w = except->worker;

    for (struct conn *c = w->backpressure.holders; c != NULL; c = c->backpressure.holder_next) {
        if (c != except && c->backpressure.bytes > 0 && c->taken_ms != 0 && (ms == 0 || has_stalled(c, ms)))
            return c;
    }
    return NULL;
}

/* Returns true if the newest holder has not had time to show whether it reads. */
static bool is_in_grace(const struct worker *w)
{
    const struct backpressure *b = &w->backpressure;
    const struct conn *newest = b->holders != NULL ? b->holders->backpressure.holder_prev : NULL;

    return newest != NULL && newest->backpressure.has_waited && w->ticks_ms - b->moved_ms < GRACE_MS;
}

/* The holders read, but slowly. Returns true if one more may join them. */
static bool may_exceed_budget(struct conn *c, int64_t stuck_ms)
{
    struct worker *w = c->worker;
    struct conn *oldest;

    if (is_below_ceiling(w->server, all_replies(w->server) + c->backpressure.expected))
        return true;
    if (stuck_ms < BACKLOG_LAST_MS)
        return false;
    if ((oldest = find_stalled(c, 0)) != NULL)
        overload_close(oldest);
    return true;
}

/* Rule 5. A worker that runs a long script, or is frozen, neither reads from its holders nor writes to them.
 * So only COUNTED_MS of a turn count as their idle time. With 0, long turns could make a wait endless. */
static void discount_long_turn(struct worker *w, int64_t since_ms)
{
    enum { COUNTED_MS = 250 };
    struct backpressure *b = &w->backpressure;

    if (b->queue != NULL) /* it may have waited for longer than a link that is asked first */
        since_ms = MIN(since_ms, b->queue->backpressure.queued_ms);
    int64_t lost_ms = w->ticks_ms - MAX(since_ms, b->decided_ms) - COUNTED_MS;

    b->decided_ms = w->ticks_ms;
    if (lost_ms <= 0)
        return;
    become_patient(b); /* the halved times may be shorter than COUNTED_MS */
    b->moved_ms = MIN(MAX(since_ms, b->moved_ms) + lost_ms, w->ticks_ms);
    for (struct conn *c = b->holders; c != NULL; c = c->backpressure.holder_next) {
        c->backpressure.active_ms = MIN(last_active_ms(c) + lost_ms, w->ticks_ms);
        if (c->taken_ms != 0)
            c->taken_ms = MIN(c->taken_ms + lost_ms, w->ticks_ms);
    }
}

/* Decides about the first request of the queue, or about a link. This may close other connections. */
static enum admission make_way(struct conn *c, size_t expected, int64_t since_ms, bool is_link)
{
    struct worker *w = c->worker;
    struct backpressure *b = &w->backpressure;
    int64_t max_wait_ms = is_link ? LINK_MAX_WAIT_MS : MAX_WAIT_MS;
    struct conn *stalled;

    discount_long_turn(w, since_ms);
    int64_t stuck_ms = w->ticks_ms - MAX(since_ms, b->moved_ms);

    while (!fits_budget(c, expected) && !w->last_call && !w->finishing) {
        if (fits_reserve(w, expected, max_wait_ms))
            return INTO_RESERVE;
        if (stuck_ms < max_wait_ms &&
            !(b->is_impatient && (is_link || w->ticks_ms - since_ms >= max_wait_ms)))
            return MUST_WAIT;
        if ((stalled = find_stalled(c, max_wait_ms)) != NULL) {
            b->is_impatient = true;
            b->stalled = MIN(b->stalled + 1, STALLED_MAX);
            overload_close(stalled);
        } else if (is_link) {
            b->is_impatient = true;
            return is_in_grace(w) ? MUST_WAIT : INTO_BUDGET;
        } else if (stuck_ms >= max_wait_ms && may_exceed_budget(c, stuck_ms)) {
            break;
        } else {
            return MUST_WAIT;
        }
    }
    b->moved_ms = w->ticks_ms;
    return INTO_BUDGET;
}

/* Answers that are on their way come first. */
static bool link_waits(const struct worker *w)
{
    return w->ticks_ms - w->backpressure.link_waited_ms <= LOOK_MS && !w->backpressure.is_impatient;
}

static void serve_queue(struct worker *w)
{
    enum { AT_ONCE = 32 }; /* then the other connections get their turn */
    struct backpressure *b = &w->backpressure;

    for (unsigned i = 0; i < AT_ONCE && b->queue != NULL; i++) {
        struct conn *c = b->queue;
        struct backpressure_client *p = &c->backpressure;
        enum admission admission = MUST_WAIT;

        if (p->expected_keys > 0) /* the replies since its arrival say more */
            p->expected = MAX(p->local_bytes, b->recent_bytes);
        if (!link_waits(w) && fits_window(w, p->expected_keys))
            admission = make_way(c, p->expected, p->queued_ms, false);
        b->waited_ms = w->ticks_ms;
        if (admission == MUST_WAIT) {
            timers_cancel(&w->timers, &b->timer);
            return;
        }
        leave_queue(c);
        admit(c, p->expected, admission);
        p->has_turn = p->has_waited = true;
        turn_continue(c);
    }
    if (b->queue != NULL)
        look_in(w, 0);
}

static void on_timer(struct timer *timer)
{
    struct worker *w = (struct worker *)((uintptr_t)timer - offsetof(struct worker, backpressure.timer));
    struct backpressure *b = &w->backpressure;

    serve_queue(w);
    if (b->queue == NULL && w->ticks_ms - b->waited_ms >= CALM_MS) {
        become_patient(b);
        b->is_on = is_tight(w->server);
    }
    if (b->is_on) {
        look_in(w, b->queue != NULL ? LOOK_MS : CALM_MS);
    } else {
        b->has_misjudged = false;
        b->recent_bytes = b->grown_bytes = 0;
    }
}

/* ---- asking ---- */

static bool fits_socket(const struct conn *c, size_t expected)
{
    size_t bytes = expected + out_pending(&c->worker->out) + out_pending(&c->pending);

    return bytes <= BACKPRESSURE_SHORT_BYTES && bytes + in_socket(c, SIOCOUTQ) <= BACKPRESSURE_SHORT_BYTES;
}

/* Only other writers count, because a holder that has simply stalled would never finish. */
static bool is_largest_writer(const struct conn *c)
{
    enum { WRITER_MS = 20 * BACKLOG_LOOK_MS }; /* it asks at each check */
    const struct worker *w = c->worker;

    for (const struct conn *o = w->backpressure.holders; o != NULL; o = o->backpressure.holder_next) {
        if (o->client_memory.class > c->client_memory.class &&
            w->ticks_ms - o->backpressure.wrote_ms < WRITER_MS)
            return false;
    }
    return true;
}

/* Rule 4. The largest of such clients goes first, because it frees its memory only when it has finished. If
 * the others stay above the ceiling, maxmemory-clients decides in the end. */
static bool must_finish_writing(struct conn *c, size_t expected)
{
    struct worker *w = c->worker;
    int64_t idle_ms = w->ticks_ms - c->taken_ms;

    if (idle_ms < GRACE_MS || !is_writing(c))
        return false;
    c->backpressure.wrote_ms = w->ticks_ms;
    return fits_budget(c, expected) ||
           (is_largest_writer(c) &&
            (idle_ms >= MAX_WAIT_MS ||
             is_below_ceiling(w->server, minus(all_replies(w->server), c->backpressure.counted))));
}

static enum admission admit_newcomer(struct conn *c, size_t expected)
{
    struct worker *w = c->worker;

    if (w->backpressure.queue == NULL && fits_budget(c, expected))
        return INTO_BUDGET;
    if (out_pending(&c->pending) > 0)
        return must_finish_writing(c, expected) ? INTO_BUDGET : MUST_WAIT;
    return fits_reserve(w, expected, MAX_WAIT_MS) ? INTO_RESERVE : MUST_WAIT;
}

bool backpressure_admits(struct conn *c, struct reply_guess guess)
{
    struct worker *w = c->worker;
    size_t expected = MAX(guess.bytes, guess.remote_keys > 0 ? w->backpressure.recent_bytes : 0);
    struct backpressure_client *p = &c->backpressure;
    enum admission admission;

    p->seemed_short = false;
    if (p->queued_ms != 0) {
        p->is_stopped = true;
        return false;
    }
    if (p->has_turn || conn_is_spared(c) || w->last_call || w->finishing)
        return true;
    bool has_window = fits_window(w, guess.remote_keys);

    if (has_window && (expected == 0 || fits_socket(c, expected))) {
        p->seemed_short = guess.remote_keys == 0;
        return true;
    }
    if (has_window && (admission = admit_newcomer(c, expected)) != MUST_WAIT) {
        admit(c, expected, admission);
        return true;
    }
    p->is_stopped = true;
    if (out_pending(&c->pending) > 0)
        return false; /* it asks again when it has read some, and at each check of backlog.h */
    counter_add(&w->counters, client_held_back, 1);
    p->expected = expected;
    p->local_bytes = guess.bytes;
    p->expected_keys = guess.remote_keys;
    p->admitted_ms = 0;
    p->queued_ms = w->backpressure.waited_ms = w->ticks_ms;
    DL_APPEND2(w->backpressure.queue, c, backpressure.prev, backpressure.next);
    look_in(w, LOOK_MS);
    return false;
}

bool backpressure_admits_answer(struct conn *c, size_t bytes, int64_t since_ms)
{
    struct worker *w = c->worker;
    struct backpressure *b = &w->backpressure;
    enum admission admission;
    bool is_huge = bytes > backpressure_budget(w->server);

    if (is_huge)
        b->grown_bytes = MAX(b->grown_bytes, bytes);
    /* The first part of a reply frees its memory only when the others have arrived. */
    if (c->session.asks_bytes >= BACKPRESSURE_SHORT_BYTES ||
        (c->backpressure.admitted_ms != 0 && (!is_huge || c->backpressure.expected >= bytes / 2)) ||
        conn_is_spared(c))
        return true;
    if (since_ms != 0)
        admission = make_way(c, bytes, since_ms, true);
    else
        admission = fits_budget(c, bytes) ? INTO_BUDGET : MUST_WAIT;
    if (admission == MUST_WAIT) {
        b->link_waited_ms = b->waited_ms = w->ticks_ms;
        return false;
    }
    admit(c, bytes, admission);
    c->backpressure.has_waited |= since_ms != 0 || b->is_impatient;
    return true;
}
