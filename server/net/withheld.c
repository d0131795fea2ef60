#include "server/net/withheld.h"

#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/aof/aof.h"
#include "server/net/awaited_settings.h"
#include "server/core/hooks.h"
#include "server/nodes/control/control.h"
#include "server/nodes/locations/peer_counts.h"
#include "server/net/group_io.h"
#include "server/net/sending.h"
#include "server/net/turn.h"

static struct withheld *last_of(const struct conn *c)
{
    struct withheld *h = c->withheld;

    while (h != NULL && h->next != NULL)
        h = h->next;
    return h;
}

static struct withheld *add(struct conn *c, struct withheld *last, uint64_t until)
{
    struct worker *w = c->worker;
    struct withheld *h = calloc(1, sizeof *h);

    if (h == NULL)
        return NULL;
    h->until = until;
    h->began = w->steady;
    h->term = w->routes.term;
    if (last != NULL) {
        last->next = h;
        return h;
    }
    c->withheld = h;
    DL_APPEND2(w->holding, c, holding_prev, holding_next);
    atomic_store(&w->inbox.holds, true);
    return h;
}

/* These two return the replies to which the new ones are added, or NULL if memory is short. Replies wait
 * together if their changes are in the same frame, or in none yet. */
static struct withheld *place_for_standbys(struct conn *c, uint64_t until, uint32_t fence_count)
{
    struct worker *w = c->worker;
    struct withheld *h = last_of(c);

    counter_add(&w->counters, standby_waits, 1);
    if (h == NULL || h->term != w->routes.term || h->fence_count != fence_count || h->awaiting_link != NULL ||
        (until > h->until && h->until <= journal_taken(w->server->journal)))
        h = add(c, h, until);
    if (h != NULL) {
        h->until = until > h->until ? until : h->until;
        if (h->fence_count == 0 && fence_count != 0)
            w->server->withheld_moves++;
        h->fence_count = fence_count;
    }
    return h;
}

/* The first replies never wait for later changes, or a busy client would get none. All others wait together,
 * so the list stays short. */
static struct withheld *place_for_file(struct conn *c)
{
    struct withheld *h = last_of(c);
    uint64_t until = c->session.journal_seen;

    counter_add(&c->worker->counters, aof_waits, 1);
    if (h == NULL || (h == c->withheld && h->until != until))
        return add(c, h, until);
    h->until = until;
    return h;
}

/* Here, too, the first replies never wait for later messages, and all others wait together. */
static struct withheld *place_for_receipt(struct conn *c, uint32_t fence_count)
{
    struct withheld *h = last_of(c);

    if (h != NULL && h != c->withheld && h->term == c->worker->routes.term && h->fence_count == fence_count &&
        h->awaiting_link == NULL)
        return h;
    if ((h = add(c, h, 0)) != NULL && (h->fence_count = fence_count) != 0)
        c->worker->server->withheld_moves++;
    return h;
}

static bool keep(struct conn *c, struct withheld *h, size_t mark, size_t pins)
{
    struct worker *w = c->worker;
    size_t bytes;

    if (h == NULL) {
        out_cut(&w->out, mark, pins);
        return false;
    }
    out_split(&w->out, mark, pins, &h->out);
    bytes = withheld_bytes(c);
    if (!conn_is_link(c) && bytes > backlog_allowed(&c->backlog, conn_output_limit(c)))
        c->paused = true; /* a disk or a standby may take seconds */
    return !h->out.failed && !conn_is_over_limit(c, bytes);
}

static struct withheld *place_for_settings(struct conn *c)
{
    struct withheld *h = add(c, last_of(c), withheld_needs_commit(c) ? c->session.journal_seen : 0);

    if (h != NULL)
        h->awaited_settings = c->session.awaited_settings;
    c->session.awaited_settings = 0;
    return h;
}

static struct withheld *place_for_client(struct conn *c)
{
    struct withheld *h = last_of(c);
    bool waits_for_counts = c->session.counts_version != 0;

    if (c->session.awaited_settings != 0)
        return place_for_settings(c);
    if (c->receipt != 0 && !withheld_needs_commit(c))
        return place_for_receipt(c, 0);
    /* Here, too, the first replies never wait for later changes. */
    if ((h != NULL ? h->until == 0 : waits_for_counts) && !withheld_needs_commit(c))
        return h == NULL || (h == c->withheld && waits_for_counts) ? add(c, h, 0) : h;
    return c->worker->server->standby != NULL ? place_for_standbys(c, c->session.journal_seen, 0)
                                              : place_for_file(c);
}

