/* one_moment.h - lets MGET, EXISTS and TOUCH read all their keys at one moment.
 *
 * They read without any lock, and then validate (store/read_set.h). After a few conflicts they claim their
 * keys, so they always finish. They never see half of a write of several keys, because it claims its keys. */
#ifndef CORRAL_ONE_MOMENT_H
#define CORRAL_ONE_MOMENT_H

#include "server/command/arguments.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/store/read_set.h"

/* Reads the keys with moment_fetch(), and then asks moment_holds(). If that says no, it takes its reply back
 * and returns false. `set` is NULL if no other worker can interfere. */
typedef bool moment_reader(struct exec *x, const struct request *rq, struct read_set *set);

/* All arguments of the request are keys. */
void read_at_one_moment(struct exec *x, const struct request *rq, moment_reader *read);

/* Like fetch_keys(). */
static inline uint32_t moment_fetch(struct exec *x, const struct request *rq, uint32_t from,
                                    struct read_set *set, struct key keys[KEYS_AT_ONCE])
{
    uint32_t count = fetch_keys(x, rq, from, 1, keys);

    if (set != NULL)
        read_set_note(set, x->store, keys, count);
    return count;
}

/* In a cluster, another client may have locked a key since the request has looked. */
static inline bool moment_holds(struct exec *x, const struct request *rq, struct read_set *set)
{
    return set == NULL || (read_set_end(set) && (x->worker->links == NULL || !hooks.read_meets_lock(x, rq)));
}

#endif
