/* hosting.h - the joint node's kept guests, which survive its crash and that of their home
 * (cluster/REPLICATION.md).
 *
 * Such a guest has a NOTE_GUEST from its arrival until its home has confirmed that it is back. If this node
 * must not serve it any more, it becomes a retained item, and is an *orphan* until some node asks for it. All
 * functions do nothing harmful without the option standby.
 *
 * The guests of a *host* belong to the items of one granule, so its holder can always tell what has become of
 * them. For the joint node, this is granule 0. Any other node may have to borrow keys for a script that
 * cannot start again. It opens a *host for scripts* with one of its own granules, which the host's number
 * names. */
#ifndef CORRAL_HOSTING_H
#define CORRAL_HOSTING_H

#include "server/core/node_question.h"
#include "server/core/state.h"

struct routes;

/* The number of a host is even, and that of a process is odd. */
static inline bool is_host(uint64_t number)
{
    return number % 2 == 0;
}

/* Returns which node serves the granule of this host, like routes_holder(). */
uint16_t hosting_holder(const struct routes *routes, uint64_t host);

enum hosting_state {
    HOSTING_READY,     /* the script may borrow kept keys here, or they would get no notes at any node */
    HOSTING_SOON,      /* the standby has yet to confirm the host */
    HOSTING_IMPOSSIBLE /* this node serves no granule for a host */
};
/* Opens a host for scripts if this node needs one. Call it alone, before a script that may borrow keys. */
enum hosting_state hosting_prepare(struct worker *w);
/* Returns the host that asks for this key, or 0 if its stay needs no notes. */
uint64_t hosting_for(struct worker *w, uint8_t db, struct slice name);
/* Stores a guest, and its note if `host` is not 0. `wire_item` is NULL if the key has no item. Returns false
 * if memory is short. */
struct wire_item;
bool hosting_store(struct worker *w, const struct key *key, const struct wire_item *wire_item,
                   uint64_t settled, uint64_t host, uint64_t stay);
/* Removes the item of a guest that this node does not serve. If its note is valid, the item is retained. A
 * last copy is set aside. Call it inside the gate, and before the guest is forgotten. */
void hosting_put_away(struct server *server, struct store_local *local, const struct key *key);

/* Answers a BACK that names a host. `keys` is the rest of its body. */
void hosting_give_back(struct worker *w, const struct node_question *q, uint64_t host, struct slice keys,
                       struct out *out);
/* Returns false if the earlier answer to this BACK must not be sent again, because this node has lost its
 * leases since. The standby may then take over without the changes that the answer shows. */
bool hosting_may_repeat(struct worker *w, struct slice body, instant answered);
/* Returns true if the home of this key still needs what the joint node has of it, or cannot tell. */
bool hosting_is_needed(struct worker *w, uint8_t db, struct slice name);
/* Asks the homes of orphans whether they are needed. Worker 0 calls it regularly, within a batch. */
void hosting_tick(struct worker *w);

/* Returns true if the granule has to stay at this node for a reason that does not end when the guests have
 * gone. */
bool hosting_must_stay(struct server *server, unsigned granule);
/* Sets `waits` for those of the granules that have to stay for any reason. */
void hosting_find_held(struct server *server, const bool *granules, bool *waits, unsigned count);
/* Returns true if another node claims a granule that has to wait for its guests to go home. */
bool hosting_delays_transfer(struct worker *w);

#endif