bool withheld_keep(struct conn *c, size_t mark, size_t pins)
{
    struct withheld *h = place_for_client(c);

    if (h != NULL && c->session.counts_version != 0)
        h->counts_version = c->session.counts_version;
    if (h != NULL)
        h->receipt = MAX(h->receipt, c->receipt);
    c->paused |= c->receipt != 0 && c->worker->receipts.is_congested;
    c->session.counts_version = c->receipt = 0;
    c->must_withhold = false;
    return keep(c, h, mark, pins);
}

bool withheld_keep_answer(struct conn *link, size_t mark, size_t pins, uint64_t until, uint64_t receipt,
                          uint32_t fence_count)
{
    struct withheld *h = until == 0 && receipt != 0 ? place_for_receipt(link, fence_count)
                                                    : place_for_standbys(link, until, fence_count);

    if (h != NULL)
        h->receipt = MAX(h->receipt, receipt);
    return keep(link, h, mark, pins);
}

static void ping_later(struct withheld *h)
{
    struct worker *w = h->awaiting_link->worker;

    (void)timers_set(&w->timers, &h->ping_timer, after(w->steady, (span){CONTROL_PING_MS}));
}

static void ping_standby(struct timer *timer)
{
    struct withheld *h = (struct withheld *)((uintptr_t)timer - offsetof(struct withheld, ping_timer));
    struct conn *link = h->awaiting_link;

    if (h->instead.failed || !hooks.standby_is_silent(link->worker)) {
        ping_later(h);
        return;
    }
    out_free(&h->out);
    out_move(&link->pending, &h->instead);
    (void)conn_flush(link);
}

bool withheld_keep_awaited(struct conn *link, size_t mark, size_t pins, uint64_t until)
{
    struct withheld *h = add(link, last_of(link), until);

    counter_add(&link->worker->counters, standby_waits, 1);
    if (h != NULL) {
        h->awaiting_link = link;
        h->ping_timer.fire = ping_standby;
        ping_later(h);
    }
    return keep(link, h, mark, pins);
}

size_t withheld_bytes(const struct conn *c)
{
    size_t bytes = 0;

    for (const struct withheld *h = c->withheld; h != NULL; h = h->next)
        bytes += out_pending(&h->out);
    return bytes;
}

struct out *withheld_end(struct conn *c)
{
    return &last_of(c)->out;
}

struct out *withheld_instead(struct conn *c)
{
    return &last_of(c)->instead;
}

static void drop_first(struct conn *c)
{
    struct withheld *h = c->withheld;

    c->withheld = h->next;
    timers_cancel(&c->worker->timers, &h->ping_timer);
    if (h->fence_count != 0)
        c->worker->server->withheld_moves--;
    out_free(&h->out);
    out_free(&h->instead);
    free(h);
    if (c->withheld == NULL)
        DL_DELETE2(c->worker->holding, c, holding_prev, holding_next);
}

void withheld_drop(struct conn *c)
{
    while (c->withheld != NULL)
        drop_first(c);
}

/* This node has lost its right to serve keys. So another node may have answered with the old value, and the
 * client must not learn that the change was made. */
static bool is_void(const struct conn *c)
{
    struct server *server = c->worker->server;

    if (c->withheld->until == 0 && !conn_is_link(c))
        return false;
    return server->standby != NULL && (serving_is_over(&server->serving, c->withheld->term) ||
                                       (c->withheld->fence_count != 0 &&
                                        c->withheld->fence_count != atomic_load(&server->fence_count) + 1));
}

/* Messages pile up behind a subscriber's reply, so the wait ends long before they reach its limit. */
static bool awaits_counts(const struct conn *c)
{
    enum { LIMIT_PART = 8 };
    const struct withheld *h = c->withheld;

    return h->counts_version != 0 &&
           h->counts_version > peer_counts_confirmed(c->worker->server->peer_counts) &&
           since(c->worker->steady, h->began).ms < PEER_COUNTS_WAIT_MS &&
           withheld_bytes(c) < conn_output_limit(c) / LIMIT_PART;
}

