/* stale_sets.h - decides what becomes of a value that may have been loaded before its key was deleted.
 *
 * Rules:
 * 1. A value is stored as usual only if fence.h or addresses.h proves it. Neither uses a guess.
 * 2. Any other value is refused, or stored on *probation*: it then lives for at most lease-max-ms. A miss
 *    that brings no value looks like a slow load, so without probation a hot key would never be cached again.
 * 3. Only deletes of copies count: the key has a rule, or it was invalidated, alone or with a group.
 * 4. A writer's value looks like a loaded one, and may be replaced by the real one. Then there are more
 *    values than misses, and the key is deleted. This is a guess, but it can only refuse. */
#ifndef CORRAL_STALE_SETS_H
#define CORRAL_STALE_SETS_H

#include "server/herd/loads/addresses.h"
#include "server/herd/loads/fence.h"
#include "server/herd/loads/fetching.h"

/* A part of a row; see fetching_row.h for the types of clients and times. */
struct stale_guard {
    struct fence fence;
    /* The same for loads of the usual length, and for all deletes. It is a guess, and proves nothing. */
    struct fence likely;
    uint64_t deleted_in; /* a transaction whose delete the fences have not seen yet, or 0 */
    uint32_t first_ms;   /* the first miss since no fetch was under way */
    uint32_t took_ms;    /* how long the slowest load has taken since then; 0: no value has come */
    uint32_t deleted_ms;
    uint32_t dropped; /* the lower half of the number of a drop. The fences have seen all up to this one */
    uint32_t storer;  /* the client that sent the last value */
    uint16_t flushes; /* the lower half of fetching->flushes when the row was last looked at */
    bool mixed : 1;   /* a client has missed the key since the delete, while old loads were open */
    bool may_be_write : 1; /* a value that has answered a miss may have been a writer's */
    bool replaced : 1;     /* and a later one has replaced it */
    bool lacks_drops : 1;  /* the fetches began before this node joined, so any tag may have been dropped */
    struct address_loads addresses;
};

/* Returns for how long after its miss a value is likely to come. */
span stale_horizon(const struct row *row, const struct fetching_by *by);
/* Applies flushes, drops of groups, and the time. Call this before the row is used. */
void stale_catch_up(struct row *row, const struct fetching_by *by, uint16_t flushes);
/* Call this before a fetch is added to the row. */
void stale_missed(struct row *row, const struct fetching_by *by);
void stale_deleted(struct row *row, const struct fetching_by *by);
/* Sets v->verdict and v->is_old. `is_own`: the connection has missed the key since the delete, and no other
 * thread is known to use it. */
void stale_judge(struct row *row, const struct fetching_by *by, struct slice value, bool is_own,
                 struct fetching_value *v);

#endif
