/* backpressure.h - lets requests with long replies wait while the unread replies of all clients take much
 * memory. So a burst is served a few clients at a time, and neither evicts the cache nor costs connections.
 *
 * Replies may take half of the store's free memory, or 1/32 of maxmemory, but at least 4 MB: the *budget*. A
 * connection with unread replies is a *holder*. The length of a reply is only guessed, so maxmemory-clients
 * remains the limit at which connections are closed at once (overload.h).
 *
 * Rules:
 * (1) A request never waits if its reply fits into its socket, or if it has begun already.
 * (2) Beyond the budget, other requests wait in the queue of their worker, and nothing more is read from
 *     their clients. A link to another node waits in the same way before it receives a long reply.
 * (3) A few slow readers must not stop all other clients. So each worker has a small *reserve* for later
 *     requests. If the pressure lasts, the reserve takes one reply of any length.
 * (4) A client that reads only after it has written its whole pipeline goes on (backlog.h).
 * (5) Every wait ends. If the queue has not moved for three seconds, or a link for half a second, holders
 *     that have read nothing in this time are closed. Each of them halves the time for those that follow from
 *     the queue. So no node depends on the clients of another one for long. A client that waits for the
 *     network or is still writing always gets three seconds, and a subscriber ten. Slow readers are
 *     closed after ten if their replies take too much memory. A long turn counts as a quarter of a second.
 * (6) The sizes of other nodes' values are unknown until they arrive. So a burst of reads with many keys
 *     begins like TCP's slow start: a *window* limits the keys that are being asked for. It has room for
 *     twice the usual number, grows with each reply, and doubles every 20 ms if none arrives. */
#ifndef CORRAL_BACKPRESSURE_H
#define CORRAL_BACKPRESSURE_H

#include <stddef.h>
#include <stdint.h>

struct conn;
struct server;
struct store_stats;
struct worker;

enum {
    BACKPRESSURE_SHORT_BYTES = 64 * 1024, /* any empty socket takes so much */
    BACKPRESSURE_FEW_KEYS = 4,            /* rule 6 ignores requests with no more keys */
};

struct reply_guess {
    size_t bytes;
    size_t remote_keys; /* that other nodes may have; 0 if they are few */
};

/* The part of a connection that belongs to this module. */
struct backpressure_client {
    struct conn *next, *prev;               /* in the worker's queue */
    struct conn *holder_next, *holder_prev; /* in its list of holders, while `counted` is not 0 */
    size_t bytes;                           /* of its unread replies */
    size_t expected;                        /* the guess for the reply that it waits for */
    size_t counted;                         /* the larger one of `bytes` and the guess for a begun reply */
    size_t local_bytes;                     /* the part of `expected` for the values of this node */
    size_t expected_keys, keys;    /* for rule 6: of the request in the queue, and of that at other nodes */
    int64_t holds_ms;              /* since when `counted` is not 0 */
    int64_t queued_ms;             /* since when it is in the queue, in ticks; 0: it is not */
    int64_t admitted_ms;           /* when the reply that `expected` counts for began; 0: none */
    int64_t wrote_ms;              /* when it was last found blocked in writing; rule 4 */
    int64_t active_ms;             /* when it last sent a request, plus the long turns since; rule 5 */
    bool is_stopped;               /* during a turn: its next request must wait */
    bool has_turn;                 /* it has left the queue, and its requests run next */
    bool has_waited, uses_reserve; /* how it has become a holder */
    bool seemed_short;             /* rule 1 has admitted its last request */
};

/* Call these two only if worker->backpressure.is_on, or for an answer that exceeds the budget. */

/* Returns true if the client's next requests may be executed now. Otherwise the caller must leave them in the
 * input, and end the turn with DISPATCH_FULL. */
bool backpressure_admits(struct conn *conn, struct reply_guess guess);
/* Returns true if a link may receive a reply of so many bytes for this client now. `since_ms` is when the
 * link began to wait for this, or 0 if it has not. It may close other connections then, so call it from a
 * timer. */
bool backpressure_admits_answer(struct conn *conn, size_t bytes, int64_t since_ms);

/* Notes that the client's request has begun to wait for about so many keys of other nodes. */
void backpressure_note_keys(struct conn *conn, size_t keys);
/* Notes the memory of the connection's unread replies. It closes no connection. */
void backpressure_account(struct conn *conn, size_t bytes);
/* Call it when the connection closes. */
void backpressure_forget(struct conn *conn);

/* Computes the budget. Any thread may call these three. */
void backpressure_measure(struct server *server, const struct store_stats *stats);
/* Returns the budget, or UINT64_MAX if maxmemory-clients sets no limit. */
uint64_t backpressure_budget(const struct server *server);
/* Returns the part of the unread replies for which the store need not make room. */
uint64_t backpressure_beside_maxmemory(const struct server *server);

#endif
