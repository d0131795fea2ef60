/* places.h - takes and gives back places among the fetches that a rule allows at the same time (limit.h).
 *
 * If a client knows nothing about leases, its place belongs to the client (protect.c). If a client asks for a
 * lease by name, or if an origin loads the key, the place only belongs to the key, because the client may
 * fill a lease over any connection. Such a place ends when the key is filled, or when the lease is given back
 * or the usual load time has passed. If no rule with `fetches` matches the key, there is always a place. */
#ifndef CORRAL_PLACES_H
#define CORRAL_PLACES_H

#include "server/herd/herd_inside.h"

/* Returns the limit for this key, or NULL if there is none. */
struct limit *places_limit(struct server *server, uint8_t db, struct slice name);

/* Returns a number for the client that sent the current request. It is the same at all nodes. */
uint64_t places_owner_of(const struct server *server, const struct session *session,
                         const struct asked *asked);
static inline uint64_t places_owner(const struct exec *x)
{
    return places_owner_of(x->server, x->session, x->asked);
}
/* Returns the asker with which this node must send the request on, so that the next node gets that number. */
uint64_t places_asker(const struct exec *x);

bool places_take(struct exec *x, const struct store_edit *edit, uint32_t lease_ms);
/* Takes a place for the client that sent the current request. `several`: it loads other keys, too. */
bool places_take_for(struct exec *x, const struct key *key, const struct herd_rule *rule, bool several);

/* Ends a fetch. `owner` is 0 if the place belongs to the key alone. `took_ms` is the duration, or 0 if it is
 * unknown. For `others`, see limit_leave(). Wakes the next request if a place became free. May be called
 * under the lock of a shard. */
void places_leave(struct server *server, uint64_t owner, const struct key *key, bool others, instant steady,
                  uint32_t took_ms);
/* Ends all fetches of a client that has disconnected. */
void places_leave_all(struct server *server, const struct session *s, instant steady);

#endif
