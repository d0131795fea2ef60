#include "server/command/delete_guard.h"

#include "server/herd/protect.h"
#include "server/store/eviction/moved.h"
#include "server/store/history/write_times.h"

/* A key with a rule of herd-protect is a copy, even if clients fill it with `add` or a script. */
static bool is_newer_lock(struct exec *x, struct store_edit *e, const struct delete_guard *guard)
{
    return is_before(guard->locks_after, store_edit_created(e)) &&
           !(protect_on(x) && protect_key_has_rule(x, &e->key));
}

static bool outlasts_hint(const struct exec *x, const struct store_edit *e, const struct delete_guard *guard)
{
    return is_before(guard->values_after, store_edit_replaced(e)) ||
           store_is_unevictable(x->store, e->key.db, key_slice(&e->key), e->expires.ms != 0);
}

bool delete_guard_spares(struct exec *x, struct store_edit *e)
{
    const struct delete_guard *guard = delete_guard_of(x);
    bool spares = e->found && state_exists(e->state) &&
                  (is_newer_lock(x, e, guard) || (delete_is_hint(guard) && outlasts_hint(x, e, guard)));

    counter_add(x->counters, hints_keys_spared, spares);
    return spares;
}
