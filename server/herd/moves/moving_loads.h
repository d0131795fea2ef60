/* moving_loads.h - lets the protection against stale sets move with a key.
 *
 * A client may miss a key at one node and store it at another, because the key has moved to the joint node,
 * back home, or to a new holder. So the donor adds a *record* to the key's item, or sends it alone. It has
 * the open loads and misses, what has overtaken them, and the last delete for max-age (load_record.h). The
 * recipient then judges the value as the donor would have.
 *
 * Where records are missing, no value is proven for lease-max-ms:
 *
 * - The keys of a failed node count as *forgotten* loads that a delete has overtaken (loads/forgotten.h),
 *   also if they move again. So a value that answers no new miss is refused.
 * - If the node cannot tell which keys lack a record, their loads are *unknown*, and all values with a rule
 *   go on probation.
 * - A node that is cut off answers reads with misses that no holder counts. This can last for hours, so only
 *   the values of recently deleted keys go on probation. */
#ifndef CORRAL_MOVING_LOADS_H
#define CORRAL_MOVING_LOADS_H

#include "server/core/state.h"
#include "server/herd/loads/fetching.h"

struct routes;

/* ---- the donor ---- */

/* Appends the record of a key that leaves, and forgets its loads. For most keys, the record is empty. */
void loads_give(struct worker *w, const struct key *key, bool with_slot, struct out *out);
/* The same, but the loads stay. To return to this state, give them away and take the record. */
void loads_copy(struct worker *w, const struct key *key, struct out *out);
/* Visits the keys that clients are loading. Most have no item, so no scan finds them. */
void loads_each_key(struct worker *w, fetching_visitor *visit, void *arg);

/* ---- the recipient ---- */

/* Call it before the key is served. `written` is the time of the donor's answer by the clock of items, and
 * `settled` what store_settled_drops() returned before the question. */
void loads_take(struct worker *w, const struct key *key, struct slice record, instant written,
                uint64_t settled);
/* Call it instead if the record is lost, or if the key was served without it. */
void loads_note_lost(struct worker *w, const struct key *key);
/* Call it if the donor is a node of 0.4.0, which forgets slow loads. */
void loads_note_unknown(struct worker *w);
/* Notes that the key was deleted at the donor. */
void loads_note_delete(struct worker *w, const struct key *key, span ago);

/* Worker 0 calls it regularly. */
void loads_follow_members(struct server *server, instant steady);
/* The control thread calls it before it publishes new routes. `before` may be NULL. */
void loads_follow_routes(struct server *server, const struct routes *before, const struct routes *next);
/* Returns the loads of the key that this node has forgotten, or that were lost with another node. */
struct forgotten_load loads_uncounted(const struct worker *w, const struct key *key);
/* Returns true if a value may come from an unknown load. */
bool loads_are_unknown(const struct worker *w);
/* Returns true if another node may be cut off. */
bool loads_may_be_unreported(const struct worker *w);

#endif
