/* lessees.h - remembers which client has asked for each lease (its lessee), and whether it has disconnected.
 *
 * The lease itself is in the item. This table only helps to replace a client that has died. It has a fixed
 * size. If it forgets a lease, or if the key moves to another node, the lease lasts for its full time.
 *
 * Any thread may call these functions, also under the lock of a shard. */
#ifndef CORRAL_LESSEES_H
#define CORRAL_LESSEES_H

#include <stdint.h>

#include "server/base/clock.h"

enum { LESSEES_MAX = 4096 };

struct lessees;

/* How a client is connected to this node. */
struct lessee_route {
    const void *connection; /* the client's own one, or the link from its node */
    uint64_t node, client;  /* with a link: the other node, and the client's id there */
};

struct lessee {
    uint64_t key, token; /* `key` is the hash */
    uint64_t owner;      /* places_owner() */
    struct lessee_route route;
    instant end;
    uint32_t takeover_ms; /* if the client is gone, it can be replaced this long after the grant */
    uint8_t db;
};

/* Returns NULL if memory is short. */
struct lessees *lessees_new(void);
void lessees_free(struct lessees **lessees);

/* Replaces the earlier lessee of the key. If there is no room, forgets a lease that ends early. */
void lessees_add(struct lessees *lessees, const struct lessee *lessee);
void lessees_remove(struct lessees *lessees, uint64_t key);
/* Returns true if the latest lease on the key went to this client. */
bool lessees_has(struct lessees *lessees, uint64_t key, uint64_t owner);

/* Marks all clients with this route as gone. A field that is 0 matches all clients. Calls `visit` for each of
 * their leases, without a lock. */
typedef void lessee_visitor(void *arg, const struct lessee *lessee);
void lessees_leave(struct lessees *lessees, struct lessee_route route, lessee_visitor *visit, void *arg);
/* Returns takeover_ms if the client with this token is gone. Otherwise returns 0, and takes no lock. */
uint32_t lessees_takeover_ms(struct lessees *lessees, uint64_t key, uint64_t token);

#endif
