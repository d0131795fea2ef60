/* herd.h - herd protection for command handlers: takes leases, and lets requests wait for a fill.
 *
 * lease.h explains what a lease is. This module decides how long leases are, manages the waiting requests,
 * and keeps statistics.
 *
 * A lease that a client asks for lasts as long as the client says, or else for the `lease` of the key's rule,
 * or else for lease-max-ms. A client that disconnects may have died, but it may also fill the key over
 * another connection. So its token stays valid. But once the usual load time has passed, the next client that
 * asks takes the lease over. */
#ifndef CORRAL_HERD_H
#define CORRAL_HERD_H

#include "server/core/exec.h"
#include "server/herd/lease.h"
#include "server/herd/lessees.h"

struct limit;

/* Call herd_init() before the workers start, and herd_free() after they have ended. Returns false if memory
 * is short. */
bool herd_init(struct server *server);
void herd_free(struct server *server);

/* Returns the usual load time of this key. This is a little longer than nearly all of the latest fills of its
 * prefix (prefix.h) took, but between lease-min-ms and lease-max-ms. */
uint32_t herd_lease_ms(struct exec *x, struct slice name);
/* Takes the lease, and records it. `asked_ms` is the length that the client wants, or 0. The result is that
 * of lease_take(). It is also LEASE_HELD if so many fetches are running that the rule of this key allows no
 * more. */
enum lease_answer herd_take(struct exec *x, struct store_edit *edit, uint32_t asked_ms, uint64_t *token);

/* Like herd_take(), but with lease_win() and lease_vivify(). The lease of lease_vivify() never ends later
 * than the item. */
enum lease_answer herd_win(struct exec *x, struct store_edit *edit, uint32_t asked_ms, uint64_t *token);
enum lease_answer herd_vivify(struct exec *x, struct store_edit *edit, const struct store_value *value,
                              uint32_t asked_ms, uint64_t *token);

/* Like herd_take(), for a fetch from an origin, which chooses the length of the lease and records its own
 * statistics. */
enum lease_answer herd_take_for(struct exec *x, struct store_edit *edit, uint32_t length_ms, uint64_t *token);
/* Call this when a fetch with a lease has ended. `took_ms` is the time that it needed, or 0 if it failed. */
void herd_fetched(struct server *server, const struct key *key, instant steady, uint32_t took_ms);
/* Gives back a lease of one of these functions, so that another fetch can begin. Returns the same as
 * lease_give_back(). */
bool herd_give_back(struct exec *x, struct store_edit *edit, uint64_t token);
/* Returns when this lease expires or can be taken over, on the steady clock. */
instant herd_lease_end(const struct exec *x, const struct key *key, const struct store_herd *lease);
/* Returns true if the key has a lease that cannot be taken over now. */
bool herd_is_leased(const struct exec *x, const struct store_edit *edit);
/* Returns when the client should try again after LEASE_HELD. */
span herd_left(struct exec *x, const struct store_edit *edit);

/* These functions record events for the statistics and for herd_lease_ms(). They are cheap, and you may call
 * them under the lock of a shard. If you take a lease with the functions above, herd_note_granted() was
 * already called. */
void herd_note_granted(struct exec *x, struct slice name);
void herd_note_filled(struct exec *x, struct slice name, uint32_t took_ms);
void herd_note_late(struct exec *x, struct slice name);
void herd_note_stale_served(struct exec *x, struct slice name);

/* Lets the request wait for a key that another client loads. The wait ends when the key has a value, when the
 * fetch has ended without one, or when wait_ms have passed since the request first began to wait. Call this
 * while the edit of the key is open, so that no change is missed. Then end the edit, write no reply, and
 * return.
 *
 * Returns false if the request must be answered without the value: it has already waited for wait_ms, too
 * many requests are waiting, or it may not wait here (MULTI).
 *
 * If there is no value at `look`, the first waiting request is executed again, and may load the key. The
 * other requests go on waiting. If `looks` is true, this request is executed again, whether it is the first
 * or not. If `places` is not NULL, no client loads the key yet, and the request waits for its turn there. */
bool herd_wait(struct exec *x, const struct store_edit *edit, uint32_t wait_ms, struct limit *places,
               instant look, bool looks);
/* The same after LEASE_HELD. */
bool herd_wait_held(struct exec *x, const struct store_edit *edit, uint32_t wait_ms);

/* ---- called by dispatch.c, net/ and changes.c ---- */

void herd_answered_slow(struct exec *x);
/* Call this when a request that has waited was answered. */
static inline void herd_answered(struct exec *x)
{
    if (x->session->waiter.ticket != 0)
        herd_answered_slow(x);
}
/* Returns the statistics of the key's rule, or NULL. Their memory exists as long as the server. */
struct tally *herd_tally(struct server *server, uint8_t db, struct slice name);
/* Counts a reader that has disconnected while it waited. `tally` is NULL if its key has no rule. */
void herd_note_disconnected(struct server *server, const struct session *session, struct tally *tally);
/* For a read that waits at another node. Returns when this node ends the wait, because such clients keep
 * hanging up, or else 0. */
instant herd_remote_wait_end(const struct exec *x, const struct tally *tally);
/* Takes the request out of its queue, for example because the connection closes. */
void herd_leave(struct server *server, struct session *session);
/* Call this when a connection, a client of another node or a whole node is gone; see lessees_leave(). Other
 * clients may then take over their leases. */
void herd_lessees_gone(struct server *server, struct lessee_route route);
/* The request stops waiting, and will later be executed as if it had never waited. */
void herd_withdraw(struct server *server, struct session *session);

/* Call this when a key has changed, under the lock of its shard. If `written` is true, all waiting requests
 * are executed again; otherwise only the first. */
void herd_changed(struct server *server, uint8_t db, struct slice name, bool written);
/* Call this after a flush, while you hold no lock. `db` is the store's number, or CHANGES_ALL_DATABASES. */
void herd_flushed(struct server *server, int db);

#endif
