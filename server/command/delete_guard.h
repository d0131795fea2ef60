/* delete_guard.h - keeps a delete that was delayed by a fault from removing what is newer than the delete.
 *
 * Such a delete is a hint (remote/hints/hints.h), or its client still waits (remote/ask/late_delete.h). */
#ifndef CORRAL_DELETE_GUARD_H
#define CORRAL_DELETE_GUARD_H

#include "server/core/batch.h"

/* Returns the guard of the current request, or NULL. */
static inline const struct delete_guard *delete_guard_of(const struct exec *x)
{
    if (x->asked == NULL)
        return x->guard;
    return x->asked->header.marks & PEER_GUARDED ? &x->asked->guard : NULL;
}

static inline bool delete_is_hint(const struct delete_guard *guard)
{
    return guard != NULL && guard->values_after.ms != 0;
}

/* Afterwards, `into` spares only what both guards have spared. */
static inline void delete_guard_merge(struct delete_guard *into, const struct delete_guard *other)
{
    if (is_before(into->locks_after, other->locks_after))
        into->locks_after = other->locks_after;
    if (is_before(into->values_after, other->values_after))
        into->values_after = other->values_after;
}

bool delete_guard_spares(struct exec *x, struct store_edit *edit);
/* Returns true if the item must stay. The handler then replies as if the key did not exist. */
static inline bool delete_spares(struct exec *x, struct store_edit *edit)
{
    return __builtin_expect(delete_guard_of(x) != NULL, 0) && delete_guard_spares(x, edit);
}

#endif
