/* late_delete.h - lets a delete that has waited for a failover go after the other waiting requests.
 *
 * Waiting requests continue in any order. If a delete overtook a SET that was sent before it, the outdated
 * value would stay. Both are unanswered, so either order is legal, and Corral chooses the harmless one.
 *
 * Rules:
 * 1. When keys are served again, such a delete waits for LATE_DELETE_MS more, unless its time is nearly over.
 *    Both the client's node and the holder check this, because either may be the last to get the news.
 *    The holder also delays new deletes during this time.
 * 2. It spares a lock that was taken while it waited. The key did not exist just before that moment, so the
 *    delete counts as executed then.
 * 3. This applies to deletes of cache keys, and to transactions that contain nothing else. One with several
 *    keys must have met a fault, because rule 2 may spare only some of them. */
#ifndef CORRAL_LATE_DELETE_H
#define CORRAL_LATE_DELETE_H

#include "server/command/delete_guard.h"
#include "server/nodes/control/routes.h"

struct forward;

enum { LATE_DELETE_MS = 120 /* longer than the pause between two attempts of a waiting request */ };

/* Call it whenever a request gets a plan. Sets x->guard if it is a client's delete that has waited. `f` is
 * its place in the queue, or NULL. Returns true if it has to wait until late_delete_turn(). */
bool late_delete_look(struct exec *x, const struct entry *e, const struct forward *f);

/* For a request of another node: returns true if it is a single delete that the holder delays by rule 1. */
bool late_delete_is_handed_back(struct exec *x, const struct entry *e);

/* Notes when the request has arrived. Call it if it leaves the queue before it gets its first plan. */
void late_delete_begin(struct exec *x, const struct entry *e, const struct forward *f);

static inline instant late_delete_turn(const struct worker *w)
{
    return after(w->routes.routes->resumed_at, (span){LATE_DELETE_MS});
}

/* Returns true if a request with this guard, which may be NULL, has to wait until late_delete_turn(). */
static inline bool late_delete_waits(const struct worker *w, const struct delete_guard *guard)
{
    return guard != NULL && guard->goes_last && w->routes.routes != NULL &&
           is_before(w->steady, late_delete_turn(w));
}

#endif
