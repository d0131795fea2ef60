/* handover_take.h - one TAKE: asks the previous node for some items, and stores them when they arrive.
 * Waiting requests (handover.c) and the background work (handover_round.c) both use it. */
#ifndef CORRAL_HANDOVER_TAKE_H
#define CORRAL_HANDOVER_TAKE_H

#include "cluster/slot.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/locations/move_notes.h"

/* With the option standby, a granule keeps its source while its lease has lapsed. Items that are on their way
 * are still stored then, but no more are asked for. */
static inline bool has_source(const struct handover *h, const struct routes *r, uint8_t db, unsigned granule)
{
    return r->source[granule] != NOBODY &&
           !atomic_load_explicit(&h->void_source[db][granule], memory_order_relaxed);
}

/* After a flush, nothing is pulled from the donor. But a promoted replica may have items that were stored
 * since, so this node is then the source itself. */
static inline uint16_t source_of(const struct handover *h, const struct routes *r, uint8_t db,
                                 struct slice name)
{
    unsigned granule = routes_granule(r, slot_of_key(name));

    if (r->holders[granule] != ROUTE_HERE || r->source[granule] == NOBODY)
        return NOBODY;
    return has_source(h, r, db, granule) ? r->source[granule] : h->hidden != NULL ? r->self : NOBODY;
}

/* Returns the id of the key in `pulls` for this handover. */
static inline uint64_t pull_id(const struct worker *w, const struct key *key)
{
    unsigned slot = slot_of_key(key_slice(key));
    unsigned granule = routes_granule(w->routes.routes, slot);
    uint64_t gained = atomic_load_explicit(&w->server->handover->gained[granule], memory_order_relaxed);

    return key->hash + (gained << 8 | key->db) * UINT64_C(0x9e3779b97f4a7c15);
}

/* The keys of one TAKE that is under way. */
struct taking {
    struct worker *worker;
    struct round *round; /* the background work to which it belongs, or NULL */
    /* number of the latest drop of a group that all nodes knew before the TAKE was sent */
    uint64_t settled;
    struct note note; /* for the keys that the source has retained */
    size_t bytes;     /* of its answer */
    instant began;
    bool left_some, lacked_room; /* like in struct round */
    uint16_t len;
    struct taken {
        uint64_t hash, id;
        uint8_t db;
    } keys[];
};

struct take_body {
    uint8_t *bytes;
    size_t len, cap;
};

/* Returns false if the name does not fit. */
bool take_body_add(struct take_body *b, uint8_t db, struct slice name);
/* Sends a TAKE and takes over `t`. Returns false if it could not be sent; `t` then still belongs to the
 * caller. */
bool take_send(struct taking *t, uint16_t source, struct take_body *body, enum move_priority priority);
/* Ends the pulls of a TAKE that was not sent, and frees `t`. */
void take_cancel(struct taking *t);
/* Pulls one key for which a request waits. */
void take_one_key(struct exec *x, const struct key *key, uint64_t id, uint16_t source);
/* Stores a collection that the thread of unpacker.c has finished, within a batch. */
void take_store_unpacked(struct worker *w, struct unpacked *p);
/* Between two batches. */
void take_store_all_unpacked(struct worker *w);

/* ---- handover.c ---- */

/* Returns true if the item of this key is not at the source. If a replica here has it, brings it. */
bool handover_needs_no_pull(struct worker *w, const struct key *key, uint16_t source);

/* ---- handover_round.c ---- */

/* A TAKE of the background work has ended. */
void handover_round_took(struct round *r, const struct taking *t);

#endif
