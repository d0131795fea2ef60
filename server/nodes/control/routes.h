/* routes.h - the table that says which node serves each slot. It never changes after it was published.
 *
 * The control thread publishes a new table when something has changed. Each worker gets the latest one at
 * the beginning of a batch (routes_enter), and uses it until the end of the batch (routes_leave). So
 * workers read it without a lock. A batch usually takes much less than a millisecond, but a script may
 * take long. routes_publish() reports whether all workers have stopped using older tables. Only then may
 * this node give a granule away. */
#ifndef CORRAL_ROUTES_H
#define CORRAL_ROUTES_H

#include "cluster/address.h"
#include "cluster/describe.h"
#include "cluster/view.h"
#include "server/core/state.h"
#include "server/nodes/locations/joint_keys.h"

enum { ROUTE_HERE = 0xfffe, ROUTE_NOBODY = NOBODY };

struct routes {
    _Atomic uint32_t pins;
    uint64_t version;        /* counts the tables of this node */
    const struct view *view; /* this table has a pin */
    instant since;           /* when this node began to use the epoch of the view */
    instant unserved_since;  /* since when some granule has had no holder in the view; 0: all have one */
    instant moving_since;    /* when the number of moving granules last rose; ms 0: never */
    instant failed_at;       /* when a granule last lost its holder by a failure */
    instant resumed_at;      /* when a granule last got a holder after a failure, or after a long gap */
    uint16_t self;           /* index in view->members */
    bool all_slots;          /* this node serves all slots. For keys, ask routes_all_here() */
    bool pulls;              /* at least one granule has a source */
    bool pulls_from_standby; /* like in cluster_state */
    struct description *description;
    unsigned slot_bits; /* a granule has 2^slot_bits slots; the arrays below are valid up to the last one */
    /* For each granule: an index in view->members, ROUTE_HERE or ROUTE_NOBODY. Each request reads this, and a
     * table for each slot would not stay in the processor's cache. */
    uint16_t holders[GRANULES_MAX];
    /* For each granule that this node serves: the node that still has some of its items, or NOBODY. With the
     * option standby, a lapse of the lease does not clear this entry. */
    uint16_t source[GRANULES_MAX];
    /* identifies its items, like in cluster_state; 0: old items must not be used */
    uint32_t items_id[GRANULES_MAX];
    /* Changes when the items that this node has of the granule become invalid. Unlike `items_id`, it stays
     * the same if this node goes on serving the granule while it begins or ceases to need leases. */
    uint32_t generation[GRANULES_MAX];
    /* how often each granule has got another holder, as far as this node has seen */
    uint32_t moved[GRANULES_MAX];
    uint16_t losses[GRANULES_MAX]; /* like in cluster_state */
    /* The present holder, if there is one, has got the granule because the previous one failed. */
    bool failed_over[GRANULES_MAX];
    /* The granule has moved within lease-max-ms after a failure; see herd/moves/moving_loads.h. */
    bool lacks_loads[GRANULES_MAX];
};

/* Publishes the table and takes over the caller's pin. Waits until all workers use it, but not for long,
 * because the caller has to renew leases. Returns false if some workers still use older tables. */
bool routes_publish(struct server *server, struct routes *routes);
/* Returns true when all workers use the latest table. */
bool routes_are_followed(const struct server *server);
/* Returns a new table without holders, with one pin. Returns NULL if memory is short. */
struct routes *routes_new(const struct view *view, uint16_t self);
const struct routes *routes_pin(const struct routes *routes);
void routes_unpin(const struct routes **routes);
/* Changes a table before it is published: no node serves the given granules for now. */
void routes_close(struct routes *routes, const bool *granules);
/* Returns the latest table with a pin, or NULL if there is none. For threads that are not workers, and for
 * INFO. */
const struct routes *routes_pin_current(struct server *server);

/* Call these around each batch of a worker, while server->modes contains SERVER_CLUSTER. */
void routes_enter(struct server *server, struct routes_user *user);
void routes_leave(struct routes_user *user);
/* Call it after a batch was executed and before routes_leave(). Returns true if this node lost its right
 * to serve keys during the batch. The replies must then not be sent. */
static inline bool routes_are_void(const struct server *server, const struct routes_user *user)
{
    return serving_is_over(&server->serving, user->term);
}

/* Returns true if some granule has had no holder for longer than a request waits. A node with a majority may
 * still lack some leases, for example while it waits for an absent voter. A move takes much less time. */
static inline bool routes_are_long_unserved(const struct worker *w)
{
    instant begin = w->routes.routes->unserved_since;

    return begin.ms != 0 &&
           since(w->steady, begin).ms >= option_live(w->exec.options, cluster_forward_timeout);
}

/* Writes the address of a node for redis clients, for example "10.0.0.1:6379". */
void routes_address(const struct view_member *member, char text[ADDRESS_TEXT_MAX]);

enum { BOOTS_SHIFT = 16 /* the higher bits of an incarnation change only with a restart */ };

/* Returns a number that changes when the node gets a new process. */
static inline uint64_t routes_boots(const struct view_member *member)
{
    return member->incarnation >> BOOTS_SHIFT;
}

/* Returns true if there are other nodes in the cluster. It is then described by addresses on which all
 * nodes agree. */
static inline bool routes_of_several(const struct routes *r)
{
    return r != NULL && (r->view->member_count > 1 || r->self == NOBODY);
}

/* Returns true if no other node serves any key. Having all slots is not enough: a node that has just given
 * its last slots away may have been the joint node, and then it still has keys of this one. */
static inline bool routes_all_here(const struct server *server, const struct routes *r)
{
    return r == NULL || (r->all_slots && joint_keys_sizes(server->joint_keys).away == 0);
}

static inline unsigned routes_granule(const struct routes *r, unsigned slot)
{
    return slot >> r->slot_bits;
}

/* Returns which node serves a slot: an index in view->members, ROUTE_HERE or ROUTE_NOBODY. */
static inline uint16_t routes_holder(const struct routes *r, unsigned slot)
{
    return r->holders[routes_granule(r, slot)];
}

/* Returns true if this node serves some granule by the routes `a`, but not by `b`. NULL means that it serves
 * none. */
bool routes_have_more(const struct routes *a, const struct routes *b);

#endif