static bool is_settled(const struct conn *c)
{
    uint64_t until = c->withheld->until;

    if (!awaited_settings_are_confirmed(c->worker->server, c->withheld->awaited_settings))
        return false;
    return c->withheld->receipt <= c->worker->server->receipts.confirmed && !awaits_counts(c) &&
           (until == 0 || journal_committed(c->worker->server->journal) >= until);
}

/* Returns true if the replies have waited too long for the disk. Nobody knows whether their changes will
 * survive, and only the end of the connection can say that. */
static bool is_overdue(const struct conn *c)
{
    struct worker *w = c->worker;

    if (w->server->standby != NULL || c->withheld->until == 0 ||
        since(w->steady, c->withheld->began).ms < AOF_MAX_WAIT_MS)
        return false;
    counter_add(&w->counters, aof_timeout_closed, 1);
    if (worker_may_log(w))
        log_event(LOG_LEVEL_WARNING, "client_disk_timeout",
                  "addr=%s: its replies have waited too long for the journal's file; closed",
                  c->session.address);
    return true;
}

/* Returns true if other nodes have not confirmed a change in time. They will get it when they can be reached,
 * so its outcome is unknown, too. */
static bool is_unconfirmed(const struct conn *c)
{
    enum { HOPELESS_MS = 1500 }; /* longer than the wait for the file */
    struct worker *w = c->worker;
    bool is_hopeless = w->server->stopping || serving_is_cut_off(&w->server->serving);
    int64_t limit_ms = is_hopeless ? HOPELESS_MS : settings_max_wait(w->exec.options).ms;

    if (awaited_settings_are_confirmed(w->server, c->withheld->awaited_settings) ||
        since(w->steady, c->withheld->began).ms < limit_ms)
        return false;
    if (worker_may_log(w))
        log_event(LOG_LEVEL_WARNING, "change_unconfirmed",
                  "addr=%s: not all nodes have confirmed its change of users or options; closed",
                  c->session.address);
    return true;
}

/* Returns true if nothing else is pending, so that these replies can be sent like those of any other turn. */
static bool are_all(const struct conn *c)
{
    return c->withheld->next == NULL && !conn_is_link(c) && c->pending.cap == 0 && c->pending.pins_cap == 0 &&
           !c->paused && !c->draining && !c->finishing;
}

static void send_all(struct conn *c)
{
    struct worker *w = c->worker;

    group_io_wake(w->group_io);
    out_move(&w->out, &c->withheld->out);
    drop_first(c);
    turn_go_on(c, group_io_answer(c) || conn_send_turn(c));
}

/* Sends the replies whose changes are committed. If a reply has become invalid, a client's connection is
 * closed. Another node gets an answer for each of its requests, because it would otherwise take this node for
 * busy. */
static void release(struct conn *c)
{
    bool some = false;

    while (c->withheld != NULL) {
        bool was_settled = is_settled(c); /* first, because a fence cancels replies before it commits */

        if (is_void(c)) {
            if (!conn_is_link(c) || c->withheld->instead.failed) {
                conn_close(c);
                return;
            }
            out_move(&c->pending, &c->withheld->instead);
            some = true;
        } else if (was_settled) {
            if (are_all(c)) {
                send_all(c);
                return;
            }
            out_move(&c->pending, &c->withheld->out);
            if (c->withheld->fence_count != 0)
                conn_set_unsent_move(c, out_pending(&c->pending));
            some = true;
        } else if (!some && (is_overdue(c) || is_unconfirmed(c))) {
            conn_close(c);
            return;
        } else {
            break;
        }
        drop_first(c);
    }
    if (some)
        (void)conn_flush(c);
}

bool withheld_are_many(const struct worker *w)
{
    enum { MANY = 4 };
    unsigned n = 0;

    for (const struct conn *c = w->holding; c != NULL && n < MANY; c = c->holding_next)
        n++;
    return n == MANY;
}

void withheld_release(struct worker *w)
{
    struct conn *c, *next;

    w->receipts.seen = w->server->receipts.confirmed;
    DL_FOREACH_SAFE2(w->holding, c, next, holding_next)
    {
        release(c);
    }
    group_io_end(w->group_io);
    /* A worker that commits a change reads this flag afterwards. So either it sees `true` and wakes this
     * worker, or this worker sees the committed change in its next turn. */
    atomic_store(&w->inbox.holds, w->holding != NULL);
}
