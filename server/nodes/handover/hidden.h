/* hidden.h - the databases that no client can select, and who uses them.
 *
 * They are numbered databases, like those of SELECT. A Redis replica has its copy in the normal databases. A
 * standby also serves keys of its own, so it has to keep the copies apart.
 *
 * An *owner* is a replica, or the set of retained items (retention.h). For each database of the clients, it
 * may have one hidden database for kept items, and one for others. Any thread may call these functions, but
 * only one at a time creates or releases the databases of a replica. */
#ifndef CORRAL_HIDDEN_H
#define CORRAL_HIDDEN_H

#include "server/core/state.h"
#include "cluster/placement.h"
#include "server/nodes/loss/aside.h"

enum {
    HIDDEN_NOBODY,
    HIDDEN_RETENTION,
    HIDDEN_FIRST_REPLICA,
    HIDDEN_REPLICAS = 16,
    HIDDEN_OWNERS = HIDDEN_FIRST_REPLICA + HIDDEN_REPLICAS
};

struct hidden {
    pthread_mutex_t lock;
    _Atomic uint8_t databases[HIDDEN_OWNERS][2][STORE_DATABASES_MAX]; /* by `is_kept`; 0: none */
    _Atomic uint8_t owners[STORE_DATABASES_MAX], clients[STORE_DATABASES_MAX];
    /* For each granule: the replica from which the recipient of its transfer pulls the items. */
    _Atomic uint8_t offered[GRANULES_MAX];
};

struct hidden *hidden_of(const struct server *server);

/* These return the hidden database for the client's database `db`, or 0 if there is none. */
uint8_t hidden_find(const struct server *server, unsigned owner, unsigned db, bool is_kept);
uint8_t hidden_create(struct server *server, unsigned owner, unsigned db, bool is_kept);

/* `db` may be STORE_ALL_DATABASES. */
void hidden_flush(struct server *server, unsigned owner, unsigned db);
/* Returns false if too many groups were dropped lately. It may be called again then. */
bool hidden_drop(struct server *server, unsigned owner, const struct group_drop *drop);
/* Empties the databases of an owner, and lets others use them. */
void hidden_release(struct server *server, unsigned owner);
/* Adds the databases with the kept items of an owner to `keys`. Returns false if it has none. */
bool hidden_include(const struct server *server, unsigned owner, struct aside_keys *keys);
/* Returns how many items all replicas have in their databases of this kind. */
uint64_t hidden_count(struct server *server, bool is_kept);
/* Returns how many cache keys one replica has. */
uint64_t hidden_count_copies(struct server *server, unsigned owner);

#endif
