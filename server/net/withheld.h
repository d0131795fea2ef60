/* withheld.h - replies that wait until a change is committed.
 *
 * No client may get a result that a crash could take back. In a cluster, the standby may not have the change
 * yet (standby/standby.h). At a single node, it may not be in the journal's file (aof/aof.h). So the replies
 * stay here, for about the time of one message to another node and back, or of one sync. The worker goes on
 * with other clients, and also executes the next requests of this one.
 *
 * A change of users or options waits here for other nodes, too (net/awaited_settings.h).
 * In the same way, the reply to SUBSCRIBE waits until the other nodes count the subscriber
 * (peer_counts.h), and the reply to a write or PUBLISH waits for its messages (receipts.h). */
#ifndef CORRAL_WITHHELD_H
#define CORRAL_WITHHELD_H

#include "server/core/state.h"
#include "server/journal/core/journal.h"
#include "server/net/conn.h"
#include "server/store/eviction/keep_watch.h"

/* Some replies of one connection, in their order. */
struct withheld {
    struct withheld *next;
    uint64_t until; /* the number of the journal's group; 0 if the replies need no commit */
    uint64_t counts_version, receipt, awaited_settings;
    instant began; /* on the steady clock */
    uint64_t term; /* see serving.h */
    /* For answers with items: 1 + server->fence_count, because a fence cancels them. 0 for all others. */
    uint32_t fence_count;
    /* Only for a single answer that a script waits for; see withheld_keep_awaited(). */
    struct conn *awaiting_link;
    struct timer ping_timer;
    struct out out;
    struct out instead; /* for another node: the answers to send if these become invalid */
};

static inline bool withheld_needs_commit(const struct conn *c)
{
    return c->session.journal_seen != 0 &&
           (c->must_withhold || c->session.journal_seen > journal_committed(c->worker->server->journal));
}

/* Returns true if the replies in the worker's `out` must not be sent yet. */
static inline bool withheld_waits(const struct conn *c)
{
    return (c->withheld != NULL || c->session.counts_version != 0 || c->receipt != 0 ||
            c->session.awaited_settings != 0 || withheld_needs_commit(c)) &&
           !conn_is_link(c);
}

/* Returns the last group of the journal on which the worker's replies since the last call depend, or 0. */
static inline uint64_t withheld_take_seen(struct exec *x)
{
    uint64_t seen = store_local_met_kept(x->local) ? journal_take_seen(x) : 0;
    uint64_t fence = atomic_load(&x->server->fence);

    return seen > fence ? seen : fence;
}

/* Notes this for a session. `s` is NULL after the worker's own maintenance, on which no reply depends. */
static inline void withheld_note_seen(struct exec *x, struct session *s)
{
    uint64_t seen = withheld_take_seen(x);

    if (s == NULL || seen <= s->journal_seen)
        return;
    s->journal_seen = seen;
    if (s->unconfirmed.own_since.ms == 0)
        s->unconfirmed.own_since = x->steady;
}

/* Moves everything behind this mark from the worker's `out` to the held replies. `pins` is the value of
 * out->pins_len at the mark. Returns false if the caller has to close the connection. */
bool withheld_keep(struct conn *conn, size_t mark, size_t pins);
/* The same for an answer to another node, which waits for this group and this receipt. One of them may be 0.
 * `fence_count` is the field of struct withheld. */
bool withheld_keep_answer(struct conn *link, size_t mark, size_t pins, uint64_t until, uint64_t receipt,
                          uint32_t fence_count);
/* The same if a script or transaction waits for the answer, and so blocks its whole node. If the standby
 * answers no pings, the answer is cancelled long before the fence. */
bool withheld_keep_awaited(struct conn *link, size_t mark, size_t pins, uint64_t until);
/* Returns the buffer for messages that must come after these replies. Some replies must be withheld. */
struct out *withheld_end(struct conn *conn);
/* Returns the buffer `instead` of the replies that were withheld last. */
struct out *withheld_instead(struct conn *conn);
/* Returns how many bytes are withheld. */
size_t withheld_bytes(const struct conn *conn);
/* Sends the replies whose changes are committed. Call it in each turn. */
void withheld_release(struct worker *worker);
/* Returns true if the worker itself has confirmed a receipt since then, so that it must not sleep. */
static inline bool withheld_are_due(const struct worker *w)
{
    return w->holding != NULL && w->receipts.seen != w->server->receipts.confirmed;
}
/* Returns true if the replies of several connections wait. */
bool withheld_are_many(const struct worker *worker);
/* The connection closes. */
void withheld_drop(struct conn *conn);

#endif
